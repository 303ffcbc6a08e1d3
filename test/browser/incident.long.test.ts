/** An operator handles an outage from the dashboard alone. */

import { sqlite } from "../../runtime/client.js";
import { join } from "../fixture.js";
import { t } from "../tap.js";
import "../runtime/addons/jobs/warnings.js";
import { NO_SQLITE, openSqlite } from "../servers/sqlite-file.js";
import { temporaryFolder } from "../storage/folder.js";
import { browserFor, Visit } from "./browser.js";
import { confirmed } from "./jobs-view.js";
import { serveMounted } from "./mounting.js";

const browser = NO_SQLITE ? void t.pass("no SQLite", { skip: NO_SQLITE }) : await browserFor(t);
if (browser) {
  const folder = temporaryFolder(t);
  await t.test("an outage is noticed, paused, sorted by cause and resumed", async (t) => {
    await using app = await join({ db: sqlite(() => openSqlite(`${folder}/shop.db`)) });
    const mails = app.queue<number>("mails");
    const send = (length: number) => mails.sendMany(Array.from({ length }, (_, data) => ({ data })));
    for (const [error, count] of Object.entries({ "status 503 for order": 140, "no mailbox": 50, "no template": 10 })) {
      await send(count);
      await mails.drain((job) => job.fail(`${error} ${job.data}`), { concurrency: 50 });
    }
    await send(30);
    await mails.drain(() => Promise.reject(new Error("connection refused")), { backoffMs: 1e8 });
    const origin = await serveMounted(t, { ops: app.dashboard({ authorize: () => true, base: "/ops" }) });
    const visit = await Visit.beginAt(browser, `${origin}/ops/`, 390);

    await visit.open("overview");
    await visit.see(".state.bad", /30 jobs in mails are retrying.*100% of its.*since .*connection refused/);
    await visit.see(".watched canvas");
    await confirmed(visit, "Pause mails", "Pause");
    await visit.see(".state", "The queue mails has been paused since");
    await visit.see("[data-cause]");
    t.same(await visit.texts('[data-cause="failed"] b'), ["10", "50", "140"], "the newest cause comes first");
    t.ok(await visit.page.evaluate("document.documentElement.scrollWidth <= innerWidth"));

    for (const [action, cause, count] of [
      ["Retry", "status 503", 140],
      ["Remove", "no mailbox", 50],
    ] as const) {
      const row = `[data-cause]:has-text("${cause}")`;
      await visit.press(`${action} all`, row);
      await visit.see("dialog h2", `${action} ${count} dead-lettered jobs of mails?`);
      await visit.press(action, "dialog");
      await visit.see("dialog", `Changed ${count} jobs, and left out 0.`);
      await visit.press("Close", "dialog");
      await visit.miss(row);
    }
    t.match(await mails.counts(), { ready: 140, retrying: 30, failed: 10, cancelled: 0 });
    t.match(await mails.drain(() => 1), { done: 0 });

    await visit.page.getByRole("link", { name: "no template" }).click();
    await visit.see(".job-list");
    t.equal((await visit.texts("[data-job]")).length, 10);
    await confirmed(visit, "Resume mails", "Resume");
    t.match(await mails.drain(() => 1, { concurrency: 50 }), { done: 140 });

    for (const id of ["first", "second"]) await mails.send(0, { id, group: "ann" });
    await mails.drain(async (job) => {
      await job.progress({ pages: 7 });
      job.fail("no paper");
    });
    await visit.open("overview");
    await visit.see(".state", "1 job in mails is blocked by job first.");
    await visit.page.getByRole("link", { name: "Open the dead letter" }).click();
    await visit.see('[data-payload="Progress"]', '"pages": 7');
    t.same(visit.wrongs, []);
    await visit.page.close();
  });
}
