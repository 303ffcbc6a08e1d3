/** The options `concurrency` and `backoffMs` of a worker, and the calls `backup` and `compact`, in each kind of client. */

import { setTimeout as sleep } from "node:timers/promises";
import { poll, until } from "../../../../cli/terminal/polling.js";
import type { ReturningCluster, WorkOptions } from "../../../../runtime/client.js";
import { readBackup } from "../../../../runtime/cluster/maintenance/backup/backup-format.js";
import { restricted } from "../../../../runtime/server/access/restricted.js";
import { connect, open, serve } from "../../../fixture.js";
import { t } from "../../../tap.js";
import { takeWarning } from "./warnings.js";

const opened = await open({ temporary: true, replicas: 1 });
const serving = await serve(opened);
const connected = await connect(serving.url);
const throwing = await connect(serving.url, { aborts: "throw" });
t.teardown(async () => {
  await Promise.all([connected.close(), throwing.close()]);
  await serving.close();
  await opened.close();
});

let queues = 0;

/** Sends six jobs, and returns how many of them ran at the same time. No job ends before `expected` jobs have started. */
async function concurrencyWith(cluster: ReturningCluster, options: WorkOptions, expected: number): Promise<number> {
  const queue = `queue-${queues++}`;
  await cluster.transaction((t) => {
    for (let job = 0; job < 6; job += 1) t.send(queue, job);
  });
  let [running, most, done] = [0, 0, 0];
  const handler = async () => {
    most = Math.max(most, ++running);
    await poll(
      () => most,
      (most) => most >= expected,
    );
    await sleep(150);
    running -= 1;
    done += 1;
  };
  const worker = cluster.work(queue, handler, options);
  await until("all jobs are done", () => done === 6);
  await worker.close();
  return most;
}

/** Runs a job that fails once, and returns when its second attempt has started. */
async function retryWith(cluster: ReturningCluster, options: WorkOptions): Promise<void> {
  const queue = `queue-${queues++}`;
  await cluster.send(queue, null);
  let attempts = 0;
  const handler = () => {
    if (++attempts === 1) throw new Error("the first attempt fails");
  };
  const worker = cluster.work(queue, handler, options);
  await until("the second attempt has started", () => attempts >= 2);
  await takeWarning(`of queue ${queue} failed`);
  await worker.close();
}

for (const [name, cluster] of Object.entries({ open: opened, connect: connected })) {
  t.test(`${name}: concurrency`, async (t) => {
    t.equal(await concurrencyWith(cluster, { concurrency: 3 }, 3), 3);
  });

  t.test(`${name}: backoffMs`, async (t) => {
    const called: string[] = [];
    const backoff = (option: string) => (attempt: number) => called.push(`${option} ${attempt}`);
    await retryWith(cluster, { backoffMs: backoff("backoffMs") });
    t.same(called, ["backoffMs 1"]);
  });
}

t.test("an error names the option", async (t) => {
  const work = (options: object) => () => opened.work("refused", () => undefined, options);
  for (const option of ["concurrency", "backoffMs"]) {
    for (const value of [-1, null]) {
      t.throws(work({ [option]: value }), { code: "invalid", message: new RegExp(`^${option} must be an integer`) });
    }
  }
  t.throws(work({ concurency: 1 }), { message: /did you mean "?concurrency/i });
  for (const option of ["atOnce", "pauseMs"]) {
    t.throws(work({ [option]: 1 }), { code: "invalid", message: new RegExp(`unknown field "${option}"`) });
  }
});

t.test("backup() and compact() work in each kind of client", async (t) => {
  await opened.put("a", 1);
  for (const calls of [opened, connected, throwing]) {
    let entries = 0;
    for await (const _ of readBackup(calls.backup())) entries += 1;
    t.ok(entries > 0);
    t.match(await calls.compact("n1"), [{ node: "n1" }]);
    await t.rejects(calls.compact("n9"), { code: "no-such-node" });
  }
});

t.test("backup() and compact() need the role admin", async (t) => {
  const client = restricted(opened, { grant: { role: "client" }, chaos: false });
  t.throws(() => client.backup(), { code: "forbidden" });
  await t.rejects(client.compact(), { code: "forbidden" });
});
