/** Programs with an unhandled rejection, in processes that treat it in different ways. */

import { spawnSync } from "node:child_process";
import { existsSync, readdirSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { load, onPostgres, onSqlite, PROJECTS, type Program, type Scene, SLOW, type Untyped } from "../program.js";

const MODULES = fileURLToPath(new URL("node_modules/", PROJECTS));
const ignore = () => undefined;

/** Without install scripts, the executable stays in the package for this platform. */
function executable(scope: string, path: string): string {
  const names = existsSync(MODULES + scope) ? readdirSync(MODULES + scope) : [];
  return names.map((name) => `${MODULES}${scope}/${name}/${path}`).find(existsSync) ?? path;
}

/** Reserves two items without awaiting the callbacks, of which the second throws after its query. */
async function reserve(scene: Scene, around = (begin: () => Promise<unknown>) => begin()) {
  const { app } = await onPostgres(scene, "create table reserved (item text)");
  scene.see("the program", "has begun");
  const reserving = () =>
    app.transaction(async (t) => {
      const db = await t.join("db");
      const reserveOne = async (item: string) => {
        await db.query("select 1");
        if (item === "milk") throw new Error("milk is sold out");
        await db.query("insert into reserved values ($1)", [item]);
      };
      for (const item of ["tea", "milk"]) void reserveOne(item);
    }, SLOW);
  await around(reserving).catch(ignore);
}

function reserving(setUp: () => unknown, more: Partial<Program> = {}): Program {
  const run = async (scene: Scene) => {
    setUp();
    const listeners = () => [process.listenerCount("unhandledRejection"), Object.hasOwn(process, "emit")];
    const before = String(listeners());
    await reserve(scene);
    if (!more.mayCrash) scene.see("the process is as before", String(listeners()) === before);
  };
  return { needs: ["postgres"], rows: "select item from reserved", run, ...more };
}

export const BUN = [executable("@oven", "bin/bun"), "--no-install"];
const DENO = [executable("@deno", "deno"), "run", "--allow-all", "--no-lock", "--cached-only"];

const VITEST_FILE = `import { open } from "ayes";
test("reads a price", async () => {
  await using app = await open({ temporary: true, replicas: 1 });
  let breakCache;
  new Promise((resolve) => (breakCache = resolve)).then(() => Promise.reject(new Error("no cache")));
  await app.transaction((t) => void t.get("price").then(breakCache, breakCache), { deadlineMs: 60_000 });
}, 120_000);`;

export const REJECTION_PROGRAMS = {
  "a rejection ends the process": reserving(ignore, { mayCrash: true }),
  "a listener throws the rejection again": reserving(() =>
    process.on("uncaughtException", ignore).on("unhandledRejection", (reason) => {
      throw reason;
    }),
  ),
  "Node only warns about a rejection": reserving(ignore, {
    command: [process.execPath, "--unhandled-rejections=warn"],
  }),
  "a domain receives the rejection": {
    ...reserving(ignore),
    run: (scene) => reserve(scene, (begin) => load("node:domain").create().on("error", ignore).run(begin)),
  },
  "Bun has no listener for a rejection": reserving(ignore, { command: BUN, mayCrash: true }),
  "Bun has a listener for a rejection": reserving(() => process.on("unhandledRejection", ignore), { command: BUN }),
  "Deno has a listener for the web's event": reserving(
    () => (globalThis as Untyped).addEventListener("unhandledrejection", (event: Event) => event.preventDefault()),
    { command: DENO },
  ),

  "a callback on SQLite throws after another one has written": {
    async run(scene) {
      const { own } = await onSqlite(scene, "create table reserved (item text)");
      const source = `import { join, sqlite } from "ayes";
        import Database from ${JSON.stringify(import.meta.resolve("libsql"))};
        const app = await join({ db: sqlite(() => new Database("shop.db")) });
        const validate = async (item) => { for (let step = 0; step < 5; step += 1) await null; if (item === "milk") throw new Error("sold out"); };
        await app.transaction(async (t) => {
          const insert = (await t.join("db")).prepare("insert into reserved values (?)");
          for (const item of ["tea", "milk"]) validate(item).then(() => insert.run(item));
        }, { deadlineMs: 60_000 });`;
      const { status, stderr } = spawnSync(process.execPath, ["--input-type=module", "-e", source]);
      scene.see("the process", [status, stderr.includes("Error: sold out")]);
      scene.see("rows", own.prepare("select item from reserved").all());
    },
  },

  "Vitest reports an unrelated rejection": {
    async run({ see }) {
      const config = "{ test: { globals: true, server: { deps: { external: [/bundled/] } } } }";
      writeFileSync("vitest.config.cjs", `module.exports = ${config};`);
      writeFileSync("price.test.ts", VITEST_FILE);
      const { status, stdout, stderr } = spawnSync(process.execPath, [`${MODULES}vitest/vitest.mjs`, "run"]);
      see("Vitest", { status, hasPassedTest: stdout.includes("1 passed"), reports: stderr.includes("no cache") });
    },
  },
} satisfies Record<string, Program>;
