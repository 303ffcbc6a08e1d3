/** Upgrades from the releases e813e223 and 0.3.0, for every engine. */

import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../../cli/terminal/polling.js";
import { deferred } from "../../../../runtime/async/deferred.js";
import type { FunctionResult, Store } from "../../../../runtime/client.js";
import { hiddenKey } from "../../../../runtime/encoding/hidden-keys.js";
import { numbers } from "../../../contract/jobs/scene.js";
import type { Test } from "../../../tap.js";
import "../warnings.js";

/** `sharesJobs` is set where the workers of the release can claim the jobs that this checkout sends. */
export type Releases = { old(): Promise<Store>; current(): Promise<Store>; sharesJobs: boolean };
type Pair = Omit<Releases, "old"> & { old: Store; shop: Store };

const HOUR_MS = 3_600_000;
const SIDE_BY_SIDE = [
  "the release runs plain jobs, or leaves them in their table",
  "in a rolling deploy, each job commits once",
] as const;

export async function testUpgrades(t: Test, releases: Releases): Promise<void> {
  const old = await releases.old();
  await old.put("first", 1);
  const shop = await releases.current();
  try {
    const pair = { ...releases, old, shop };
    // The cases that wait for a lease run at the same time.
    t.jobs = 4;
    await Promise.all(Object.entries(CASES).map(([name, test]) => t.test(name, (t) => test(t, pair))));
  } finally {
    await Promise.all([old.close(), shop.close()]);
  }
}

/** The previous release stores jobs as this checkout does, so only the cases in which both run side by side apply. */
export async function testRollingDeploy(t: Test, releases: Omit<Releases, "sharesJobs">): Promise<void> {
  await using old = await releases.old();
  await old.put("first", 1);
  await using shop = await releases.current();
  const pair = { ...releases, old, shop, sharesJobs: true };
  for (const name of SIDE_BY_SIDE) await t.test(name, (t) => CASES[name](t, pair));
}

async function idOf(sending: Promise<FunctionResult<string>>): Promise<string> {
  const result = await sending;
  if (result.outcome !== "committed") throw new Error(result.why.code);
  return result.value;
}

/** Has the release fail each job of the queue once. */
async function failOnce(old: Store, queue: string, count: number, options: object): Promise<void> {
  let failures = 0;
  const fail = (): never => {
    failures += 1;
    throw new Error("it broke");
  };
  const worker = old.work(queue, fail, options);
  await until("the jobs have failed", () => failures === count);
  await worker.close();
}

async function storeEveryState(old: Store, queue: string) {
  const send = (data: string, options = {}) => idOf(old.send(queue, data, options));
  await send("done", { id: "done" });
  const worker = old.work(queue, (job) => job.transaction((t) => t.put(`${queue} done`, true)));
  await until("a job is done", async () => (await old.get(`${queue} done`)).value === true);
  await worker.close();
  const failed = await send("failed");
  const head = await send("g1", { group: "g" });
  await failOnce(old, queue, 2, { maxAttempts: 1 });
  const retrying = await send("retrying");
  await failOnce(old, queue, 1, { backoffMs: HOUR_MS });
  const behind = [
    await send("g2", { group: "g" }),
    await send("g3", { group: "g", id: "g3" }),
    await send("g4", { group: "g" }),
  ];
  const waiting = [await send("plain"), await send("named", { id: "named" }), await send("x".repeat(2000))];
  return { failed, head, retrying, behind, waiting, delayed: await send("delayed", { delayMs: HOUR_MS }) };
}

const CASES = {
  async "stored jobs are found, changed and run, before and after a worker has started"(t, { old, current }) {
    for (const hasWorked of [false, true]) {
      const name = `stored-${hasWorked}`;
      const { failed, head, retrying, behind, waiting, delayed } = await storeEveryState(old, name);
      await old.schedule(name, "0 0 1 1 *");
      await using shop = await current();
      const queue = shop.queue<string>(name);
      const seen: string[] = [];
      const drain = () => queue.drain(({ data }) => void seen.push(data.slice(0, 8)), { concurrency: 1 });
      for (const id of ["done", "named"]) await queue.send("duplicate", { id });
      for (const id of waiting) t.match(await queue.get(id), { id, state: "waiting", attempt: 0 });
      if (hasWorked) await drain();
      const ready = hasWorked ? 3 : 6;
      t.match(await queue.counts(), { waiting: ready + 2, ready, delayed: 1, retrying: 1, failed: 2, running: 0 });
      t.equal((await queue.list({ state: "waiting" })).length, ready + 2);
      t.match(await queue.get(failed), {
        state: "failed",
        attempt: 1,
        data: "failed",
        errors: [{ attempt: 1, error: /it broke/ }],
      });
      t.match(await queue.get(retrying), { state: "waiting", attempt: 1, errors: { length: 1 } });
      t.match(await queue.get(behind[0] ?? ""), { state: "waiting", group: "g", data: "g2" });
      t.equal(await queue.cancel(delayed), true);
      await shop.transaction((t) => [retrying, behind[0] ?? ""].map((id) => t.cancel(queue, id)));
      t.match(await queue.get(retrying), { state: "cancelled" });
      await queue.send("new g3", { id: "g3", replace: true });
      await queue.send("g5", { group: "g" });
      await drain();
      t.strictSame(seen.splice(0), ["plain", "named", "xxxxxxxx"]);
      t.equal(await queue.retry(head), true);
      await drain();
      t.strictSame(seen, ["g1", "new g3", "g4", "g5"]);
      t.match(await queue.counts(), { waiting: 0, failed: 1, cancelled: 3, done: 7 });
    }
  },

  async "a job of a worker that has died is run again"(t, { old, shop }) {
    const row = { attempt: 1, sentAt: Date.now(), since: Date.now(), program: "DEAD", data: "orphan" };
    await old.put(hiddenKey(["running", "orphans", "01ARZ3NDEKTSV4RRFFQ69G5FAV"]), row);
    const queue = shop.queue("orphans");
    t.match(await queue.counts(), { running: 1 });
    await using _ = queue.work(({ attempt }) => attempt, { backoffMs: 0 });
    t.equal(await queue.result("01ARZ3NDEKTSV4RRFFQ69G5FAV"), 2);
  },

  async "a new job waits for its group, whose first job a worker was running when it died"(t, { old, shop }) {
    const first = await idOf(old.send("headless", "first", { group: "g" }));
    await old.send("headless", "second", { group: "g" });
    const { key = "", value } = (await old.scan({ prefix: hiddenKey(["waiting", "headless"]) })).entries[0] ?? {};
    await old.transaction((t) => {
      t.del(key);
      t.put(hiddenKey(["running", "headless", first]), {
        ...Object(value),
        attempt: 1,
        since: Date.now(),
        program: "DEAD",
      });
    });
    const queue = shop.queue("headless");
    const cancelled = await idOf(queue.send("cancelled", { group: "g" }));
    const last = await idOf(queue.send("third", { group: "g" }));
    const other = await idOf(queue.send("other group", { group: "h" }));
    const seen: unknown[] = [];
    await using _ = queue.work(({ data }) => void seen.push(data), { backoffMs: 0 });
    await queue.result(other);
    await queue.cancel(cancelled);
    await queue.result(last);
    t.strictSame(seen, ["other group", "first", "second", "third"]);
  },

  async "live workers keep their leases"(t, { old, shop }) {
    const runs: unknown[] = [];
    const gate = deferred<void>();
    const handler = ({ data }: { data: unknown }): Promise<void> => {
      runs.push(data);
      return gate.promise;
    };
    const workers = [];
    for (const release of [old, shop]) {
      await release.send("leases", runs.length);
      workers.push(release.work("leases", handler, { concurrency: 1 }));
      await until("the job runs", () => runs.length === workers.length);
    }
    workers.push(...[old, shop].map((release) => release.work("leases", handler)));
    await sleep(12_000);
    t.match(await shop.queue("leases").counts(), { running: 2, waiting: 0 });
    t.strictSame(runs, [0, 1]);
    gate.resolve();
    for (const worker of workers) await worker.close();
  },

  async "a job that is cancelled while the release runs it cannot commit"(t, { old, shop }) {
    const id = await idOf(old.send("cancelled", 1));
    const ended = deferred<unknown>();
    await using _ = old.work("cancelled", async (job) => {
      await shop.queue("cancelled").cancel(id);
      ended.resolve(await job.transaction((t) => t.put("cancelled", true)));
    });
    t.match(await ended.promise, { outcome: "aborted" });
    t.match(await shop.queue("cancelled").get(id), { state: "cancelled" });
  },

  async "the release runs plain jobs, or leaves them in their table"(t, { old, shop, sharesJobs }) {
    const seen: unknown[] = [];
    await using _ = old.work("plain", ({ data }) => void seen.push(data), { concurrency: 1 });
    const kinds = [{}, { id: "a" }, { group: "g" }, { group: "g" }, { delayMs: 200 }];
    for (const [index, options] of kinds.entries()) await shop.send("plain", index, options);
    if (sharesJobs) await until("all have run", () => seen.length === kinds.length);
    else t.match(await shop.queue("plain").counts(), { waiting: kinds.length });
    t.strictSame(seen.sort(), sharesJobs ? numbers(kinds.length) : []);
  },

  async "in a rolling deploy, each job commits once"(t, { old, shop }) {
    const work = (release: Store) =>
      release.work<string>("rolling", (job) => job.transaction((t) => t.add(job.data, 1)));
    const send = async (release: Store, name: string): Promise<void> => {
      for (const number of numbers(40)) {
        const options = [{}, { id: `${name} ${number}` }, { group: name }, { delayMs: 20 }][number % 4];
        await release.transaction((t) => t.send("rolling", `rolled/${name}/${number}`, options));
      }
    };
    const oldWorker = work(old);
    await using _ = work(shop);
    await Promise.all([send(old, "old"), send(shop, "new")]);
    await oldWorker.close();
    await send(old, "late");
    const commits = async () => (await shop.scan({ prefix: "rolled/", limit: 1000 })).entries.map(({ value }) => value);
    await until("all jobs are done", async () => (await commits()).length === 120);
    t.strictSame([...new Set(await commits())], [1]);
    t.match(await shop.queue("rolling").counts(), { waiting: 0, running: 0, failed: 0 });
  },
} satisfies Record<string, (t: Test, pair: Pair) => Promise<void>>;
