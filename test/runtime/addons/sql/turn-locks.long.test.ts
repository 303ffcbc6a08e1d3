/** Instances that want one key queue in the database. The server's own view of its locks is the judge. */

import { setTimeout as sleep } from "node:timers/promises";
import { Hash } from "../../../../actors/data/hash.js";
import { until } from "../../../../cli/terminal/polling.js";
import { deferred } from "../../../../runtime/async/deferred.js";
import type { FunctionOptions } from "../../../../runtime/client.js";
import { meanwhile } from "../../../fixture.js";
import { gateSample } from "../../../sample.js";
import { type Database, type Kind, SKIP, sampledKinds, startSqlServer } from "../../../servers/sql-servers.js";
import { type Test, t } from "../../../tap.js";
import { type App, appOn, numbers } from "../jobs/tables/scene.js";

async function isLocked({ query, url }: Database, kind: Kind) {
  const name = `ayes-turn-${new Hash().text(`\`${new URL(url).pathname.slice(1)}\`.next`).digest()}`;
  const held =
    kind === "PostgreSQL"
      ? "select 1 from pg_locks where locktype = 'advisory' and classid = x'61797475'::int and granted"
      : `select 1 from dual where is_used_lock('${name}') is not null`;
  return (await query(held)).length > 0;
}

/** A function that loses the key in its first run, and calls `inTurn` in its later runs. */
function loseOnce(app: App, inTurn: () => unknown, options?: FunctionOptions) {
  let runs = 0;
  return app.transaction(async (t) => {
    const { value = 0 } = await t.get<number>("next");
    await (++runs === 1 ? meanwhile(() => app.put("next", value + 1)) : inTurn());
    t.put("next", value + 1);
  }, options);
}

/** After a stall of the machine, an instance correctly goes on without locks. So a new instance gets another try. */
async function whileLocked(t: Test, database: Database, kind: Kind, work: () => unknown, options?: FunctionOptions) {
  let [wasLocked, answer] = [false, ""];
  for (let tries = 0; tries < 5 && !wasLocked; tries += 1) {
    const inTurn = async () => {
      wasLocked ||= await isLocked(database, kind);
      if (wasLocked) await work();
    };
    answer = await loseOnce(await appOn(t, database), inTurn, options).then(
      () => "committed",
      (error) => error.code ?? error.message,
    );
  }
  t.ok(wasLocked, "the function has run under the lock");
  await until("the lock is free", async () => !(await isLocked(database, kind)));
  return answer;
}

const CASES: Record<string, (t: Test, database: Database, kind: Kind) => Promise<void>> = {
  async "a function without a rival takes no lock"(t, database, kind) {
    await (await appOn(t, database)).update("next", async () => {
      t.notOk(await isLocked(database, kind));
      return 1;
    });
  },

  async "a function with a short deadline takes no lock"(t, database, kind) {
    const app = await appOn(t, database);
    let wasLocked: boolean | undefined;
    const inTurn = async () => (wasLocked ||= await isLocked(database, kind));
    await until("the function is retried in time", async () => {
      await loseOnce(app, inTurn, { deadlineMs: 1500 }).catch(() => undefined);
      return wasLocked !== undefined;
    });
    t.equal(wasLocked, false);
  },

  async "the lock ends with a commit, an error and a cancellation"(t, database, kind) {
    t.equal(await whileLocked(t, database, kind, () => undefined), "committed");
    t.equal(await whileLocked(t, database, kind, () => Promise.reject(new Error("sold out"))), "sold out");
    const cancelling = new AbortController();
    const hang = () => new Promise(() => cancelling.abort());
    t.equal(await whileLocked(t, database, kind, hang, { signal: cancelling.signal }), "cancelled");
  },

  async "a slow function loses its lock, and never holds up other writers"(t, database, kind) {
    const other = await appOn(t, database);
    const entered = deferred();
    const overtaking = entered.promise.then(async () => {
      await other.put("next", 100);
      await loseOnce(other, () => undefined);
      await until("the lock is free", async () => !(await isLocked(database, kind)));
    });
    t.equal(await whileLocked(t, database, kind, () => Promise.all([entered.resolve(), overtaking])), "committed");
    t.equal((await other.get("next")).value, 103);
  },

  async "a waiter does not wait in the database"(t, database, kind) {
    const other = await appOn(t, database);
    await other.get("next");
    const waiters =
      kind === "PostgreSQL"
        ? "select 1 from pg_locks where locktype = 'advisory' and classid = x'61797475'::int and not granted"
        : "select 1 from information_schema.processlist where state = 'User lock'";
    const found: unknown[] = [];
    const entered = deferred();
    const rival = entered.promise.then(() => loseOnce(other, () => undefined));
    const watch = async () => {
      entered.resolve();
      for (const _ of numbers(15)) found.push(...(await sleep(20).then(() => database.query(waiters))));
    };
    t.equal(await whileLocked(t, database, kind, watch), "committed");
    await rival;
    t.same(found, []);
  },

  async "PostgreSQL grants no third turn"(t, database, kind) {
    if (kind !== "PostgreSQL") return;
    const app = await appOn(t, database);
    await app.get("next");
    const slots = "select pg_advisory_xact_lock(x'61797475'::int, slot) from generate_series(-2, -1) slot";
    await database.query(`begin; ${slots}; prepare transaction 'two holders'`);
    const turns = "select from pg_locks where classid = x'61797475'::int and pid is not null";
    let found: unknown;
    await loseOnce(app, async () => (found = await database.query(turns)));
    await database.query("rollback prepared 'two holders'");
    t.same(found, [], "the function has run without a lock");
  },

  async "instances with any pool and isolation draw each number once"(t, database, kind) {
    const drawn: number[] = [];
    const isolations = [undefined, "read committed", "repeatable read", "serializable"] as const;
    const instances = [1, 2, 10, 10].map(async (size) => {
      const app = await appOn(t, database, kind === "PostgreSQL" ? { max: size } : { connectionLimit: size });
      await app.get("next");
      const draw = (isolation: (typeof isolations)[number]) =>
        app.transaction(async (t) => {
          if (isolation) await t.join("db", { isolation });
          const { value = 0 } = await t.get<number>("next");
          t.put("next", value + 1);
          return value;
        });
      for (const _ of numbers(5)) drawn.push(...(await Promise.all(isolations.map(draw))));
    });
    await Promise.all(instances);
    t.strictSame(
      drawn.toSorted((one, other) => one - other),
      numbers(80),
    );
    await until("the lock is free", async () => !(await isLocked(database, kind)));
  },
};

for (const kind of sampledKinds("MariaDB")) {
  t.test(kind, { skip: SKIP[kind] }, async (t) => {
    const server = await startSqlServer(t, kind);
    for (const [name, run] of gateSample(Object.entries(CASES), { first: kind === "PostgreSQL" ? 0 : 1 }))
      await t.test(name, async (t) => run(t, await server.database(), kind));
  });
}
