/** Jobs: sent with a transaction, and worked until they are done. */

import { until } from "../../../../cli/terminal/polling.js";
import type { Job, ReturningStore, Value } from "../../../../runtime/client.js";
import { open } from "../../../fixture.js";
import { withGrowingDeadline } from "../../../limits.js";
import { t } from "../../../tap.js";
import { everywhere } from "./shops.js";

/** A worker that notes what it gets. */
function noting(store: ReturningStore, queue: string, options = {}) {
  const seen: Value[] = [];
  const worker = store.work(
    queue,
    ({ data }) => {
      seen.push(data);
    },
    options,
  );
  return { seen, worker };
}

// Handlers that fail are told.
process.removeAllListeners("warning");

everywhere(t, "jobs are worked once they are committed", async (t, [shop, other]) => {
  const { seen, worker } = noting(other, "mails");
  const aborted = await shop.transaction((t) => {
    t.send("mails", "never");
    return t.abort("no");
  });
  t.equal(aborted.outcome, "aborted");
  const bytes = Buffer.from([1, 2]);
  await shop.transaction((t) => {
    t.put("order", 7);
    t.send("mails", { order: 7 });
    t.send("mails", bytes);
  });
  await until("both came", () => seen.length === 2);
  t.match(new Set(seen), new Set([{ order: 7 }, bytes]));

  const sent = await shop.send("mails", "x", { id: "order-7" });
  t.match(sent, { outcome: "committed", value: "order-7" });
  await until("it came", () => seen.length === 3);
  await other.send("mails", "y", { id: "order-7" });
  const dueAt = Date.now() + 500;
  await shop.send("mails", "later", { at: new Date(dueAt) });
  await shop.send("mails", "sooner", { delayMs: 1 });
  await until("the others came", () => seen.length === 5);
  t.same(seen.slice(2).sort(), ["later", "sooner", "x"], "one id is one job");
  t.ok(Date.now() >= dueAt, "and none comes before its time");
  await worker.close();
  await shop.send("mails", "after");
  t.same(
    (await shop.scan()).entries.map(({ key }) => key),
    ["order"],
    "no scan shows jobs",
  );
  t.equal(seen.length, 5, "a closed worker takes none");
});

everywhere(t, "a job.transaction and the end of its job are one", async (t, [shop, other]) => {
  const attempts: number[] = [];
  const ids = new Set<string>();
  const bill = async ({ id, data, attempt, transaction }: Job<number, ReturningStore["transaction"]>) => {
    attempts.push(attempt);
    ids.add(id);
    if (attempt === 1) throw new Error("the printer is out of paper");
    const ended = await transaction((t) => {
      t.add("bills", data);
      if (attempt === 2) t.abort("not yet");
      t.send("bills-sent", data);
      return "billed";
    });
    if (attempt > 2) t.match(ended, { outcome: "committed", value: "billed" });
    if (attempt > 2) t.match(await transaction((t) => t.add("bills", data)), { outcome: "aborted" }, "it is done");
  };
  const workers = [shop, other].map((store) => store.work<number>("bills", bill, { backoffMs: 10 }));
  await shop.send("bills", 5);
  const { seen, worker } = noting(shop, "bills-sent");
  await until("it is billed", () => seen.length > 0);
  await Promise.all([...workers, worker].map((one) => one.close()));
  t.same(attempts, [1, 2, 3], "neither an exception nor an abort ends a job");
  t.equal(ids.size, 1, "the id stays");
  t.equal((await shop.get("bills")).value, 5);
});

everywhere(t, "a handler that takes too long loses its job", async (t, [shop, other]) => {
  const { name, ended } = await withGrowingDeadline(2000, async (deadlineMs) => {
    const [name, ended] = [`slow-${deadlineMs}`, [] as string[]];
    let [isOver, wasSecondLate] = [false, false];
    const work = async ({ attempt, signal, transaction }: Job<Value, ReturningStore["transaction"]>) => {
      if (attempt === 1) await until("another one has done it", () => isOver);
      if (attempt === 1) t.match(signal.reason, { code: "timeout" });
      const { outcome } = await transaction((t) => t.add(name, 1));
      if (attempt > 1) wasSecondLate ||= signal.reason?.code === "timeout";
      ended.push(`${attempt} ${outcome}`);
      isOver = true;
    };
    const workers = [shop, other].map((store) => store.work(name, work, { deadlineMs, backoffMs: 0 }));
    await shop.send(name, 1);
    await until("both have ended", () => ended.length >= 2);
    await Promise.all(workers.map((worker) => worker.close()));
    return wasSecondLate ? undefined : { name, ended };
  });
  t.same(ended, ["2 committed", "1 aborted"]);
  t.equal((await shop.get(name)).value, 1);
});

t.test("mistakes", async (t) => {
  const shop = await open({ temporary: true, replicas: 1, aborts: "throw" });
  t.teardown(() => shop.close());
  const job = () => undefined;
  t.throws(() => shop.work("a", { concurrency: 2 } as never, job as never), {
    code: "invalid",
    message: /handler must be a function.*work\(queue, handler, options\)/,
  });
  t.throws(() => shop.work("a b", job), { code: "invalid", message: /name of a queue/ });
  t.throws(() => shop.work("a", job, { concurrency: 0 }), { code: "invalid", message: /concurrency/ });
  t.throws(() => shop.work("a", job, { retries: 3 } as never), { code: "invalid", message: /retries/ });
  await t.rejects(shop.send("a", new Map() as never), { code: "invalid", message: /the job's data is/ });
  await t.rejects(shop.send("a", 1, { delayMs: 1, at: 1 }), { code: "invalid", message: /one of them/ });
  await t.rejects(shop.send("a", 1, { at: "2030-01-01" as never }), { code: "invalid", message: /at must be a Date/ });
  await t.rejects(shop.send("a", 1, { backoffMs: 3 } as never), { code: "invalid", message: /Pass it to work/ });
  await t.rejects(shop.send("a", 1, { delay: 1 } as never), { code: "invalid", message: /delayMs/ });
  t.match(await shop.send("a", 1, { id: "7" }), "7", "the id is the value");
  let refused: unknown;
  const worker = shop.work("a", async (job) => {
    refused = await job.transaction((t) => t.abort("no")).catch((error: unknown) => error);
  });
  await until("it was refused", () => refused !== undefined);
  t.match(refused, { code: "declined", message: /no/ }, "a job of a program that wants exceptions throws them");
  await worker.close();
});
