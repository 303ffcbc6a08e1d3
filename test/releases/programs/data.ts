/** An application that keeps a log under a constraint, prunes it, follows its changes, and moves it to other clusters. */

import { writeFileSync } from "node:fs";
import { rounds, takesAll } from "../../sample.js";
import { command, runAyes, withServer } from "../commands.js";
import { outcomeOf, type Program, QUIET, type Scene, SLOW, type Untyped } from "../program.js";

const KEYS = rounds(2000, 100_000);
const FIRST = 1_000_000;
const PRICED = { shape: { type: "object", properties: { price: { type: "number", multipleOf: 0.01 } } } };

async function fill(app: Untyped): Promise<void> {
  for (let start = 0; start < KEYS; start += 1000) {
    const ids = Array.from({ length: 1000 }, (_, index) => FIRST + start + index);
    await app.transact(
      ids.map((id) => ({ op: "put", key: `log/${id}`, value: { price: 19.99, city: "Zürich" } })),
      SLOW,
    );
  }
}

async function prune({ see }: Scene, app: Untyped, from: number): Promise<void> {
  const queries = [
    { end: from + 10 },
    { start: from + 20, end: from + 30, label: "old" },
    { end: from + 100, limit: 5 },
    { end: from + 100, limit: 5, reverse: true },
    { after: FIRST + KEYS - 3 },
    { end: 2 },
  ];
  for (const query of queries) {
    const cleared = await app
      .collection("log")
      .clear(query, SLOW)
      .catch((error: Untyped) => error.code);
    see(`clear ${JSON.stringify(query)}`, cleared);
  }
}

async function write({ see }: Scene, app: Untyped): Promise<void> {
  see("the constraint is declared", await outcomeOf(app.constrain("log/", PRICED, SLOW)));
  see("a stricter constraint", await outcomeOf(app.constrain("log/", { type: "string" }, SLOW)));
  for (const price of [0.07, 0.1 + 0.2, 0.001])
    see(`the price ${price}`, await outcomeOf(app.put(`log/${FIRST + 500}`, { price }, SLOW)));
  const options = { existed: true, deadlineMs: undefined, checks: undefined, id: undefined, trace: undefined };
  see("a deletion with undefined options", await outcomeOf(app.del("missing", options)));
  // The write through `app` makes the first attempt conflict, and the second attempt finds the key.
  const seed = async (t: Untyped): Promise<void> => {
    if ((await t.get("seeded")).value === undefined) await app.put("seeded", true, SLOW);
    t.put("started", true);
  };
  see("a function that writes through app once", await outcomeOf(app.transaction(seed, SLOW)));
  see("the keys", await app.count("log/", SLOW));
}

/** A page has never had to be full, so the end is an empty page. */
async function follow({ see }: Scene, app: Untyped): Promise<void> {
  const start = (await app.changes()).position;
  for (let index = 0; index < 12; index += 1) await app.put(`scans/${index}`, "x".repeat(300_000), SLOW);
  for (const reader of ["the first reader", "the second reader"]) {
    const pages: string[][] = [];
    for (let since = start; pages.flat().length < 12; ) {
      const { events, position } = await app.changes({ since, prefix: "scans/", ...SLOW });
      pages.push(events.map(({ changes }: Untyped) => changes[0].key));
      since = position;
    }
    see(reader, [pages.length > 1, pages.flat()]);
  }
}

export const DATA_PROGRAMS = {
  "an application with little free heap stores long texts": {
    command: [process.execPath, "--max-old-space-size=128"],
    isCostly: true,
    async run({ ayes, see }) {
      const app = await ayes.open({ ...QUIET, data: "data", replicas: 1 });
      const own = Array.from({ length: 76 }, (_, index) => new Array(131_072).fill(index / 3 + 0.1));
      // One character outside of Latin-1 doubles the size of a string in the heap.
      const page = "€".padEnd(250_000, "price list ");
      for (const reads of ["another key", "each text"]) {
        for (let index = 0; index < 90; index += 1) {
          await app.put(["pages", index], page, SLOW);
          await app.get(reads === "each text" ? ["pages", index] : "menu", SLOW);
        }
        see(`it reads ${reads}`, [own.length, await app.count(["pages"], SLOW)]);
      }
      await app.close();
    },
  },

  "a burst of writes is larger than a node's backlog": {
    async run({ ayes, see }) {
      const app = await ayes.open({ ...QUIET, temporary: true, replicas: 1 });
      const page = "x".repeat(1_000_000);
      const writes = Array.from({ length: 3000 }, (_, index) => app.put(`page/${index}`, index < 50 ? page : "", SLOW));
      see("the outcomes", [...new Set(await Promise.all(writes.map(outcomeOf)))]);
      see("the keys", await app.count("page/", SLOW));
      await app.close();
    },
  },

  "a log is pruned, restarted, exported and restored": {
    isCostly: true,
    async run(scene) {
      const { ayes, see } = scene;
      const use = async (data: string, work: (app: Untyped) => Promise<unknown>): Promise<void> => {
        const app = await ayes.open({ ...QUIET, data, replicas: 1 });
        await work(app).finally(() => app.close());
      };
      await use("data", async (app) => {
        await fill(app);
        await write(scene, app);
        await prune(scene, app, FIRST);
        await follow(scene, app);
      });
      const { status, stdout } = runAyes("export data");
      const lines = stdout.split("\n");
      see("the export", [status, JSON.parse(lines[0] ?? "").export.format, lines.length]);
      // Python writes JSON in ASCII by default.
      writeFileSync("ascii.jsonl", stdout.replaceAll("ü", "\\u00fc").replaceAll("é", "\\u00e9"));
      await withServer(async (url) => see("the import", command(`import ascii.jsonl --url ${url}`)), "--data imported");
      if (takesAll)
        for (const line of ["backup data monday", "restore monday restored"]) see(line, runAyes(line).status);
      for (const data of takesAll ? ["data", "imported", "restored"] : ["imported"]) {
        await use(data, async (app) => {
          see(data, (await app.get(`log/${FIRST + 700}`, SLOW)).value);
          await write(scene, app);
          await prune(scene, app, FIRST + 200);
        });
      }
    },
  },
} satisfies Record<string, Program>;
