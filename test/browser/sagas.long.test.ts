/** An application on `join` has a dead-lettered saga. An operator finds the cause and repairs it, with nothing but the dashboard. */

import { once } from "node:events";
import { hostname } from "node:os";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import type { Job, ReturningStore } from "../../runtime/client.js";
import { Shell } from "../cli/shell.js";
import { join } from "../fixture.js";
import { byOldRules } from "../runtime/addons/jobs/sagas/old-rules.js";
import { SKIP, startSqlServer } from "../servers/sql-servers.js";
import { temporaryFolder } from "../storage/folder.js";
import { contains, type Test, t } from "../tap.js";
import { browserFor, Visit } from "./browser.js";
import { confirmed } from "./jobs-view.js";
import { takePicture } from "./pictures.js";

// Failed attempts are reported as warnings.
process.removeAllListeners("warning");

const SAGA = "jobs/checkout?job=order-7";

/** The payment service, with the charges that it has not refunded. */
type Payments = { refundsWork: boolean; charges: Set<string> };

function runShop(app: ReturningStore, payments: Payments): void {
  const options = { backoffMs: 200, maxAttempts: 2 };
  app.queue<{ order: number }>("checkout").work(async (job) => {
    const undo = (queue: string) => ({ undo: { queue, data: job.data } });
    await job.step("reserve", (t) => void t.put("stock", 7), undo("restock"));
    const charge = async ({ key }: { key: string }): Promise<string> => {
      payments.charges.add(key);
      await sleep(300);
      if (job.attempt === 1) throw new Error("the payment service did not respond");
      return "receipt-41";
    };
    await job.call("charge", charge, undo("refund"));
    await job.sleep("cooling-off", 500);
    if ((await job.waitFor("review", { timeoutMs: 86_400_000 })) !== "ok") job.fail("the order was not approved");
  }, options);
  app.queue("refund").work((job) => {
    if (!payments.refundsWork) throw new Error("401 Unauthorized: the key for refunds has expired");
    payments.charges.delete(job.undoing?.key ?? "");
  }, options);
  app.queue("restock").work((job) => job.transaction((t) => void t.put("stock", 8)));
}

/** Resolves with the address of `ayes dashboard`. */
async function serveDashboard(t: Test, url: string, ...flags: string[]): Promise<string> {
  const child = new Shell(t, temporaryFolder(t)).start("dashboard", "--url", url, "--port", "0", "--json", ...flags);
  const [line] = await once(createInterface(child.stdout as Readable), "line");
  return `${JSON.parse(line).ready}/`;
}

async function eventIsSent(visit: Visit): Promise<void> {
  await visit.open(SAGA);
  await visit.see(".job .head", /waiting for the event "review" until/);
  await visit.see('[data-kind="compensation"]', /charge held unless the job fails/);
  await visit.press("Send event");
  await visit.page.getByLabel("Value, as JSON").fill("rejected");
  await visit.press("Send", "dialog");
  await visit.see("dialog [role=alert]", "not JSON, so nothing was sent");
  await visit.page.getByLabel("Value, as JSON").fill('"rejected"');
  await visit.press("Send", "dialog");
  await visit.see(".job .head", "dead-lettered and so is a compensation");
}

async function causeIsFound(t: Test, visit: Visit): Promise<void> {
  await visit.open("overview");
  await visit.see("[data-tone=bad] h1", "2 jobs in 2 queues are dead-lettered.");
  await visit.see(".dead-letters", "the key for refunds has expired");
  await visit.open("jobs");
  await visit.page.locator('[data-queue="checkout"] [data-name="Dead-lettered"] a').click();
  await visit.see('[data-job="order-7"]', /the order was not approved.*"order":7/);
  await visit.page.getByRole("link", { name: "order-7" }).click();
  await visit.see(".job-notice", /cannot be retried, because its compensation has begun.*step charge is dead-lettered/);
  t.equal(await visit.page.getByRole("button", { name: /^Retry/ }).count(), 0);
  const titles = (await visit.page.locator(".entry-title").allTextContents()).map((text) =>
    text.trim().replace(/\s+/g, " "),
  );
  t.same(titles, [
    "Sent",
    "Attempt 1 failed",
    "Step reserve done",
    "Call charge done",
    "Sleep cooling-off done",
    "Wait for review done",
    "Attempt 2, resumed failed",
    "Dead-lettered",
    "Undo charge dead-lettered",
    "Undo reserve held until the compensations above are done",
  ]);
  const [first = ""] = await visit.texts('[data-kind="attempt"]');
  t.match(first, contains(`worker ${hostname()}:${process.pid}`));
  t.match(first, contains("the payment service did not respond"));
  await visit.see('[data-kind="compensation"]', "the key for refunds has expired");
}

async function compensationIsRetried(visit: Visit): Promise<void> {
  await visit.page.getByRole("link", { name: "the job in refund" }).click();
  await visit.see(".job-notice", "It undoes the step charge of the saga");
  await visit.see('[data-payload="Result of the step"]', "receipt-41");
  await confirmed(visit, /^Retry /, "Retry");
  await visit.page.getByRole("link", { name: "checkout / order-7" }).click();
  await visit.see(".job .head", "dead-lettered and compensated");
}

async function sagaIsCleared(visit: Visit): Promise<void> {
  await visit.open("overview");
  await visit.see("[data-tone=warn]", /order-7 in checkout is dead-lettered.*All its compensations have finished/);
  await visit.page.getByRole("link", { name: "checkout / order-7" }).click();
  await confirmed(visit, "Cancel order-7", "Yes, cancel");
  await visit.see(".job .head", "cancelled and compensated");
  await visit.open("overview");
  await visit.see("[data-tone=good] h1", "All is well");
}

async function childIsShown(visit: Visit, app: ReturningStore): Promise<void> {
  await app.send("parcels", null, { id: "parcel-1" });
  await app.queue("parcels").drain((job) => job.child("label", "labels", null));
  await visit.open("jobs/parcels?job=parcel-1");
  await visit.see(".job .head", 'waiting for the child "label"');
  await visit.page.getByRole("link", { name: "label", exact: true }).click();
  await visit.see(".job-notice", "the child label of the saga parcels / parcel-1");
}

async function childsErrorIsShownOnce(t: Test, visit: Visit, app: ReturningStore): Promise<void> {
  await app.queue("labels").drain((job) => job.fail("the printer is out of paper"));
  await app.queue("parcels").drain((job) => job.child("label", "labels", null));
  await visit.open("jobs/parcels?job=parcel-1");
  await visit.see('[data-kind="attempt"]', 'because of the child "label"');
  const [page = ""] = await visit.texts(".job");
  t.equal(page.match(/out of paper/g)?.length, 1);
  t.notMatch(page, /queue\.retry/);
}

async function followedFailureIsShown(t: Test, visit: Visit, app: ReturningStore, strict: boolean): Promise<void> {
  const orders = app.queue(`orders-${strict}`);
  const id = "order-8";
  const begin: typeof byOldRules = strict ? (handler) => handler : byOldRules;
  await orders.send(null, { id });
  const drain = (ship: () => unknown) =>
    orders.drain(
      begin((job: Job) => job.call("ship", ship).finally(() => job.call("tell", () => 1))),
      { maxAttempts: 1 },
    );
  await drain(() => Promise.reject(new Error("down")));
  await visit.open(`jobs/${orders.name}?job=${id}`);
  await visit.page.getByRole("button", { name: `Retry ${id}` }).click();
  await visit.see("dialog", strict ? /Reopen step "ship".*"tell"/ : /"ship".*will run again.*"tell"/);
  if (strict) await visit.page.locator("dialog input").check();
  await visit.page.locator("dialog [type=submit]").click();
  await visit.page.locator("dialog[open]").waitFor({ state: "detached" });
  t.same(await drain(() => 1), { done: 1, failed: 0 });
}

const browser = await browserFor(t);
if (browser) {
  t.test("a saga is diagnosed and repaired", { skip: SKIP.PostgreSQL }, async (t) => {
    const { url, store } = await (await startSqlServer(t, "PostgreSQL")).database();
    await using app = await join({ db: store() });
    const payments: Payments = { refundsWork: false, charges: new Set() };
    await app.put("stock", 8);
    const [address, readOnly] = await Promise.all([serveDashboard(t, url), serveDashboard(t, url, "--read-only")]);
    const visit = await Visit.beginAt(browser, address, 1280);
    await visit.open("jobs");
    runShop(app, payments);
    await app.send("checkout", { order: 7 }, { id: "order-7" });

    await eventIsSent(visit);
    await causeIsFound(t, visit);
    t.same([(await app.get("stock")).value, payments.charges.size], [7, 1], "nothing is undone yet");
    await takePicture(t, browser, address, { name: "saga", address: SAGA, ready: ".job-notice" });

    const reader = await Visit.beginAt(browser, readOnly, 390);
    await reader.open("jobs/refund");
    await reader.see("[data-job]", "the key for refunds has expired");
    t.equal(await reader.page.locator(".job-list :is(button, input), .job-selection").count(), 0, "read-only");

    payments.refundsWork = true;
    await compensationIsRetried(visit);
    await sagaIsCleared(visit);
    await childIsShown(visit, app);
    await childsErrorIsShownOnce(t, visit, app);
    for (const strict of [false, true]) await followedFailureIsShown(t, visit, app, strict);
    t.same([(await app.get("stock")).value, payments.charges.size], [8, 0], "all is undone");
    t.same([...visit.wrongs, ...reader.wrongs], []);
  });
}
