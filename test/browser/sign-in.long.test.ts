/** The dashboard of a cluster with tokens: it asks who is there, and offers what he may do. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Shell } from "../cli/shell.js";
import { temporaryFolder } from "../storage/folder.js";
import { t } from "../tap.js";
import { browserFor, Visit } from "./browser.js";

const browser = await browserFor(t);
if (browser) {
  const folder = temporaryFolder(t);
  const shell = new Shell(t, folder);
  const data = join(folder, "served");
  const add = async (name: string, ...words: string[]) => {
    const { out } = await shell.run(["token", "add", name, "--data", data, ...words]);
    return out.toString().trim();
  };
  const reader = await add("ann", "--role", "reader");
  const part = await add("shop", "--role", "client", "--prefix", "orders/");
  const admin = await add("root", "--role", "admin");
  writeFileSync(join(folder, "root.token"), admin);
  const url = `${await shell.up("--replicas", "1", "--chaos")}/`;
  await shell.run(["exec", "put orders/1 mine; put secret theirs", "--token-file", "root.token"]);
  const visit = await Visit.begin(browser, url);
  const { page } = visit;
  const signIn = async (token: string) => {
    await page.getByLabel("Token").fill(token);
    await visit.press("Sign in", "main");
  };

  t.test("a stranger sees nothing, and a wrong token is refused", async (t) => {
    await visit.see("h1", "Sign in");
    t.equal(await page.locator("nav a").count(), 0);
    await signIn("ayes_wrong");
    await visit.see("[role=alert]", /this token is not valid/);
  });

  t.test("a reader sees all, and no button that he may not press", async (t) => {
    await signIn(reader);
    await visit.see('[data-node="n1"] [data-state="up"]');
    t.equal(await page.getByRole("button", { name: "Kill" }).count(), 0);
    t.same(await visit.texts("nav a"), [
      "Cluster",
      "Transactions",
      "In doubt",
      "Vote",
      "Keys",
      "Files",
      "Jobs",
      "Load",
    ]);
    const [cookie] = await page.context().cookies();
    t.match(cookie, { httpOnly: true, sameSite: "Strict" });
    t.equal(await page.evaluate("document.cookie"), "", "no script can read it");
    await visit.open("transactions");
    await visit.see("main", /secret/);
    t.equal(await page.evaluate('fetch("v1/live").then(({ status }) => status)'), 200, "streams work with it");
    await visit.open("data");
    await visit.see("main", /theirs/);
    t.equal(await page.getByLabel("Statements").count(), 0);
    await page.reload();
    await visit.see("main", /theirs/);
    const asAdmin = (text: string) => shell.run(["exec", text, "--token-file", "root.token"]);
    const proposing = asAdmin("validator n1 person; tx --id lunch --deadline 120000 put lunch pizza");
    await visit.open("vote/n1");
    await visit.see(".ballot", "pizza");
    t.equal(await page.locator("main button, main input").count(), 0, "a reader cannot vote");
    await asAdmin("vote n1 lunch commit; validator n1 always");
    await proposing;
    await visit.open("data");
    await visit.press("Sign out");
    await visit.see("h1", "Sign in");
  });

  t.test("whoever has a prefix sees what begins with it", async (t) => {
    await signIn(part);
    await visit.see("main", /mine/);
    t.notMatch(await page.content(), /theirs/);
  });

  t.test("a removed token ends the session", async () => {
    await shell.run(["token", "remove", "shop", "--data", data]);
    await visit.see("h1", "Sign in");
  });

  t.test("an admin is offered everything", async (t) => {
    await signIn(admin);
    await visit.open("cluster");
    await visit.see('[data-node="n1"] button', "Kill");
    t.equal(await page.locator("nav a").count(), 10);
    t.same(visit.wrongs, []);
  });
}
