/** The published library keeps working while a test of the application has installed fake timers, and afterwards. */

import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { inCluster } from "../runtime/addons/jobs/shops.js";
import { EtcdServer, NO_ETCD } from "../servers/etcd-server.js";
import { NO_POSTGRES, PostgresServer } from "../servers/postgres-server.js";
import { t } from "../tap.js";
import "../../cli/build/bundle.js";

const LIBRARY = new URL("../../bundled/runtime-client.js", import.meta.url).href;

/**
 * Replaces what `@sinonjs/fake-timers` replaces, with a clock that nobody advances, and runs a job before and after restoring. The
 * first job runs at the date 0, where the fake clocks of `node:test` and Sinon begin.
 */
const APPLICATION = `
import { syncBuiltinESMExports } from "node:module";
import timers from "node:timers";
import promises from "node:timers/promises";
const ayes = await import(process.argv[1]);
const realNow = Date.now;
Date.now = () => 0;
const shop = await eval(process.argv[2]);
const keepAlive = setInterval(() => {}, 1000);
const restorers = [];
function fake(owner, name, replacement) {
  const real = owner[name];
  owner[name] = replacement;
  restorers.push(() => (owner[name] = real));
}
for (const name of ["setTimeout", "setInterval", "setImmediate"]) {
  for (const owner of [globalThis, timers]) fake(owner, name, () => ({ ref() { return this; }, unref() { return this; } }));
  fake(promises, name, () => new Promise(() => {}));
}
fake(globalThis, "queueMicrotask", () => {});
fake(performance, "now", () => 0);
syncBuiltinESMExports();
async function runJob(options) {
  let worker;
  const ran = new Promise((resolve) => {
    worker = shop.work("counts", async (job) => {
      await job.transaction(async (t) => t.put("count", ((await t.get("count")).value ?? 0) + 1));
      resolve();
    });
  });
  await shop.send("counts", 1, options);
  await shop.send("others", 1);
  await ran;
  await worker.close();
}
await runJob({});
Date.now = realNow;
await runJob({ delayMs: 50 });
for (const restore of restorers) restore();
syncBuiltinESMExports();
await runJob({ delayMs: 50 });
console.log((await shop.get("count")).value);
await shop.close();
process.exit();
`;

async function countAfter(opening: string): Promise<string> {
  const words = ["--input-type=module", "-e", APPLICATION, LIBRARY, opening];
  const { stdout } = await promisify(execFile)(process.execPath, words, { timeout: 60_000 });
  return stdout.trim();
}

t.test("open", async (t) => {
  t.equal(await countAfter("ayes.open({ temporary: true, replicas: 1 })"), "3");
});

t.test("a put commits while process.nextTick is faked too, as Jest does by default", async (t) => {
  const program = `const app = await (await import(process.argv[1])).open({ temporary: true, replicas: 1 });
    const { nextTick } = process;
    process.nextTick = () => {};
    const { outcome } = await app.put("a", 1);
    process.nextTick = nextTick;
    console.log(outcome);
    await app.close();`;
  const words = ["--input-type=module", "-e", program, LIBRARY];
  t.equal((await promisify(execFile)(process.execPath, words, { timeout: 60_000 })).stdout.trim(), "committed");
});

t.test("connect", async (t) => {
  const { url, close } = await inCluster();
  t.teardown(close);
  t.equal(await countAfter(`ayes.connect("${url}")`), "3");
});

t.test("etcd", { skip: NO_ETCD }, async (t) => {
  const server = await EtcdServer.start();
  t.teardown(() => server.stop());
  t.equal(await countAfter(`ayes.connect("${server.url()}")`), "3");
});

t.test("join", { skip: NO_POSTGRES }, async (t) => {
  const server = await PostgresServer.start();
  t.teardown(() => server.stop());
  const pool = `new pg.default.Pool(${JSON.stringify(server.options)})`;
  t.equal(await countAfter(`import("pg").then((pg) => ayes.join({ db: ayes.postgres(${pool}) }))`), "3");
});
