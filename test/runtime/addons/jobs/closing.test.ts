/** A handler can close its own worker, or the store, without waiting for itself. */

import { until } from "../../../../cli/terminal/polling.js";
import { queuesOf } from "../../../../runtime/addons/jobs/inspection.js";
import type { JobWorker } from "../../../../runtime/client.js";
import { t } from "../../../tap.js";
import { everywhere, type Tried } from "./shops.js";

const closingWorker: Tried = async (t, [shop]) => {
  const events: string[] = [];
  let started = 0;
  await shop.transaction((t) => ["closer", "closer", "bystander"].map((role) => t.send("last", role)));
  const worker: JobWorker = shop.work("last", async ({ data }) => {
    started += 1;
    await until("all handlers are running", () => started === 3);
    if (data === "closer") await worker.close();
    // This outlasts the grace period, after which a `close()` that did not wait for this job would have resolved.
    else await new Promise((resolve) => setTimeout(resolve, 1300));
    events.push(String(data));
  });
  await until("all handlers have returned", () => events.length === 3);
  t.same(events, ["bystander", "closer", "closer"], "it waits for the other jobs, but not for other callers");
  await worker.close();
  t.same(await queuesOf(shop), [], "all three jobs are done");
};

const passingPromiseOn: Tried = async (t, [shop]) => {
  await shop.send("passed", 1);
  let hasReturned = false;
  await new Promise<void>((resolve) => {
    const worker: JobWorker = shop.work("passed", async () => {
      void worker.close().then(resolve);
      await new Promise((resolve) => setTimeout(resolve, 20));
      hasReturned = true;
    });
  });
  t.ok(hasReturned, "a close() that the handler does not await resolves after the handler");
};

const closingStore: Tried = async (t, [shop, other]) => {
  let hasReturned = false;
  await other.send("final", 1);
  other.work("final", async (job) => {
    await job.transaction((t) => t.afterCommit(() => other.close()));
    hasReturned = true;
  });
  await until("the handler has returned", () => hasReturned);
  await until("the store is closed", async () => (await other.get("a").catch(({ code }) => code)) === "closed");
  t.same(await queuesOf(shop), []);
};

everywhere(t, "close() in a handler", async (t, programs) => {
  await t.test("of its worker", (t) => closingWorker(t, programs));
  await t.test("without await", (t) => passingPromiseOn(t, programs));
  await t.test("of the store, after its commit", (t) => closingStore(t, programs));
});
