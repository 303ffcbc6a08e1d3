/** Programs that use a cluster: through `connect`, in their own process, and from the command line. */

import { mkdirSync, writeFileSync } from "node:fs";
import { command, withServer } from "../commands.js";
import { onPostgres, outcomeOf, type Program, QUIET, type Scene, SLOW, type Untyped } from "../program.js";

const COMMANDS = [
  "put stock 10",
  "add stock -3",
  "get stock",
  "get missing",
  "scan",
  "del sold",
  "outcome sale",
  "constraint add stock min 0",
  "add stock -100",
  "cp -r site ayes:site/",
  "ls site/",
  "cp -r --delete ayes:site/ copy",
  "rm site/missing.html",
  "jobs cancel mails --all --dry-run",
  "jobs remove mails --group ann",
  "put stock",
];

async function useKeys({ see }: Scene, app: Untyped) {
  const watch = app.watch({ prefix: "stock/" });
  await watch.started;
  await app.put("stock/tea", 5, SLOW);
  for (const _ of [1, 2]) await app.transact([{ op: "add", key: "stock/tea", delta: -1 }], { ...SLOW, id: "sale" });
  see("a failed check", await outcomeOf(app.put("stock/tea", 0, { ...SLOW, checks: [{ key: "gin", is: "exists" }] })));
  see(
    "a range with a surplus field",
    await app.collection("stock").clear({ start: "a", end: "z", label: "all" }, SLOW),
  );
  for await (const { changes } of watch) {
    see("a change", changes);
    if (changes[0].value === undefined) break;
  }
}

async function runSagas({ see }: Scene, app: Untyped) {
  const orders = app.queue("orders");
  for (const id of ["tea", "gin"]) await orders.send({ item: id, at: new Date(0) }, { id });
  const checkout = async (job: Untyped) => {
    const receipt = await job.call("charge", () => 7n, { undo: { queue: "refunds" } });
    await job.sleep("pack", 60_000);
    await job.step("ship", (t: Untyped) => (job.id === "gin" ? t.abort("sold out") : t.put("shipped", job.id)));
    return `${receipt} at ${job.data.at.getTime()}`;
  };
  await orders.drain(checkout, { strict: true, maxAttempts: 2, skipDelays: true });
  for (const id of ["tea", "gin"]) {
    const { state, result } = await orders.get(id);
    see(`the order of ${id}`, [state, result]);
  }
  see("shipped and refunded", [(await app.get("shipped", SLOW)).value, (await app.queue("refunds").counts()).waiting]);
}

async function shop(scene: Scene, app: Untyped) {
  await useKeys(scene, app);
  await runSagas(scene, app);
  await app.close();
}

export const CLUSTER_PROGRAMS = {
  "a watch and a saga through connect": {
    run: (scene) => withServer(async (url) => shop(scene, await scene.ayes.connect(url, QUIET))),
  },
  "a watch and a saga in an embedded cluster": {
    run: async (scene) => shop(scene, await scene.ayes.open({ ...QUIET, data: "data", replicas: 2 })),
  },
  "a watch and a saga in PostgreSQL": {
    needs: ["postgres"],
    run: async (scene) => shop(scene, (await onPostgres(scene, "select 1")).app),
  },

  "a transcript of commands": {
    run: ({ ayes, see }) =>
      withServer(async (url) => {
        mkdirSync("site");
        writeFileSync("site/index.html", "hello");
        const app = await ayes.connect(url, QUIET);
        for (const group of ["ann", "bob"]) await app.send("mails", null, { group });
        await app.put("sold", true, { ...SLOW, id: "sale" });
        await app.close();
        for (const line of COMMANDS) see(line, command(`${line} --url ${url}`));
      }),
  },
} satisfies Record<string, Program>;
