/** The pages for keys, files and bulk actions do what they say, in every engine. */

import { randomBytes } from "node:crypto";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { type ReturningStore, sqlite } from "../../runtime/client.js";
import { Shell } from "../cli/shell.js";
import { connect, join, open } from "../fixture.js";
import "../runtime/addons/jobs/warnings.js";
import { takesAll } from "../sample.js";
import { EtcdServer, NO_ETCD } from "../servers/etcd-server.js";
import { KINDS, type Kind, SKIP, startSqlServer } from "../servers/sql-servers.js";
import { NO_SQLITE, openSqlite } from "../servers/sqlite-file.js";
import { temporaryFolder } from "../storage/folder.js";
import { type Test, t } from "../tap.js";
import { browserFor, Visit } from "./browser.js";
import { confirmed } from "./jobs-view.js";
import { serveMounted } from "./mounting.js";
import { keep, LOOKS, PICTURES } from "./pictures.js";

const BYTES = randomBytes(300_000);
const LONG_MS = 3_600_000;

type Engine = [name: string, skip: string | false, start: (t: Test) => Promise<ReturningStore>];

const ENGINES: Engine[] = [
  ...KINDS.map((kind): Engine => [kind, SKIP[kind], (t) => inSqlServer(t, kind)]),
  ["SQLite", NO_SQLITE, inSqlite],
  ["etcd", NO_ETCD, inEtcd],
  ["a cluster", false, () => open({ temporary: true, replicas: 1 })],
];

async function inSqlServer(t: Test, kind: Kind): Promise<ReturningStore> {
  return join({ db: (await (await startSqlServer(t, kind)).database()).store() });
}

function inSqlite(t: Test): Promise<ReturningStore> {
  const file = `${temporaryFolder(t)}/shop.db`;
  return join({ db: sqlite(() => openSqlite(file)) });
}

async function inEtcd(t: Test): Promise<ReturningStore> {
  const server = await EtcdServer.start();
  t.teardown(() => server.stop());
  return connect(server.url());
}

function choose({ page }: Visit, name: string, buffer: Buffer): Promise<void> {
  return page.locator("input[type=file]").setInputFiles({ name, mimeType: "text/plain", buffer });
}

async function save(visit: Visit, button: string, fields: Record<string, string>): Promise<void> {
  await visit.press(button);
  for (const [name, text] of Object.entries(fields)) await visit.page.locator(`dialog [name=${name}]`).fill(text);
  await visit.page.locator("dialog [type=submit]").press("Enter");
}

async function keysAreManaged(t: Test, visit: Visit, app: ReturningStore): Promise<void> {
  await visit.open("data");
  await visit.see(".empty", "There are no keys");
  for (const key of ['["a",1]', JSON.stringify('["a",1]')]) {
    await save(visit, "New key", { key, value: '{"n":6.022e23}', expiry: "2099-01-02T03:04" });
    await visit.see(".compared th", key);
  }
  await visit.see(".compared td", "2 Jan 2099, 03:04:00");
  t.equal(await visit.page.locator(".compared tbody tr").count(), 2, "a string and an array are two keys");

  await save(visit, "New key", { key: '["a",1]', value: "2" });
  await visit.see("dialog [role=alert]", 'now has the value {"n":6.022e+23}, so nothing was written');
  await visit.press("Save");
  await visit.see(".compared td", "never");
  t.match(await app.snapshot({ keys: [["a", 1]], expiries: true }), { entries: [{ value: 2 }], expiries: [null] });

  await visit.press('Edit ["a",1]');
  await choose(visit, "photo", BYTES);
  await visit.press("Save");
  await visit.see(".compared td", "300000 bytes");
  await save(visit, 'Edit ["a",1]', { expiry: "2098-01-02T03:04" });
  await visit.see(".compared td", "2098");
  const [download] = await Promise.all([visit.page.waitForEvent("download"), visit.page.getByText("Download").click()]);
  t.ok(BYTES.equals(readFileSync(await download.path())), "a new expiry keeps the bytes");
  await confirmed(visit, `Delete ${JSON.stringify('["a",1]')}`, "Delete");
  t.equal((await app.get('["a",1]')).value, undefined);
}

async function filesAreManaged(t: Test, visit: Visit, app: ReturningStore): Promise<void> {
  await visit.open("files?prefix=docs/");
  await choose(visit, "a.txt", Buffer.from("one\r\ntwo"));
  await visit.page.locator(".file summary").click();
  await visit.see(".file pre", /^one\ntwo$/);
  t.match(await app.files.stat("docs/a.txt"), { type: "text/plain" });
  await app.files.write("docs/a.txt", "from elsewhere");
  await visit.see(".file pre", "from elsewhere");

  await choose(visit, "a.txt", BYTES);
  await visit.see("dialog", /Overwrite 1 file\?docs\/a\.txt/);
  t.match(await app.files.stat("docs/a.txt"), { size: 14 });
  await visit.press("Overwrite");
  await visit.see(".compared td", "300 KB");
  const dataTransfer = await visit.page.evaluateHandle(
    '{ const dropped = new DataTransfer(); dropped.items.add(new File([], "empty")); dropped }',
  );
  await visit.see(".upload", "Uploaded docs/a.txt");
  await visit.page.dispatchEvent(".upload", "drop", { dataTransfer });
  await visit.see(".compared th", "docs/empty");

  await save(visit, "Rename docs/a.txt", { path: "docs/empty" });
  await visit.see("dialog [role=alert]", "docs/empty exists already, so nothing was written");
  await visit.page.getByLabel("New path").fill("../b.txt");
  await visit.press("Rename", "dialog");
  await visit.see("dialog [role=alert]", /^the path must/i);
  await visit.page.getByLabel("New path").fill("docs/b.txt");
  await visit.press("Rename", "dialog");
  await visit.miss("dialog");
  await confirmed(visit, "Delete docs/empty", "Delete");
  t.match((await app.files.list()).files, [{ path: "docs/b.txt", size: BYTES.length }]);
}

async function onlyCountedJobsChange(t: Test, visit: Visit, app: ReturningStore): Promise<void> {
  const queue = app.queue("mails");
  for (const id of ["a", "b", "other"]) await queue.send(null, { id, group: id === "other" ? id : "ann" });
  await queue.send(null, { id: "later", delayMs: LONG_MS });
  await visit.open("jobs/mails?state=ready");
  await visit.page.getByLabel("Group").fill("ann");
  await visit.press("Remove all");
  await visit.see("dialog h2", "Remove 2 ready jobs");
  await visit.press("Close");
  await visit.page.getByLabel("Group").clear();
  await visit.press("Remove all");
  await visit.see("dialog h2", "Remove 3 ready jobs");
  await queue.runAll();
  await queue.cancel("other");
  await visit.page.locator("dialog [type=submit]").dblclick();
  await visit.see("dialog", "Changed 2 jobs, and left out 1");
  t.match(await queue.list({ state: "waiting" }), [{ id: "later" }]);
}

async function manage(t: Test, visit: Visit, app: ReturningStore): Promise<void> {
  for (const part of [keysAreManaged, filesAreManaged, onlyCountedJobsChange]) await part(t, visit, app);
  t.same(visit.wrongs, []);
}

const browser = await browserFor(t);
if (browser) {
  for (const [engine, skip, start] of takesAll ? ENGINES : ENGINES.slice(0, 1)) {
    t.test(`a mounted dashboard on a phone, in ${engine}`, { skip }, async (t) => {
      const app = await start(t);
      const origin = await serveMounted(t, { ops: app.dashboard({ authorize: () => true, base: "/ops" }) });
      const visit = await Visit.beginAt(browser, `${origin}/ops/`, 390);
      await manage(t, visit, app).finally(() => visit.page.close().then(() => app.close()));
    });
  }

  t.test("a server, with the role client", async (t) => {
    const folder = temporaryFolder(t);
    const shell = new Shell(t, folder);
    const add = async (role: string): Promise<string> =>
      (await shell.run(["token", "add", role, "--role", role, "--data", `${folder}/served`])).out.toString().trim();
    const [client, token] = [await add("client"), await add("admin")];
    const url = await shell.up("--replicas", "2", "--chaos");
    await using app = await connect(url, { token });
    const visit = await Visit.begin(browser, `${url}/`);
    const { page } = visit;
    await page.getByLabel("Token").fill(client);
    await visit.press("Sign in", "main");
    await visit.see("nav a");
    await manage(t, visit, app);

    await visit.open("files");
    const network = await page.context().newCDPSession(page);
    const limit = (uploadThroughput: number) =>
      network.send("Network.emulateNetworkConditions", {
        offline: false,
        latency: 0,
        downloadThroughput: -1,
        uploadThroughput,
      });
    await limit(200_000);
    // Playwright would decode a buffer inside the page, which can take a minute at this size.
    writeFileSync(`${folder}/large`, Buffer.alloc(40_000_000));
    await page.locator("input[type=file]").setInputFiles(`${folder}/large`);
    await visit.see(".upload", /large: [\d.]+ [KM]B of 40.0 MB/);
    await visit.press("Stop");
    await visit.see(".upload [role=alert]", "stopped, so nothing was written");
    await limit(-1);
    t.match((await app.files.list()).files, [{ path: "docs/b.txt" }]);

    mkdirSync(PICTURES, { recursive: true });
    for (const look of LOOKS) {
      await visit.wear(look);
      for (const view of ["files", "data"]) {
        await visit.open(view);
        await visit.see(".compared th", view === "files" ? "docs/b.txt" : '["a",1]');
        await keep(t, visit, `managed-${view}`, look);
      }
      await visit.press("New key");
      await keep(t, visit, "managed-editor", look);
      await visit.press("Cancel");
    }

    await page.route("**/v1/session", (route) => route.abort());
    await visit.press("Sign out");
    await visit.see("dialog", /You are still signed in.*does not answer/);
    await visit.press("Close");
    await page.unrouteAll();
    for (const node of ["n1", "n2"]) await app.crash(node, { restart: false });
    await visit.see("[role=alert]", "No replica is up, so the keys cannot be read");
    await visit.press("New key");
    await shell.run(["token", "remove", "client", "--data", `${folder}/served`]);
    await visit.see("h1", "Sign in");
    t.equal(await page.locator("dialog").count(), 0);
  });
}
