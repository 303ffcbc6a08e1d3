/** Jest can require the package without any option, and Node and bundlers load one copy for `import` and `require`. */

import { execFile, spawnSync } from "node:child_process";
import { cpSync, readdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { build } from "esbuild";
import { startAyes } from "../cli/ayes.js";
import { ROOT } from "../documents/pages.js";
import { NO_LIBRARIES } from "../oldest/libraries.js";
import { gateSample } from "../sample.js";
import { SKIP, startSqlServer } from "../servers/sql-servers.js";
import { temporaryFolder } from "../storage/folder.js";
import { type Test, t } from "../tap.js";

const OLDEST = join(ROOT, "test/oldest/node_modules");
const JESTS = {
  29: OLDEST,
  30: join(ROOT, "test/examples/projects/node_modules"),
};

/** Reaches the parts that load on demand, after a reset of Jest's modules, and passes values between Jest's realm and Node's. */
const ENGINES = `const { AyesError, connect, join, open, postgres, sqlite } = require("ayes");
const pool = new (require("pg").Pool)({ connectionString: process.env.DATABASE_URL });
const options = { log: () => undefined };
jest.setTimeout(200_000);
afterAll(() => pool.end());
beforeEach(() => jest.resetModules());

test.each(Object.entries({
  threads: () => open({ ...options, temporary: true, replicas: 1 }),
  processes: () => open({ ...options, temporary: true, replicas: 1, hosts: "processes" }),
  connect: () => connect(process.env.CLUSTER_URL, options),
  join: () => join({ db: postgres(pool, { schema: "ayes" }) }, options),
}))("%s", async (_, start) => {
  const app = await start();
  try {
    await app.put("bytes", Buffer.from([1, 2]));
    expect([...(await app.get("bytes")).value]).toEqual([1, 2]);
    await expect(app.transaction((t) => t.abort("no"))).rejects.toBeInstanceOf(AyesError);
    const mails = app.queue("mails");
    await expect(mails.schedule("never", { name: "bad" })).rejects.toBeInstanceOf(AyesError);
    await mails.schedule("0 0 29 2 *", { name: "leap" });
    app.work("mails", (job) => job.transaction(async (t) => t.put("mailed", job.data)));
    await mails.send({ to: ["ann"] }, { id: "1" });
    await mails.result("1", { deadlineMs: 100_000 });
    expect((await app.get("mailed")).value).toStrictEqual({ to: ["ann"] });
    expect(await app.metrics()).toContain("ayes_");
    for (const path of ["", "v1/jobs", "v1/openapi.json"]) {
      const request = new Request("http://localhost/" + path, { headers: { accept: path ? "*/*" : "text/html" } });
      expect((await app.dashboard({ authorize: () => true })(request)).status).toBe(200);
    }
    if (!app.constrain) return;
    await app.constrain("orders/", { shape: { type: "object" } });
    await app.files.write("a.txt", require("node:fs").createReadStream(__filename));
    expect(await (await app.files.read("a.txt")).text()).toEqual(require("node:fs").readFileSync(__filename, "utf8"));
    for await (const _ of app.backup());
  } finally {
    await app.close();
  }
});

test("SQLite uses the driver of Node", async () => {
  await (await join({ db: sqlite("shop.db") }, options)).close();
});`;

const BOTH_WAYS = `import("ayes").then(({ AyesError }) => {
  try {
    console.log(require("ayes").AyesError === AyesError);
  } catch ({ code }) {
    console.log(code);
  }
});`;

/** The package is copied, because Jest would transform the target of a link. */
function project(t: Test, files: Record<string, string>): string {
  const folder = temporaryFolder(t);
  const modules = join(folder, "node_modules");
  for (const path of [
    "package.json",
    "dist/bundled",
    "dist/cli/dashboard-page",
    "dist/actors",
    "dist/storage",
    "dist/runtime",
  ])
    cpSync(join(ROOT, path), join(modules, "ayes", path), { recursive: true });
  for (const name of readdirSync(join(ROOT, "node_modules")))
    if (!name.startsWith(".") && name !== "typescript")
      symlinkSync(join(ROOT, "node_modules", name), join(modules, name));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  return folder;
}

for (const [version, modules] of gateSample(Object.entries(JESTS), { first: 1 })) {
  t.test(`Jest ${version}`, { skip: NO_LIBRARIES || SKIP.PostgreSQL }, async (t) => {
    const compilerOptions = {
      ...{ module: "commonjs", target: "es2022", skipLibCheck: true, esModuleInterop: true },
      ...{ experimentalDecorators: true, emitDecoratorMetadata: true },
      // One check of the types is enough.
      isolatedModules: version !== "29",
      ...{ types: ["jest", "node"], typeRoots: [join(OLDEST, "@types")] },
    };
    const cwd = project(t, {
      "package.json": JSON.stringify({ jest: { transform: { "\\.ts$": join(OLDEST, "ts-jest") } } }),
      "tsconfig.json": JSON.stringify({ compilerOptions }),
      "engines.spec.js": ENGINES,
    });
    for (const name of ["@nestjs", "typescript"]) symlinkSync(join(OLDEST, name), join(cwd, "node_modules", name));
    for (const name of ["ayes.module.ts", "ayes.module.spec.ts"])
      cpSync(join(ROOT, "test/examples/projects/nestjs", name), join(cwd, name));
    const cluster = await startAyes(temporaryFolder(t), ["up", "--port", "0", "--replicas", "1"]);
    t.teardown(() => cluster.kill());
    const env = {
      ...process.env,
      FORCE_COLOR: "0",
      DATABASE_URL: (await (await startSqlServer(t, "PostgreSQL")).database()).url,
      CLUSTER_URL: cluster.ready.replace("ready ", "").trim(),
    };
    const words = [
      join(modules, "jest/bin/jest.js"),
      "--runInBand",
      "--no-colors",
      `--cacheDirectory=${temporaryFolder(t)}`,
    ];
    const { stderr } = await promisify(execFile)(process.execPath, words, { cwd, env });
    t.match(stderr, /Tests: +6 passed, 6 total/);
  });
}

t.test("outside of Jest, there is never a second copy", async (t) => {
  const cwd = project(t, { "app.cjs": BOTH_WAYS });
  const run = (...words: string[]): string =>
    spawnSync(process.execPath, words, { cwd, encoding: "utf8" }).stdout.trim();
  t.equal(run("app.cjs"), "true");
  t.equal(run("--no-experimental-require-module", "app.cjs"), "ERR_REQUIRE_ESM", "if require cannot load an ES module");
  for (const [format, outfile] of [
    ["cjs", "out.cjs"],
    ["esm", "out.mjs"],
  ] as const) {
    const { metafile } = await build({
      ...{ absWorkingDir: cwd, entryPoints: ["app.cjs"], external: ["@aws-sdk/*"], format, outfile },
      ...{ bundle: true, platform: "node", metafile: true, logLevel: "error" },
    });
    t.equal(run(outfile), "true");
    t.notMatch(Object.keys(metafile?.inputs ?? {}).join(), /runtime-client\.cjs/);
  }
});
