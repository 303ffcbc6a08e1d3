/** The spans of jobs, and the transaction that a job names as its sender. */

import { context, SpanKind, trace } from "@opentelemetry/api";
import { Pool } from "pg";
import { runNow } from "../../../../../runtime/addons/jobs/inspection.js";
import { postgres, sqlite } from "../../../../../runtime/client.js";
import { join, open } from "../../../../fixture.js";
import { NO_POSTGRES, PostgresServer } from "../../../../servers/postgres-server.js";
import { NO_SQLITE, openSqlite } from "../../../../servers/sqlite-file.js";
import { temporaryFolder } from "../../../../storage/folder.js";
import { contains, t } from "../../../../tap.js";
import { type KeptSpan, keepSpans } from "../../../cluster/tracing/span-keeper.js";
import { DATABASES } from "../joined.js";
import { everywhere, type Tried } from "../shops.js";
import { takeWarning } from "../warnings.js";

let failsAt: string | undefined;
const spans = keepSpans((event) => {
  if (event === failsAt) throw new Error("the processor broke");
});

function named(name: string, id?: string): KeptSpan[] {
  return spans.filter((span) => span.name === name && (!id || span.attributes["messaging.message.id"] === id));
}

function inRequest<T>(work: () => T): T {
  return context.with(trace.setSpan(context.active(), trace.getTracer("test").startSpan("request")), work);
}

const linked: Tried = async (t, [app, other]) => {
  spans.length = 0;
  await inRequest(() => app.send("orders", null, { id: "a" }));
  await inRequest(() =>
    other.queue("orders").drain(
      async (job) => {
        await job.step("reserve", (t) => t.send("mails", null, { id: "b" }), { undo: { queue: "releases" } });
        if (job.attempt === 1) throw new TypeError("it broke");
        await job.call("charge", () => job.fail("declined"));
      },
      { backoffMs: 0 },
    ),
  );
  for (const attempt of [1, 2]) await takeWarning(`job a of queue orders failed on attempt ${attempt}`);
  for (const queue of ["mails", "releases"]) await app.queue(queue).drain(() => undefined);
  const [sent] = named("send orders");
  const links = [sent?.spanId];
  const about = { "messaging.system": "ayes", "messaging.destination.name": "orders", "messaging.message.id": "a" };
  t.match(sent, { kind: SpanKind.PRODUCER, parent: named("request")[0]?.spanId, attributes: about, failed: false });
  t.equal((await other.queue("orders").get("a"))?.traceId, sent?.traceId);
  const attempts = named("process orders");
  t.match(attempts, [
    { links, failed: true, attributes: { ...about, "ayes.job.attempt": 1, "error.type": "TypeError" } },
    { links, kind: SpanKind.CONSUMER, parent: undefined, attributes: { "ayes.job.outcome": "dead-letter" } },
  ]);
  const steps = named("step reserve");
  t.match(steps, { length: 1, 0: { links, parent: attempts[0]?.spanId, failed: false } }, "a replay has no span");
  t.match(named("call charge"), [{ links, parent: attempts[1]?.spanId, failed: true }]);
  const inStep = named("send mails").at(-1);
  t.match(inStep, { parent: steps[0]?.spanId, failed: false });
  t.match(named("process mails"), [{ links: [inStep?.spanId], attributes: { "ayes.job.outcome": "done" } }]);
  t.match(named("process releases"), [{ links }], "a compensation links to the sender of the saga");

  await app.transaction((t) => [t.send("never", null), t.abort("no")]).then(({ outcome }) => outcome);
  t.match(named("send never"), [{ failed: true, attributes: { "error.type": "declined" } }]);
  const open = spans.filter(({ name, endedAt }) => /^(send|process|step|call) /.test(name) && endedAt === undefined);
  t.strictSame(open, [], "all spans have ended");
};

const { PostgreSQL, SQLite } = DATABASES;
everywhere(t, "attempts and steps link to the sender", linked, { PostgreSQL, SQLite });

t.test("a schedule sends each job in a trace of its own", async (t) => {
  await using app = await open({ temporary: true, replicas: 1 });
  await app.schedule("ticks", "* * * * * *");
  const id = await new Promise<string>((resolve) => inRequest(() => app.work("ticks", (job) => resolve(job.id))));
  const sent = named("send ticks", id).at(-1);
  t.match(sent, { parent: undefined });
  t.match(named("process ticks", id), [{ links: [sent?.spanId] }]);
});

t.test("a send in the application's transaction on PostgreSQL", { skip: NO_POSTGRES }, async (t) => {
  const server = await PostgresServer.start({ max_prepared_transactions: 0 });
  const pool = new Pool(server.options);
  t.teardown(() => pool.end().then(() => server.stop()));
  await using app = await join({ db: postgres(pool) }, { aborts: "throw" });
  const transaction = await pool.connect();
  await transaction.query("begin");
  const ids = [await app.send("own", 1, { transaction }), await app.send("own", 2, { transaction, id: "named" })];
  await transaction.query("commit");
  transaction.release();
  await app.queue("own").drain(() => undefined);
  for (const id of ids) t.match(named("process own", id), [{ links: [named("send own", id)[0]?.spanId] }]);
});

t.test("the first send in a synchronous SQLite transaction", { skip: NO_SQLITE }, async (t) => {
  const file = `${temporaryFolder(t)}/shop.db`;
  await using app = await join({ db: sqlite(() => openSqlite(file)) }, { aborts: "throw" });
  const transaction = openSqlite(file);
  transaction.exec("begin immediate");
  const sending = app.send("sync", 1, { transaction });
  transaction.exec("commit");
  transaction.close();
  await app.queue("sync").drain(() => undefined);
  t.match(named("process sync", await sending), [{ links: [named("send sync")[0]?.spanId] }]);
});

t.test("in a cluster, a job names the transaction that sent it in every state", async (t) => {
  await using app = await open({ temporary: true, replicas: 1 });
  const queue = app.queue("mails");
  const senders = new Map<string, string | undefined>();
  const late = { delayMs: 3_600_000 };
  for (const options of [{}, { id: "a" }, { group: "g" }, { group: "g" }, { priority: 1, delayMs: 1 }, late, late]) {
    const sent = await app.transaction((t) => t.send(queue, null, options));
    if (sent.outcome === "committed") senders.set(sent.value, sent.txn);
  }
  const shown = async () => new Map((await queue.list()).map(({ id, txn }) => [id, txn]));
  t.strictSame(await shown(), senders);
  for (const [id, txn] of senders) t.equal((await queue.get(id))?.txn, txn);
  const [woken = "", cancelled = ""] = [...senders.keys()].slice(-2);
  await runNow(app, "mails", woken);
  await queue.cancel(cancelled);
  t.match(await queue.drain(() => undefined), { done: 6 });
  t.strictSame(await shown(), senders);
});

t.test("a span processor that throws fails no send, step or job", async (t) => {
  await using app = await open({ temporary: true, replicas: 1, aborts: "throw" });
  t.teardown(() => {
    failsAt = undefined;
  });
  const mails = app.queue("mails");
  for (failsAt of ["start", "end"]) {
    const id = await mails.send(null);
    await mails.drain((job) => job.step("count", () => 7));
    const job = await mails.get(id);
    t.match(job, { state: "done", attempt: 1, result: 7 });
    t.equal(job?.traceId !== undefined, failsAt === "end", "only a span that has started is stored");
  }
  t.match(await takeWarning("the OpenTelemetry SDK threw"), contains("the processor broke"));
});
