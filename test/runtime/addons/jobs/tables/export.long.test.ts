/** Export and import carry the jobs of a table through a cluster and back into a table. */

import { writeFileSync } from "node:fs";
import { deferred } from "../../../../../runtime/async/deferred.js";
import type { ReturningStore } from "../../../../../runtime/client.js";
import { runAyes } from "../../../../cli/ayes.js";
import { join, open, serve } from "../../../../fixture.js";
import { gateSample } from "../../../../sample.js";
import { SKIP, sampledKinds, startSqlServer } from "../../../../servers/sql-servers.js";
import { temporaryFolder } from "../../../../storage/folder.js";
import { type Test, t } from "../../../../tap.js";
import { keepSpans } from "../../../cluster/tracing/span-keeper.js";
import "../warnings.js";

// The jobs then have a trace, which must be carried along too.
keepSpans();

const HOUR_MS = 3_600_000;
const IDS = ["done", "failed", "retrying", "cancelled", "delayed", "urgent", "bytes", "g1", "g2", "g3"];

/** Leaves two handlers running until `gate` resolves. Resolves with the id of a plain job. */
async function fill(app: ReturningStore, gate: Promise<void>): Promise<string> {
  const queue = app.queue("mails");
  const send = (id: string, options = {}) => queue.send(id, { id, ...options });
  await send("forgotten");
  await queue.drain(() => undefined, { keepMs: 0 });
  await send("done");
  await queue.drain(() => undefined);
  await send("done", { replace: true });
  await queue.drain(() => ({ text: "🍕".repeat(1000) }));
  await send("failed");
  await send("g1", { group: "g" });
  await queue.drain((job) => job.progress(50).then(() => job.fail("bad address")));
  await send("retrying");
  await queue.drain(() => Promise.reject(new Error("it broke")), { backoffMs: HOUR_MS });
  for (const id of ["running", "replaced"]) await send(id);
  const started = { running: deferred<void>(), replaced: deferred<void>() };
  queue.work(({ id }) => started[id as "running"].resolve() ?? gate, { concurrency: 2 });
  await Promise.all([started.running.promise, started.replaced.promise]);
  await queue.send("replacement", { id: "replaced", replace: true });
  for (const id of ["g2", "g3"]) await send(id, { group: "g" });
  await send("cancelled");
  await queue.cancel("cancelled");
  await send("delayed", { delayMs: HOUR_MS, priority: -2 });
  await send("urgent", { priority: 7, maxAttempts: 3, deduplicateMs: 0 });
  await queue.send(Buffer.from([0, 255]), { id: "bytes" });
  await queue.schedule("0 0 1 1 *", { name: "yearly" });
  await queue.pause();
  const sent = await queue.send("plain");
  return sent.outcome === "committed" ? sent.value : "";
}

async function check(t: Test, app: ReturningStore, ids: readonly string[], expected: unknown): Promise<void> {
  const queue = app.queue("mails");
  for (const id of ["forgotten", "done", "urgent"]) await queue.send("duplicate", { id });
  t.strictSame(await Promise.all(ids.map((id) => queue.get(id))), expected);
  t.match(await queue.get("running"), { state: "waiting", attempt: 0 });
  t.match(await queue.get("replaced"), { state: "waiting", data: "replacement" });
  const counts = { waiting: 9, ready: 7, delayed: 1, retrying: 1, running: 0, failed: 2, done: 2, cancelled: 1 };
  t.strictSame(await queue.counts(), counts);
}

async function run(t: Test, app: ReturningStore): Promise<void> {
  const queue = app.queue("mails");
  const seen: string[] = [];
  const drain = () =>
    queue.drain(({ id, data, maxAttempts }) => seen.push(typeof data === "string" ? data : id) && maxAttempts, {
      concurrency: 1,
    });
  t.match(await drain(), { done: 0 }, "the queue is still paused");
  await queue.resume();
  await drain();
  t.equal(await queue.result("urgent"), 3);
  t.strictSame([seen[0], ...seen.splice(0).slice(1).sort()], ["urgent", "bytes", "plain", "replacement", "running"]);
  t.match(await queue.get("g1"), { state: "failed", progress: 50, attempt: 1, errors: [{ error: /bad address/ }] });
  await queue.send("g4", { group: "g" });
  await queue.retry("g1");
  await drain();
  t.strictSame(seen, ["g1", "g2", "g3", "g4"]);
  t.match(await queue.unschedule({ name: "yearly" }), { value: true });
}

for (const kind of gateSample(sampledKinds("MariaDB"), { first: 1, outerStride: 2 })) {
  t.test(kind, { skip: SKIP[kind] }, async (t) => {
    const folder = temporaryFolder(t);
    const copy = async (from: string, to: string): Promise<void> => {
      const exported = await runAyes(folder, ["export", "--url", from]);
      t.match(exported, { code: 0 });
      writeFileSync(`${folder}/jobs.jsonl`, exported.out);
      t.match(await runAyes(folder, ["import", "jobs.jsonl", "--url", to]), { code: 0 });
    };
    const server = await startSqlServer(t, kind);
    const [source, target] = [await server.database(), await server.database()];
    await using cluster = await open({ temporary: true, replicas: 1 });
    const serving = await serve(cluster);
    t.teardown(() => serving.close());
    await using app = (await join({ db: source.store() })) as ReturningStore;
    const gate = deferred<void>();
    const ids = [...IDS, await fill(app, gate.promise)];
    const expected = await Promise.all(ids.map((id) => app.queue("mails").get(id)));
    t.match(expected[0], { worker: String, traceId: String });
    await copy(source.url, serving.url).finally(() => gate.resolve());
    await check(t, cluster, ids, expected);
    await copy(serving.url, target.url);
    const rows = async () => (await target.query("select id from ayes_jobs")).length;
    t.equal(await rows(), 14, "the import has moved the jobs into the table");
    t.match(await runAyes(folder, ["import", "jobs.jsonl", "--url", target.url]), { code: 0 });
    t.equal(await rows(), 14, "a second import repeats no job");
    await using restored = (await join({ db: target.store() })) as ReturningStore;
    await check(t, restored, ids, expected);
    for (const store of [cluster, restored]) await run(t, store);
  });
}
