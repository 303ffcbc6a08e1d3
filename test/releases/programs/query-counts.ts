/** Counts the queries of common workloads. Background work disturbs some rounds, so the lower quartile of all rounds counts. */

import { Client, Pool, type PoolConfig } from "pg";
import { type Program, QUIET, type Scene, SLOW, type Untyped } from "../program.js";

const ROUNDS = 30;
let queries = 0;

class CountingClient extends Client {
  override query(...given: Untyped[]): Untyped {
    // Notifications are throttled, so their number depends on speed.
    if (!String(given[0].text ?? given[0]).startsWith("select 1 as one where pg_notify(")) queries += 1;
    return Reflect.apply(super.query, this, given);
  }
}

function start({ ayes }: Scene, databases: Record<string, PoolConfig>): Promise<Untyped> {
  const stores = Object.entries(databases).map(([name, options]) => [
    name,
    ayes.postgres(new Pool({ ...options, Client: CountingClient }), { schema: "ayes" }),
  ]);
  return ayes.join(Object.fromEntries(stores), QUIET);
}

/** Calls `work` with a function that marks the end of each round. */
async function perRound(work: (mark: () => void) => Promise<unknown>): Promise<number> {
  const counts: number[] = [];
  await work(() => {
    counts.push(queries);
    queries = 0;
  });
  return Number(counts.sort((one, other) => one - other)[ROUNDS >> 2]);
}

/** The jobs of a group run one after the other, so no batch hides the cost of a job. */
async function perGroupedJob(app: Untyped): Promise<number> {
  const mails = app.queue("mails");
  await mails.sendMany(Array.from({ length: ROUNDS }, (_, data) => ({ data, group: "ann" })));
  return perRound((mark) => mails.drain(mark, { concurrency: 1 }));
}

const CALLS: Record<string, (app: Untyped) => Promise<unknown>> = {
  put: (app) => app.put("stock", 1, SLOW),
  get: (app) => app.get("stock", SLOW),
  scan: (app) => app.scan({ prefix: "st" }, SLOW),
  update: (app) => app.update("stock", (stock: number) => stock + 1, SLOW),
  send: (app) => app.send("reports", 1),
  "a row with a job": (app) =>
    app.transaction(async (t: Untyped) => {
      await (await t.join("shop")).query("insert into orders values (1)");
      t.send("reports", 1);
    }, SLOW),
};

export const QUERY_PROGRAMS = {
  "the queries of common calls": {
    needs: ["postgres"],
    async run(scene) {
      await new Pool(scene.postgres).query("create table orders (id int)");
      const app = await start(scene, { shop: scene.postgres });
      for (const [name, call] of Object.entries(CALLS)) {
        const repeat = async (mark: () => void) => {
          for (let round = 0; round < ROUNDS; round += 1) await call(app).then(mark);
        };
        scene.see(name, await perRound(repeat));
      }
      scene.see("a job of a group", await perGroupedJob(app));
    },
  },

  "the queries that an unused database adds to a job": {
    needs: ["postgres", "second"],
    async run(scene) {
      const alone = await start(scene, { shop: scene.postgres });
      const one = await perGroupedJob(alone).finally(() => alone.close());
      const two = await perGroupedJob(await start(scene, { shop: scene.postgres, stock: scene.second }));
      scene.see("added queries", two - one <= 1 ? "at most one" : two - one);
    },
  },
} satisfies Record<string, Program>;
