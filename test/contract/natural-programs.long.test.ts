/**
 * Seeded programs that pass no options, in every engine and under faults. Whatever has resolved is stored, whatever was aborted is not,
 * and a call with an unknown outcome is stored whole or not at all.
 */

import { join as joinPath } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { createPool } from "mysql2/promise";
import { Pool } from "pg";
import { Random } from "../../cli/prove/simulation/random.js";
import { poll } from "../../cli/terminal/polling.js";
import { AyesError, mysql, postgres, type Store, sqlite } from "../../runtime/client.js";
import { withDefaults } from "../fixture.js";
import { gateRounds, gateSample, rounds, seed } from "../sample.js";
import { FaultProxy } from "../servers/fault-proxy.js";
import { NO_SQLITE, openSqlite } from "../servers/sqlite-file.js";
import { temporaryFolder } from "../storage/folder.js";
import { type Test, t } from "../tap.js";
import { ENGINES } from "./bad-days/engines.js";

// Outages are reported, as they should be.
process.removeAllListeners("warning");

const CALLS = gateRounds(160, rounds(240, 900));
const CALLERS = 6;

type Scene = { app: Store; fault(random: Random): Promise<void> };
/** `run` leaves the mark `id`. A program that `counts` also adds one to the key `total`. */
type Program = { run(app: Store, id: string): Promise<unknown>; isStored?: IsStored; counts?: true; fails?: true };
type IsStored = (app: Store, id: string) => Promise<boolean>;

const hasKey: IsStored = async (app, id) => (await app.get(`marks/${id}`)).value !== undefined;

const PROGRAMS: Record<string, Program> = {
  put: { run: (app, id) => app.put(`marks/${id}`, true) },
  collection: { run: (app, id) => app.collection("marks").put(id, true) },
  del: {
    run: (app, id) => app.del(`old/${id}`),
    isStored: async (app, id) => (await app.get(`old/${id}`)).value === undefined,
  },
  file: {
    run: (app, id) => app.files.write(id, id),
    isStored: async (app, id) => (await app.files.list({ prefix: id })).files.length === 1,
  },
  job: {
    run: (app, id) => app.send("mails", id),
    isStored: async (app, id) => (await app.queue("mails").list()).some(({ data }) => data === id),
  },
  update: {
    run: (app, id) => app.update<string[]>("list", (list = []) => [...list, id]),
    isStored: async (app, id) => (await app.get<string[]>("list")).value?.includes(id) === true,
  },
  transact: {
    counts: true,
    run: (app, id) =>
      app.transact([
        { op: "put", key: `marks/${id}`, value: true },
        { op: "add", key: "total", delta: 1 },
      ]),
  },
  "a read next to t": {
    counts: true,
    run: (app, id) =>
      app.transaction(async (t) => {
        const { value = 0 } = await app.get<number>("total");
        t.put("total", value + 1);
        t.put(`marks/${id}`, true);
      }),
  },
  "a write next to t": { fails: true, run: (app, id) => app.transaction(() => app.put(`marks/${id}`, true)) },
  "an abort": {
    fails: true,
    run: (app, id) =>
      app.transaction((t) => {
        t.put(`marks/${id}`, true);
        t.abort("sold out");
      }),
  },
  "a failed check": {
    fails: true,
    run: (app, id) => app.put(`marks/${id}`, true, { checks: [{ key: "never", is: "exists" }] }),
  },
};

async function compareWithModel(t: Test, { app, fault }: Scene): Promise<void> {
  const random = new Random(seed, t.name);
  const calls = Array.from({ length: CALLS }, (_, number) => {
    const [name, program] = random.pick(Object.entries(PROGRAMS));
    return { name, program, id: `<${number}>`, hasFault: random.chance(0.04), outcome: "unknown" };
  });
  for (const { name, id } of calls) if (name === "del") await app.put(`old/${id}`, true);
  await app.send("first", null);
  let faults = Promise.resolve();
  const waiting = calls.values();
  const caller = async (): Promise<void> => {
    for (const call of waiting) {
      if (call.hasFault) faults = faults.then(() => fault(random));
      call.outcome = await call.program.run(app, call.id).then(() => "committed", outcomeOf);
    }
  };
  await Promise.all(Array.from({ length: CALLERS }, caller));
  await faults;
  await poll(
    () => app.update<number>("total", (total) => total ?? 0).then(() => true, outcomeOf),
    (ended) => ended === true,
  );

  const wrong: string[] = [];
  let total = 0;
  for (const { name, program, id, outcome } of calls) {
    const isStored = await (program.isStored ?? hasKey)(app, id);
    const isPossible = outcome === "unknown" || isStored === (outcome === "committed");
    if (!isPossible || (program.fails && isStored)) wrong.push(`${name} ${id}: ${outcome}, stored: ${isStored}`);
    if (isStored && program.counts) total += 1;
  }
  t.same(wrong, []);
  t.match(await app.get("total"), { value: total }, "no addition is lost or doubled");
  const { value: list = [] } = await app.get<string[]>("list");
  t.equal(new Set(list).size, list.length, "no update is doubled");
  t.ok(calls.filter(({ outcome }) => outcome === "committed").length > CALLS / 10, "the faults leave room for commits");
}

function outcomeOf(error: unknown): string {
  if (!(error instanceof AyesError)) throw error;
  return error.definite ? "aborted" : "unknown";
}

function openAt(t: Test, url: string): Promise<Store> {
  if (!/^(postgres|mysql):/.test(url)) return withDefaults.connect(url);
  const pool = url.startsWith("mysql") ? createPool(url) : new Pool({ connectionString: url }).on("error", () => {});
  t.teardown(() => pool.end());
  return withDefaults.join({ db: pool instanceof Pool ? postgres(pool) : mysql(pool) });
}

for (const [name, { skip, start }] of gateSample(Object.entries(ENGINES))) {
  t.test(`${name}, with lost responses and connections`, { skip }, async (t) => {
    const engine = await start(t);
    const proxy = await FaultProxy.to(engine.target);
    t.teardown(() => engine.stop().finally(() => proxy.close()));
    await using app = await openAt(t, engine.urlAt(proxy.options.port));
    const fault = async (random: Random): Promise<void> => {
      const cut = proxy.mute(random.pick(["responses", "both"] as const));
      await sleep(random.whole(0, 60)).then(cut);
      await sleep(50);
    };
    await compareWithModel(t, { app, fault });
  });
}

t.test("an embedded cluster, with crashes", async (t) => {
  await using app = await withDefaults.open({ temporary: true, replicas: 2, chaos: true });
  const fault = async (random: Random): Promise<void> => {
    const node = random.pick(["c1", "n1", "n2"]);
    await app.crash(node, { restart: false });
    await app.restart(node);
    await sleep(200);
  };
  await compareWithModel(t, { app, fault });
});

t.test("SQLite, with another writer that holds the lock", { skip: NO_SQLITE }, async (t) => {
  const file = joinPath(temporaryFolder(t), "shop.db");
  await using app = await withDefaults.join({ db: sqlite(() => openSqlite(file)) });
  await using other = await withDefaults.join({ db: sqlite(() => openSqlite(file)) });
  const fault = (random: Random): Promise<void> =>
    other.transaction(async (t) => {
      await t.join("db");
      await sleep(random.whole(0, 100));
    });
  await compareWithModel(t, { app, fault });
});
