/** Programs whose jobs belong to a transaction across two databases. */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { Pool } from "pg";
import { BreakpointProxy } from "../../servers/breakpoint-proxy.js";
import { outcomeOf, type Program, QUIET, type Scene, SLOW } from "../program.js";

const SCRIPT = `import { join, postgres } from "ayes";
import pg from ${JSON.stringify(import.meta.resolve("pg"))};
const [orders, stock] = JSON.parse(process.argv[1]).map((options) => new pg.Pool(options));
const app = await join({ orders: postgres(orders, { decides: true }), stock: postgres(stock) });
await app.transaction(async (t) => {
  await (await t.join("stock")).query("insert into picks values ('tea')");
  t.send("packing", "tea", { id: "tea" });
}, { deadlineMs: 60_000 });`;

/** Joins both databases, picks an item, and closes at once. */
async function pick({ ayes, postgres, second }: Scene, item: string) {
  const [orders, stock] = [new Pool(postgres), new Pool(second)];
  const app = await ayes.join({ orders: ayes.postgres(orders, { decides: true }), stock: ayes.postgres(stock) }, QUIET);
  await app.transaction(async (t) => {
    await (await t.join("stock")).query("insert into picks values ($1)", [item]);
    t.send("packing", item);
  }, SLOW);
  await app.close();
  await Promise.all([orders.end(), stock.end()]);
}

/** The worker has only the database of the jobs. */
async function startWorker({ ayes, postgres }: Scene) {
  const app = await ayes.join({ orders: ayes.postgres(new Pool(postgres), { decides: true }) }, QUIET);
  const queue = app.queue("packing");
  queue.work(() => undefined);
  return queue;
}

export const JOB_PROGRAMS = {
  "a script is killed between two commits": {
    needs: ["postgres", "second"],
    async run(scene) {
      const stock = new Pool(scene.second);
      await stock.query("create table picks (item text)");
      const proxy = await BreakpointProxy.to(`${scene.second.host}/.s.PGSQL.5432`);
      const addresses = JSON.stringify([scene.postgres, { ...scene.second, ...proxy.options }]);
      const script: ChildProcess = spawn(process.execPath, ["--input-type=module", "-e", SCRIPT, addresses]);
      const killed = once(script, "exit");
      const kill = () => new Promise(() => script.kill("SIGKILL"));
      proxy.sequence = [{ statement: /commit prepared/i, moment: "before", action: kill }];
      scene.see("the script", await killed);
      proxy.cut();
      const queue = await startWorker(scene);
      const isCommitted = async () => (await stock.query("select from picks where item = 'tea'")).rows.length > 0;
      for (let picks = 0; !(await isCommitted()); await sleep(500)) {
        if (++picks > 240) throw new Error("the transaction of the killed script was never committed");
        await pick(scene, "milk");
      }
      await pick(scene, "cake");
      scene.see("its job", await outcomeOf(queue.result("tea", SLOW)));
    },
  },
} satisfies Record<string, Program>;
