/** The connection breaks after a COMMIT has arrived. What the application does next must not repeat the committed work. */

import { Pool } from "pg";
import { postgres } from "../../../../runtime/client.js";
import { join, open } from "../../../fixture.js";
import { withGrowingDeadline } from "../../../limits.js";
import { type Breakpoint, BreakpointProxy } from "../../../servers/breakpoint-proxy.js";
import { NO_POSTGRES, PostgresServer } from "../../../servers/postgres-server.js";
import { type Test, t } from "../../../tap.js";

const OUTAGE: Breakpoint = { statement: /./s, moment: "before", action: ({ cut }) => cut() };

async function database(t: Test) {
  const server = await PostgresServer.start({ max_prepared_transactions: 0 });
  const proxy = await BreakpointProxy.to(server.socketPath);
  const pool = new Pool({ ...server.options, ...proxy.options });
  t.teardown(async () => {
    proxy.close();
    await pool.end();
    await server.stop();
  });
  await pool.query("create table orders (item text)");
  /** Loses the answer to the commit, or the commit itself, and keeps the database unreachable until `write` has ended. */
  function withLostAnswer<T extends { outcome: string }>(
    write: (deadlineMs: number) => Promise<T>,
    moment: Breakpoint["moment"] = "after",
  ): Promise<T> {
    return withGrowingDeadline(2000, async (deadlineMs) => {
      let wasSent = false;
      const action: Breakpoint["action"] = ({ cut }) => {
        wasSent = true;
        proxy.sequence = new Array(10_000).fill(OUTAGE);
        cut();
      };
      proxy.sequence = [{ statement: /ayes_write_|_ayes_decisions|insert into \S*ayes_decisions/, moment, action }];
      const result = await write(deadlineMs).finally(() => proxy.sequence.splice(0));
      return wasSent || result.outcome !== "aborted" ? result : undefined;
    });
  }
  return { pool, withLostAnswer };
}

t.test(
  "with join, a write that is sent again under its generated id is applied once",
  { skip: NO_POSTGRES },
  async (t) => {
    const { pool, withLostAnswer } = await database(t);
    await using app = await join({ db: postgres(pool) });
    await app.put("balance", 0);
    const operations = [{ op: "add", key: "balance", delta: 50 }] as const;
    const { outcome, txn } = await withLostAnswer((deadlineMs) => app.transact(operations, { deadlineMs }));
    t.equal(outcome, "unknown");
    t.equal((await app.get("balance")).value, 50);
    await t.rejects(app.put("balance", 7, { id: txn }), { code: "id-reused" });
    t.match(await app.transact(operations, { id: txn }), { outcome: "committed", txn });
    t.equal((await app.get("balance")).value, 50);
  },
);

t.test("with join, the generated id of an aborted write belongs to its next user", { skip: NO_POSTGRES }, async (t) => {
  const { pool, withLostAnswer } = await database(t);
  await using app = await join({ db: postgres(pool) });
  await app.put("balance", 0);
  const { outcome, txn: id } = await withLostAnswer((deadlineMs) => app.put("balance", 1, { deadlineMs }), "before");
  t.equal(outcome, "unknown");
  for (const _ of [1, 2]) t.match(await app.put("balance", 2, { id }), { outcome: "committed" });
  await t.rejects(app.put("balance", 1, { id }), { code: "id-reused" });
  t.equal((await app.get("balance")).value, 2);
});

t.test(
  "with join, a commit whose change was deleted is neither denied nor repeated",
  { skip: NO_POSTGRES },
  async (t) => {
    const { pool, withLostAnswer } = await database(t);
    await using app = await join({ db: postgres(pool) });
    await app.put("balance", 0);
    const operations = [{ op: "add", key: "balance", delta: 50 }] as const;
    const { outcome, txn } = await withLostAnswer((deadlineMs) => app.transact(operations, { deadlineMs }));
    t.equal(outcome, "unknown");
    await app.put("later", 1);

    // Two days pass, in which the change and the decision are deleted.
    const [now, passedMs] = [Date.now, 2 * 86_400_000];
    await pool.query(`update ayes_changes set made = made - ${passedMs - 60_000};
    delete from ayes_changes where number < (select max(number) from ayes_changes);
    delete from ayes_decisions where txn = '${txn}'`);
    Date.now = () => now() + passedMs;
    t.teardown(() => void Object.assign(Date, { now }));
    t.same(await app.outcome(txn), { outcome: "expired", txn });
    t.match(await app.transact(operations, { id: txn }), { outcome: "unknown", why: { code: "expired" } });
    t.equal((await app.get("balance")).value, 50);
  },
);

t.test("a cluster does not deny a transaction that wrote only to its database", { skip: NO_POSTGRES }, async (t) => {
  const { pool, withLostAnswer } = await database(t);
  await using app = await open({ temporary: true, replicas: 1, stores: { db: postgres(pool) } });
  const insert = (deadlineMs: number) =>
    app.transaction(async (t) => void (await (await t.join("db")).query("insert into orders values ('tea')")), {
      deadlineMs,
    });
  const { outcome, txn = "" } = await withLostAnswer(insert);
  t.equal(outcome, "unknown");
  t.same((await pool.query("select item from orders")).rows, [{ item: "tea" }]);
  t.same(await app.outcome(txn), { outcome: "expired", txn });
  t.same(await app.outcome("never-used"), { outcome: "not-found", txn: "never-used" });
});
