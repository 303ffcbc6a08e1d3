/** What the page says is so: also when a node or the whole server is away. */

import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../cli/terminal/polling.js";
import { deferred } from "../../runtime/async/deferred.js";
import { contains, t } from "../tap.js";
import { browserFor, Visit } from "./browser.js";
import { Stage } from "./stage.js";

const browser = await browserFor(t);
if (browser) {
  const stage = await Stage.begin(t);
  const visit = await Visit.begin(browser, stage.url);
  const { page } = visit;
  const field = (name: string) => page.getByRole("textbox", { name, exact: true });
  const cluster = '[data-tone="good"] h1';

  t.test("a value is read as at the prompt", async (t) => {
    await visit.open("cluster");
    const put = async (value: string, says: RegExp) => {
      await field("Key").fill("stock");
      await field("Value").fill(value);
      await visit.press("Put", ".begin");
      await visit.see(".begin [role=status]", says);
    };
    await put("8", /^Committed/);
    t.match(await stage.run("add stock -1; get stock"), /\b7\b/, "a number");
    await field("Key").fill("k".repeat(1500));
    await visit.press("Put", ".begin");
    await visit.see(".begin [role=status]", /^the key /);
    await put('{"x":', /^This is not valid JSON/);
    await put("12345678901234567890", /too large to be kept exactly/);
    t.match(await stage.run("get stock"), /\b7\b/, "nothing was written");
  });

  t.test("the skip link moves the focus, and the view stays", async (t) => {
    await visit.open("data");
    await page.getByRole("button", { name: "To the content" }).focus();
    await page.keyboard.press("Enter");
    t.equal(await page.evaluate("document.activeElement.id"), "main");
    t.match(page.url(), /#\/data$/);
    t.equal(await page.title(), "Keys · Ayes");
  });

  t.test("a view that is left does not take the address back", async (t) => {
    await visit.open("transactions");
    // Change the filter in the same task as the address, ahead of the browser's `hashchange`.
    await page.getByRole("searchbox", { name: "key or file" }).evaluate((search) => {
      search.ownerDocument.location.hash = "#/tours";
      Object.assign(search, { value: "late" }).dispatchEvent(new Event("input", { bubbles: true }));
    });
    t.match(await page.evaluate("location.hash"), /^#\/tours$/);
    await visit.see("main h1", "Guided tours");
  });

  t.test("a question closes when another view opens", async () => {
    await visit.open("data");
    await visit.open("cluster");
    await visit.press("Kill", 'tr[data-node="n2"]');
    await visit.see("dialog", "Kill n2?");
    await page.goBack();
    await visit.see("main h1", "Keys");
    await visit.miss("dialog");
  });

  t.test("a replica that stays down", async () => {
    await visit.open("cluster");
    const keys = Array.from({ length: 60 }, (_, index) => `put many/${index} 1`);
    await stage.run(`tx ${keys.join(", ")}`);
    await stage.run("crash n2 stay");
    await visit.see(".state h1", "n2 is down.");
    await visit.see(".state p", "Every write needs n2, so writes are refused. Reads work.");
    await visit.open("data");
    await visit.see(".compared th", "n2 down");
    await visit.see(".under", "1-50 of 61 keys, the same on n1, n3; not compared: n2");
    await visit.press("Next", ".under");
    await visit.see(".under", "51-61 of 61 keys");
    await page.reload();
    await visit.see(".under", "51-61 of 61 keys");
    await visit.open("cluster");
    await stage.run("restart n2");
    await visit.see(cluster, "All is well");
  });

  t.test("the coordinator is down", async () => {
    await stage.run("crash c1 stay");
    await visit.see(".state h1", "c1 is down.");
    await visit.press("Put", ".begin");
    await visit.see(".begin [role=status]", "c1 is down, so nothing was written. Restart it, then try again.");
    await stage.run("restart c1");
    await visit.see(cluster, "All is well");
  });

  t.test("the rows of the playground are numbered", async (t) => {
    await visit.open("playground");
    await visit.see("main h1", "Playground");
    await visit.see(".playground[aria-busy=false] .times text");
    t.same((await page.locator(".times text").allTextContents()).slice(0, 2), ["1", "2"]);
  });

  t.test("an armed node says so, until it has crashed", async () => {
    await visit.open("cluster");
    await stage.run("crash n1 at before-vote");
    await visit.see('tr[data-node="n1"] [data-armed=before-vote]');
    await stage.run("put armed 1");
    await visit.miss("[data-armed]");
    await visit.see(cluster, "All is well");
  });

  t.test("a node is offered only the points that it can come to", async (t) => {
    await visit.open("cluster");
    await visit.press("Crash at…", 'tr[data-node="n1"]');
    await visit.see("dialog .menu", "before-vote");
    const points = await visit.texts("dialog .menu code");
    t.notOk(
      points.some((point) => /decision|precommit|request/.test(point)),
      points.join(" "),
    );
    await visit.press("Cancel", "dialog");
  });

  t.test("the prompt warns of a point that a node cannot come to", async (t) => {
    t.match(
      await stage.run("crash n1 at after-decision; restart n1"),
      contains("in 2pc, a replica never reaches that point"),
    );
  });

  t.test("the last one plays, with buttons that are in sight, stay, and keep the focus", async (t) => {
    await visit.open("cluster");
    await page.setViewportSize({ width: 390, height: 700 });
    await page.emulateMedia({ reducedMotion: "reduce" });
    await field("Key").fill("earlier");
    await visit.press("Put", ".begin");
    await visit.see(".begin [role=status]", /^Committed/);
    await stage.run("put later 1");
    await until("it is traced", async () => (await stage.run("trace")).includes("later"));
    await visit.press("Play the last one");
    await visit.see(".chips .chip", "later");
    const slider = page.getByRole("slider", { name: "Moment" });
    await until("the slider is in sight", async () => ((await slider.boundingBox())?.y ?? 700) < 700);
    const hint = await page.evaluate("getComputedStyle(document.querySelector('.detail')).position");
    t.not(hint, "sticky", "a hint covers nothing");
    const place = () => page.getByRole("button", { name: "Copy link" }).boundingBox();
    await slider.press("Home");
    const atFirst = await place();
    await slider.press("End");
    await page.keyboard.press("ArrowLeft");
    await page.getByRole("button", { name: "One step forward" }).press("Enter");
    await visit.see("[aria-label='One step forward'][aria-disabled=true]");
    t.same(await place(), atFirst);
    await page.keyboard.press("Home");
    await visit.see(".caption", "The client sends the transaction");
    await page.emulateMedia({ reducedMotion: "no-preference" });
    await page.setViewportSize({ width: 1280, height: 800 });
  });

  t.test("the list shows a commit that is announced while its request is in flight", async (t) => {
    await visit.open("transactions");
    await page.mouse.move(1, 1);
    await stage.run("put opened 1");
    await visit.see(".row", "opened");
    // The requests of the opening view shall be over.
    await sleep(1000);
    const [isFetched, mayAnswer] = [deferred(), deferred()];
    await page.route("**/v1/traces?*", async (route) => {
      const response = await route.fetch();
      isFetched.resolve();
      await mayAnswer.promise;
      await route.fulfill({ response });
    });
    await stage.run("put earlier 1");
    await isFetched.promise;
    await stage.run("put overtaking 1");
    // The last event of the commit shall arrive before the old list.
    await sleep(1000);
    mayAnswer.resolve();
    await t.resolves(visit.see(".row", "overtaking"));
    await page.unrouteAll({ behavior: "wait" });
  });

  t.test("the list stands still while it is pointed at", async (t) => {
    await stage.run("put first 1");
    await visit.open("transactions");
    await visit.see(".row", "first");
    await page.locator(".row").first().hover();
    await stage.run("put second 1");
    await until("the page has heard of it", async () => {
      const [says = ""] = await visit.texts(".head [role=status]");
      return says.includes("1 newer");
    });
    t.match(await page.locator(".row").first().innerText(), /first/);
    await page.mouse.move(1, 1);
    await visit.see(".row:nth-child(2)", "second");
    await visit.page.getByRole("searchbox", { name: "key or file" }).fill("nowhere");
    await visit.see(".empty", "No transaction matches. Clear the filter");
  });

  t.test("a blocked transaction names its keys, and the node to restart", async (t) => {
    await stage.run("tx put tea 0, put toast 0");
    await visit.open("cluster");
    await stage.block();
    await visit.see(".state h1", 'Blocked: the write to "tea" waits for c1, which is down.');
    await visit.open("data?prefix=t");
    await visit.see(".compared th:has(.locked)", "tea");
    t.equal(await page.locator(".compared .locked").count(), 1);
    await visit.open("cluster");
    await page.getByRole("link", { name: "See what happened" }).click();
    await visit.see(".chips .chip", "tea");
    await visit.press("Restart c1", "main");
    await visit.press("Restart", "dialog");
    await visit.see(".ending.good");
  });

  t.test("a worker's claim is neither played nor listed, unless it is asked for", async (t) => {
    await stage.tell("v1/jobs/mails", { data: 1 });
    await stage.run("put mine 1");
    await stage.tell("v1/tickets", { queue: "mails" });
    const claim = "update jobs of mails";
    await until("the claim is traced", async () =>
      JSON.stringify(await stage.ask("v1/traces?limit=1")).includes(claim),
    );
    await visit.open("cluster");
    await visit.press("Play the last one");
    await visit.see("h1", "put mine = 1");
    await visit.open("transactions");
    await visit.see("main", "job for mails");
    t.equal(await page.getByText(claim).count(), 0);
    await page.getByRole("checkbox", { name: "internal" }).check();
    await visit.see("main", claim);
  });

  t.test("a tour shows lines as lines", async (t) => {
    await visit.open("tours");
    await visit.see(".head code", "ayes tour");
    const sizeOf = (selector: string): Promise<number> =>
      page.evaluate(`parseFloat(getComputedStyle(document.querySelector("${selector}")).fontSize)`);
    t.ok((await sizeOf(".tour h2")) > (await sizeOf(".tour p")), "a title is larger than its text");
    await page.locator("[data-lab=partition]").getByRole("button", { name: "Start" }).click();
    for (const step of [1, 2]) {
      await visit.see(`[data-next="${step}"]`);
      await visit.press("Do it");
      await visit.see(`[data-step="${step}"] .claims`);
    }
    await visit.see(".cut-link", "link cut");
    await page.getByText("Raw output of this step").click();
    const [shown = ""] = await visit.texts('[data-lines="2"] pre');
    t.ok(shown.split("\n").length > 3, shown);
    t.notMatch(shown, /\\u000a|…$/);
    t.equal(await page.evaluate("document.documentElement.scrollWidth <= innerWidth"), true);
    await visit.press("All tours");
  });

  t.test("a server that has stopped is never well", async (t) => {
    await visit.open("cluster");
    await visit.see(cluster, "All is well");
    await stage.leave();
    await visit.see('[data-tone="bad"] h1', /^No answer for [\d.]+ s\.$/);
    t.equal(await page.getByText(/All is well|as it is now/).count(), 0);
    await stage.comeBack();
    await visit.see(cluster, "All is well");
  });

  t.test("nothing went wrong on the page", async (t) => t.same(visit.wrongs, []));
}
