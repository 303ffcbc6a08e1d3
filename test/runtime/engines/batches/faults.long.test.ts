/** Batches whose outcome is unknown, and batches that meet a lock. */

import { setTimeout as sleep } from "node:timers/promises";
import { createPool } from "mysql2/promise";
import { Pool } from "pg";
import { until } from "../../../../cli/terminal/polling.js";
import { lockAll } from "../../../../runtime/addons/databases/postgres/keys/advisory-locks.js";
import { mysql, postgres, type ReturningStore } from "../../../../runtime/client.js";
import { connect, join } from "../../../fixture.js";
import { BreakpointProxy } from "../../../servers/breakpoint-proxy.js";
import { FaultProxy } from "../../../servers/fault-proxy.js";
import { MariadbServer, NO_MARIADB } from "../../../servers/mariadb-server.js";
import { NO_POSTGRES, PostgresServer } from "../../../servers/postgres-server.js";
import { type Test, t } from "../../../tap.js";
import { outcomesOf, served, times } from "./engines.js";

const add = (key: string) => [{ op: "add", key, delta: 1 } as const];
const valuesOf = async (app: ReturningStore, ...keys: string[]) => (await app.read(keys)).map(({ value }) => value);

async function batchOf(app: ReturningStore, deadlines: [number, number]) {
  const [a, b] = await Promise.all([
    app.transact(add("a"), { deadlineMs: deadlines[0] }),
    app.transact(add("b"), { deadlineMs: deadlines[1] }),
  ]);
  return { a, b };
}

async function behindProxy(t: Test) {
  const { cluster, client: other, serving } = await served(t);
  const proxy = await FaultProxy.to(serving.port);
  t.teardown(() => proxy.close());
  const app = await connect(proxy.url);
  t.teardown(() => app.close());
  return { cluster, other, proxy, app };
}

t.test("a batch has committed, and its response is lost", async (t) => {
  const { other, proxy, app } = await behindProxy(t);
  proxy.mute();
  const { a, b } = await batchOf(app, [3000, 3000]);
  t.same(outcomesOf([a, b]), ["unknown"]);
  t.not(a.txn, b.txn, "each write has a separate id");
  t.same(await other.outcome(a.txn), { outcome: "committed", txn: a.txn }, "another process can look it up");
  const { version } = await other.get("a");
  t.same(await other.transact(add("a"), { id: a.txn }), { outcome: "committed", txn: version });
  await t.rejects(other.transact(add("c"), { id: a.txn }), { code: "invalid", message: /reserved for batched writes/ });
  t.same(await valuesOf(other, "a", "b", "c"), [1, 1, undefined], "a repetition writes nothing");
});

t.test("a batch never arrives, and one of its writes is repeated", async (t) => {
  const { other, proxy, app } = await behindProxy(t);
  proxy.mute("both");
  const { a, b } = await batchOf(app, [1000, 1000]);
  t.same(outcomesOf([a, b]), ["unknown"]);
  t.match(await other.outcome(b.txn), { outcome: "not-found" });
  t.match(await other.transact(add("a"), { id: a.txn }), { outcome: "aborted", why: { code: "abandoned" } });
  t.match(await other.outcome(b.txn), { outcome: "aborted" }, "the other write is not taken for committed");
  const late = await other.transact([...add("a"), ...add("b")], { id: a.txn.slice(0, 26) });
  t.match(late, { outcome: "aborted" }, "the batch cannot commit later");
  t.same(await valuesOf(other, "a", "b"), [undefined, undefined]);
});

for (const directions of ["responses", "both"] as const) {
  t.test(`a write with a longer deadline outlasts its batch, and commits once: ${directions} lost`, async (t) => {
    const { other, proxy, app } = await behindProxy(t);
    proxy.mute(directions);
    const { a, b } = await batchOf(app, [1000, 120_000]);
    t.match([a, b], [{ outcome: "unknown" }, { outcome: "committed" }]);
    t.same(await valuesOf(other, "b"), [1]);
    const { outcome } = await other.outcome(a.txn);
    t.same(await valuesOf(other, "a"), [outcome === "committed" ? 1 : undefined]);
  });
}

t.test("a batch is sent again as a whole after a lost connection", async (t) => {
  const { cluster, proxy, app } = await behindProxy(t);
  const cut = proxy.mute();
  const ending = batchOf(app, [120_000, 120_000]);
  await until("the batch has committed", async () => (await cluster.get("b")).value === 1);
  cut();
  const { a, b } = await ending;
  t.same([outcomesOf([a, b]), a.txn], [["committed"], b.txn]);
  t.same(await valuesOf(cluster, "a", "b"), [1, 1]);
});

for (const moment of ["before", "after"] as const) {
  t.test(`PostgreSQL becomes unreachable ${moment} the commit of a batch`, { skip: NO_POSTGRES }, async (t) => {
    const server = await PostgresServer.start();
    t.teardown(() => server.stop());
    const socket = `${server.options.host}/.s.PGSQL.5432`;
    const proxy = await BreakpointProxy.to(socket);
    const pool = new Pool({ ...server.options, ...proxy.options }).on("error", () => undefined);
    t.teardown(() => pool.end().then(() => proxy.close()));
    await using app = await join({ db: postgres(pool) }, { log: () => undefined });
    await app.put("first", 0);
    const action = () => {
      proxy.target = `${socket}.missing`;
      proxy.cut();
    };
    proxy.sequence = [{ statement: /add\n61\n.*add\n62\n/s, moment, action }];
    const { a, b } = await batchOf(app, [2000, 2000]);
    t.same(outcomesOf([a, b]), ["unknown"]);
    proxy.target = socket;
    const outcome = moment === "after" ? "committed" : "aborted";
    t.match(await app.outcome(a.txn), { outcome });
    for (const _ of [1, 2]) t.match(await app.transact(add("a"), { id: a.txn }), { outcome: "committed" });
    t.match([await app.outcome(a.txn), await app.outcome(b.txn)], [{ outcome: "committed" }, { outcome }]);
    t.same(await valuesOf(app, "a", "b"), [1, moment === "after" ? 1 : undefined]);
  });
}

/** With a deadline of two minutes, a write waits 30 seconds for a lock. */
async function passesLock(t: Test, app: ReturningStore, unlock: () => Promise<unknown>) {
  const startedAt = performance.now();
  const [first, locked] = [app.put("first", 1), app.put("locked", 1)];
  const others = await Promise.all([first, ...times(5, (index) => app.put(`free/${index}`, 1))]);
  t.same(outcomesOf(others), ["committed"]);
  t.ok(performance.now() - startedAt < 25_000, "the other writes have not waited for the lock");
  await unlock();
  t.match(await locked, { outcome: "committed" });
}

t.test("a locked key does not hold up its batch in PostgreSQL", { skip: NO_POSTGRES }, async (t) => {
  const server = await PostgresServer.start();
  const pool = new Pool(server.options);
  t.teardown(() => pool.end().then(() => server.stop()));
  await using app = await join({ db: postgres(pool) });
  await app.put("first", 0);
  const holder = await pool.connect();
  await holder.query(`begin; ${lockAll({ written: ["locked"], read: [], isAlone: false })}`);
  await passesLock(t, app, () => holder.query("rollback").finally(() => holder.release()));
});

t.test("a write that is cancelled at a locked key is not sent again", { skip: NO_POSTGRES }, async (t) => {
  const server = await PostgresServer.start();
  const pool = new Pool(server.options);
  t.teardown(() => pool.end().then(() => server.stop()));
  await using app = await join({ db: postgres(pool) });
  await app.put("first", 0);
  const [holder, controller] = [await pool.connect(), new AbortController()];
  await holder.query(`begin; ${lockAll({ written: ["locked"], read: [], isAlone: false })}`);
  const writing = app.put("locked", 1, { signal: controller.signal, deadlineMs: 6000 });
  await until(
    "the write waits",
    async () => (await pool.query("select from pg_locks where not granted")).rowCount === 1,
  );
  controller.abort();
  const { txn } = await writing;
  await until("its attempt has ended", async () => (await app.outcome(txn)).outcome !== "undecided");
  await holder.query("rollback").finally(() => holder.release());
  await sleep(300);
  t.equal((await app.get("locked")).value, undefined);
});

t.test("a locked key does not hold up its batch in MariaDB", { skip: NO_MARIADB }, async (t) => {
  const server = await MariadbServer.start();
  const pool = createPool(server.options);
  t.teardown(() => pool.end().then(() => server.stop()));
  await using app = await join({ db: mysql(pool) });
  await app.put("locked", 0);
  const holder = await pool.getConnection();
  await holder.query("begin");
  await holder.query("select 1 from ayes_keys where encoded = 'locked' for update");
  await passesLock(t, app, () => holder.query("rollback").finally(() => holder.release()));

  await until("batches are back", async () => {
    const [one, other] = await Promise.all([app.put("one", 1), app.put("other", 1)]);
    return one.txn === other.txn;
  });
  const [patient, hurried] = await Promise.all([app.put("one", 2), app.put("other", 2, { deadlineMs: 2900 })]);
  t.not(
    hurried.txn.slice(0, 26),
    patient.txn,
    "a write that could not outlast InnoDB's wait for a lock joins no batch",
  );
});
