/** The dashboard of an application on `join`, behind its login: the first page, keys, and the read-only mode. */

import { hostname } from "node:os";
import type { QueueOverview } from "../../runtime/addons/jobs/overview.js";
import { type DashboardHandler, sqlite } from "../../runtime/client.js";
import { join, open } from "../fixture.js";
import { t } from "../tap.js";
import "../runtime/addons/jobs/warnings.js";
import { DECLINED, fillShop } from "../runtime/server/http/dashboard/shop.js";
import { NO_SQLITE, openSqlite } from "../servers/sqlite-file.js";
import { temporaryFolder } from "../storage/folder.js";
import { browserFor, Visit } from "./browser.js";
import { serveMounted } from "./mounting.js";

const browser = NO_SQLITE ? void t.pass("no SQLite", { skip: NO_SQLITE }) : await browserFor(t);
if (browser) {
  const folder = temporaryFolder(t);
  const app = await join({ db: sqlite(() => openSqlite(`${folder}/shop.db`)) });
  const cluster = await open({ temporary: true, replicas: 1 });
  const handlers: Record<string, DashboardHandler> = {
    ops: app.dashboard({ authorize: () => true, base: "/ops" }),
    view: app.dashboard({ authorize: () => true, base: "/view", readOnly: true }),
    cluster: cluster.dashboard({ authorize: () => true, base: "/cluster" }),
  };
  let isSignedIn = true;
  t.teardown(() => Promise.all([app.close(), cluster.close()]));
  const origin = await serveMounted(t, handlers, () => isSignedIn);
  const visit = await Visit.beginAt(browser, origin, 1280);
  const { page } = visit;
  const missing: string[] = [];
  page.on("response", (response) => response.status() === 404 && missing.push(response.url()));
  const fits = (): Promise<boolean> => page.evaluate("document.documentElement.scrollWidth <= innerWidth");

  t.test("the first page names a dead-lettered job, at an address without a slash", async (t) => {
    await page.goto(`${origin}/ops`);
    await visit.see("[data-tone=good] h1", "All is well");
    await fillShop(app);
    await visit.see("[data-tone=bad] h1", "Job order-7 in mails is dead-lettered.");
    await visit.see('[data-job="order-7"]', DECLINED);
    t.same(await visit.texts("nav a"), ["Overview", "In doubt", "Keys", "Files", "Jobs"]);
    t.same(await visit.texts(".totals b"), ["0", "1", "0", "0", "1", "0"]);
    missing.length = 0;
    await visit.wear({ width: 390, scheme: "dark" });
    t.ok(await fits());
    await page.getByRole("link", { name: "In doubt", exact: true }).click();
    await visit.see(".empty", "no key is locked");
  });

  t.test("the first page names a queue whose only worker has died", async () => {
    await page.goto(`${origin}/ops/`);
    await app.queue("mails").cancel("order-7");
    await app.send("videos", null);
    const claim = { method: "POST", body: JSON.stringify({ queue: "videos", deadlineMs: 1 }) };
    await fetch(`${origin}/ops/v1/tickets`, claim);
    await visit.see("[data-tone=warn] h1", "1 lease in videos has expired.");
  });

  t.test("the first page lists every kind of problem, and compensated sagas last", async (t) => {
    const checkout = app.queue<string>("checkout");
    const deadLetter = async (kind: "saga" | "plain", ...ids: string[]): Promise<void> => {
      for (const id of ids) await checkout.send(kind, { id });
      await checkout.drain(async (job) => {
        if (job.data === "saga") await job.step("charge", () => 1, { undo: { queue: "refund" } });
        job.fail("not approved");
      });
      await app.queue("refund").drain(() => undefined);
    };
    const headlines = (): Promise<string[]> => visit.texts(".state :is(h1, h2)");
    const lease = "1 lease in videos has expired.";
    await deadLetter("saga", "a");
    await visit.see(".state", "All its compensations have finished");
    t.same(await headlines(), [lease, "Job a in checkout is dead-lettered."]);

    await deadLetter("saga", "b", "c", "d", "e", "f");
    await deadLetter("plain", "g");
    for (const queue of ["orphans", "strays"]) await app.send(queue, null);
    // The queues must have been idle for a minute, which is too long to wait for.
    await page.route("**/v1/queues*", async (route) => {
      const { queues } = (await (await route.fetch()).json()) as { queues: QueueOverview[] };
      await route.fulfill({ json: { queues: queues.map((one) => ({ ...one, oldestMs: one.ready * 90_000 })) } });
    });
    await visit.see(".state", "Also check strays.");
    t.same(await headlines(), [
      "Job g in checkout is dead-lettered.",
      lease,
      "A job in orphans has been ready for 1 min 30 s.",
      "6 sagas in checkout are dead-lettered.",
    ]);
    t.match(await visit.texts(".dead-letters .card"), [
      /checkout \/ g.*not approved/s,
      ...Array(4).fill(/and compensated/),
    ]);
    await visit.see(".dead-letters", "and 2 more");
    t.ok(await fits());
    await page.unrouteAll({ behavior: "wait" });
  });

  t.test("a timeline shows the latest run and its worker, even if that run used no attempt", async (t) => {
    const reviews = app.queue("reviews");
    const attemptsOf = async (id: string, status: string): Promise<string[]> => {
      await page.goto(`${origin}/ops/#/jobs/reviews?job=${id}`);
      await visit.see(".job .head", new RegExp(`${id}.*${status}`));
      t.equal((await visit.texts(".job-details dd"))[0], "1", `${id} has had one attempt`);
      await visit.see('[data-kind="attempt"]', `worker ${hostname()}:${process.pid}`);
      const titles = await visit.texts('[data-kind="attempt"] .entry-title');
      return titles.map((title) => title.replace(/\s+/g, " ").replace(/ (until|at) .*/, ""));
    };
    for (const id of ["saga", "postponed", "failing"]) await reviews.send(null, { id });
    await reviews.drain(
      async (job) => {
        if (job.id === "postponed") job.retryAfter(1e8);
        if (job.id === "failing") throw new Error("try later");
        await job.step("reserve", () => 1);
        await job.waitFor("review");
      },
      { backoffMs: 1e8 },
    );
    t.same(await attemptsOf("saga", "waiting"), ["Attempt 1 suspended"]);
    t.same(await attemptsOf("postponed", "delayed"), ["Attempt 1 postponed", "Attempt 1 delayed"]);
    t.same(await attemptsOf("failing", "retrying"), ["Attempt 1 failed", "Attempt 2 retrying"]);
    for (const id of ["saga", "failing"]) await reviews.cancel(id);
    t.same(await attemptsOf("saga", "cancelled"), ["Attempt 1 suspended"]);
    t.same(await attemptsOf("failing", "cancelled"), ["Attempt 1 failed"]);
    await reviews.send(null, { id: "retried" });
    await reviews.drain((job) => job.fail("declined"));
    await reviews.retry("retried");
    await reviews.drain(() => reviews.cancel("retried"));
    t.same(await attemptsOf("retried", "cancelled"), ["Attempt 1 failed", "Attempt 1 after a manual retry cancelled"]);
  });

  t.test("keys are edited, unless the application was faster", async (t) => {
    await page.goto(`${origin}/ops/#/data?prefix=orders/`);
    const edit = async (meanwhile?: () => Promise<unknown>): Promise<void> => {
      await visit.press("Edit orders/7");
      await page.getByLabel("Value").fill('{"total": 75}');
      await meanwhile?.();
      await visit.press("Save");
    };
    await edit(() => app.put("orders/7", { total: 71 }, { ttlMs: 3_600_000 }));
    const expiry = async () => (await app.snapshot({ keys: ["orders/7"], expiries: true })).expiries;
    const before = await expiry();
    await visit.see("dialog [role=alert]");
    await visit.press("Cancel");
    await visit.see(".compared", '{"total":71}');
    t.ok(await fits());
    await edit();
    await visit.see(".compared", '{"total":75}');
    t.same((await app.get("orders/7")).value, { total: 75 });
    t.match([before, await expiry()], [[Number], before], "the key keeps its expiry");
  });

  t.test("a change after the end of the login does not look like a success", async (t) => {
    await visit.press("Delete orders/7");
    isSignedIn = false;
    await visit.press("Delete", "dialog");
    await visit.see("dialog [role=alert]", "not signed in");
    await visit.see(".notice[role=status]", "Reload the page");
    isSignedIn = true;
    t.ok((await app.get("orders/7")).value);
  });

  t.test("files are listed page by page, and can be read", async (t) => {
    await app.transact(
      Array.from({ length: 51 }, (_, n) => ({ op: "writeFile", path: `notes/${n + 10}`, content: `note ${n}` })),
    );
    await page.goto(`${origin}/ops/#/files`);
    await visit.see(".compared", "notes/10");
    await visit.press("Next");
    await page.getByText("notes/60").click();
    await visit.see(".file", "note 50");
    t.ok(await fits());
  });

  t.test("a read-only dashboard offers no changes", async (t) => {
    await page.goto(`${origin}/view#/data`);
    await visit.see(".compared", "orders/7");
    await visit.see(".bar", "read-only");
    t.equal(await page.locator("main button:enabled").count(), 0);
  });

  t.test("a cluster shows its nodes and its dead-lettered jobs, and nothing that needs its own server", async (t) => {
    await fillShop(cluster);
    await page.goto(`${origin}/cluster`);
    await visit.see("[data-tone=bad] h1", "Job order-7 in mails is dead-lettered.");
    await visit.see('[data-node="n1"] [data-state="up"]');
    t.same(await visit.texts("nav a"), ["Cluster", "Transactions", "In doubt", "Keys", "Files", "Jobs"]);
    t.same([...missing, ...visit.wrongs], []);
  });
}
