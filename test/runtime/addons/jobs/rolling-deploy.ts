/** Processes of 0.11.0 and of this checkout share their jobs, in every engine. */

import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../../cli/terminal/polling.js";
import { deferred } from "../../../../runtime/async/deferred.js";
import type { FunctionResult, ReturningStore } from "../../../../runtime/client.js";
import { numbers } from "../../../contract/jobs/scene.js";
import type { Test } from "../../../tap.js";
import "./warnings.js";

type Pair = { old: ReturningStore; shop: ReturningStore };

export async function testRollingDeploy(
  t: Test,
  start: Record<"old" | "current", () => Promise<ReturningStore>>,
): Promise<void> {
  await using old = await start.old();
  await old.put("first", 1);
  await using shop = await start.current();
  // The other cases run while one case waits for a lease.
  t.jobs = 2;
  await Promise.all(Object.entries(CASES).map(([name, test]) => t.test(name, (t) => test(t, { old, shop }))));
}

async function idOf(sending: Promise<FunctionResult<string>>): Promise<string> {
  const result = await sending;
  if (result.outcome !== "committed") throw new Error(result.why.code);
  return result.value;
}

const CASES = {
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

  async "the release runs plain jobs"(t, { old, shop }) {
    const seen: unknown[] = [];
    await using _ = old.work("plain", ({ data }) => void seen.push(data), { concurrency: 1 });
    const kinds = [{}, { id: "a" }, { group: "g" }, { group: "g" }, { delayMs: 200 }];
    for (const [index, options] of kinds.entries()) await shop.send("plain", index, options);
    await until("all have run", () => seen.length === kinds.length);
    t.strictSame(seen.sort(), numbers(kinds.length));
  },

  async "in a rolling deploy, each job commits once"(t, { old, shop }) {
    const work = (release: ReturningStore) =>
      release.work<string>("rolling", (job) => job.transaction((t) => t.add(job.data, 1)));
    const send = async (release: ReturningStore, name: string): Promise<void> => {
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
