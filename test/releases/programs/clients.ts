/** Programs with particular clients, poolers and compilers. */

import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { Pool } from "pg";
import { load, onPostgres, outcomeOf, type Program, QUIET, type Scene, SLOW, type Untyped } from "../program.js";

const TSC = fileURLToPath(new URL("../../../../node_modules/.bin/tsc", import.meta.url));
/** The sessions that wait for a turn at a key. A commit can wait for other advisory locks, but only for a moment. */
const WAITERS = "select 1 from pg_locks where locktype = 'advisory' and classid = x'61797475'::int and not granted";

function compile({ see }: Scene, source: string, modules: readonly string[]) {
  writeFileSync("index.ts", source);
  for (const module of modules) {
    const { stdout, status } = spawnSync(TSC, ["--module", module, "--noEmit", "--skipLibCheck", "index.ts"]);
    see(module, [status, String(stdout).match(/TS\d+/g)]);
  }
}

export const CLIENT_PROGRAMS = {
  "instances behind a pooler want one key": {
    needs: ["postgres"],
    async run(scene) {
      const direct = new Pool(scene.postgres);
      const apps = [];
      for (let count = 0; count < 6; count += 1) {
        apps.push((await onPostgres(scene, "select 1", scene.pooled)).app);
        await apps[count]?.get("next", SLOW);
      }
      let [isDone, hasWaiters] = [false, false];
      const drawing = apps.map(async (app) => {
        for (let count = 0; count < 4; count += 1) {
          await app.transaction(
            async (t) => t.put("next", await sleep(20, ((await t.get<number>("next")).value ?? 0) + 1)),
            { ...SLOW, maxAttempts: 10_000 },
          );
        }
      });
      void Promise.all(drawing).then(() => (isDone = true));
      for (; !isDone; await sleep(10)) hasWaiters ||= (await direct.query(WAITERS)).rows.length > 0;
      scene.see("a waiter has occupied a server connection", hasWaiters);
      scene.see("the last number", (await apps[0]?.get("next", SLOW))?.value);
    },
  },

  "a CommonJS project exports the package": {
    run: async (scene) => compile(scene, 'export * from "ayes";', ["nodenext", "commonjs"]),
  },

  "a CommonJS project imports values and types": {
    async run(scene) {
      const source = `import ayes = require("ayes");
        import * as all from "ayes";
        import { AyesError, type Cluster } from "ayes";
        export const apps: Promise<Cluster>[] = [ayes.open({ temporary: true }), all.open({ temporary: true })];
        export const isOurs = (error: unknown): error is ayes.AyesError => error instanceof AyesError;
        // @ts-expect-error: the types are not lost
        all.open(7, 8, 9);`;
      compile(scene, source, ["nodenext", "node16", "commonjs"]);
    },
  },

  "Drizzle's own driver writes rows and sends a job": {
    needs: ["postgres"],
    rows: "select id from orders order by id",
    async run({ ayes, postgres, see }) {
      await new Pool(postgres).query("create table orders (id int)");
      const { pgTable, integer } = load("drizzle-orm-1/pg-core");
      const orders = pgTable("orders", { id: integer() });
      const connection = { ...postgres, host: "localhost", path: `${postgres.host}/.s.PGSQL.5432` };
      const db = ayes.postgres(load("drizzle-orm-1/postgres").drizzle({ connection }), { schema: "ayes" });
      const app = await ayes.join({ db }, QUIET);
      const ordering = app.transaction(async (t) => {
        const tx: Untyped = await t.join("db");
        await tx.insert(orders).values({ id: 1 });
        await tx.bulkInsert(orders, [{ id: 2 }, { id: 3 }]);
        await tx.transaction((inner: Untyped) => inner.insert(orders).values({ id: 4 }));
        t.send("mails", 1);
      }, SLOW);
      see("the order", [await outcomeOf(ordering), (await app.queue("mails").counts()).waiting]);
    },
  },

  "a function reads streams": {
    needs: ["postgres"],
    rows: "select sum from exports order by sum",
    async run(scene) {
      const { app } = await onPostgres(scene, "create table exports (sum int)");
      const exportUpTo = (last: number, fails: boolean) =>
        app.transaction(async (t) => {
          const db: Untyped = await t.join("db");
          let sum = 0;
          for await (const { id } of db.query(new (load("pg-query-stream"))("select generate_series(1, 500) as id"))) {
            if (id > last) break;
            // The reader is slower than the time that a stream gets after its transaction.
            sum += id === 200 ? await sleep(400, id) : id;
          }
          if (fails) throw new Error("too many rows");
          await db.query("insert into exports values ($1)", [sum]);
        }, SLOW);
      scene.see("to the end", await outcomeOf(exportUpTo(500, false)));
      scene.see("with a break", await outcomeOf(exportUpTo(10, false)));
      scene.see("with an error", await outcomeOf(exportUpTo(20, true)));
    },
  },
} satisfies Record<string, Program>;
