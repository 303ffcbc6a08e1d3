/** Programs that use a cluster: through `connect`, in their own process, and from the command line. */

import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { onPostgres, outcomeOf, type Program, QUIET, type Scene, SLOW, type Untyped } from "../program.js";

const AYES = "node_modules/ayes/dist/bundled/cli-main.cjs";

/** Of these fields, only the type is compared. They hold generated ids, times, or the wording of a message. */
const VARYING = /^(txn|version|position|cluster|message|detail|next|says|waited|ms|\w+Ms|\w+At)$/;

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

async function withServer(use: (url: string) => Promise<unknown>) {
  const words = "up --data data --replicas 1 --port 0 --json --log-level silent".split(" ");
  const server = spawn(process.execPath, [AYES, ...words], { stdio: ["ignore", "pipe", "inherit"] });
  process.once("exit", () => server.kill()).once("SIGTERM", () => process.exit(1));
  const [line] = await once(createInterface(server.stdout), "line");
  await use(JSON.parse(line).ready);
  server.kill();
  await once(server, "exit");
}

function factsIn(output: string): unknown[] {
  const lines = output.split("\n").filter((line) => line.startsWith("{"));
  return lines.map((line) => JSON.parse(line, (name, value) => (VARYING.test(name) ? typeof value : value)));
}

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
        for (const command of COMMANDS) {
          const words = [AYES, ...command.split(" "), "--json", "--url", url];
          const { status, stdout, stderr } = spawnSync(process.execPath, words, { encoding: "utf8" });
          see(command, [status, factsIn(stdout), factsIn(stderr)]);
        }
      }),
  },
} satisfies Record<string, Program>;
