/** Keys, a file, a watch, a job, `status` and `export` in every engine: on a slow link, with a silent server, and with full storage. */

import { randomBytes } from "node:crypto";
import { deferred } from "../../runtime/async/deferred.js";
import { gateSample } from "../sample.js";
import { FaultProxy, type Interceptor, type Rule, slowLink } from "../servers/fault-proxy.js";
import { type Test, t } from "../tap.js";
import { ENGINES, type Running } from "./bad-days/engines.js";
import { command, PHOTO, reads, type Scene, seed, type Work, writes } from "./bad-days/work.js";

// Workers warn of an outage, as they should.
process.removeAllListeners("warning");

const BITS_PER_SECOND = 2_000_000;
/** Once the server is back, this advice asks only for a repetition. The write of a key looks up its outcome first. */
const REPEAT =
  /try again|check (that (it|the database) is reachable|the URL)|look up (the|its) outcome|read the file again/i;

type Failures = Record<string, Error & { code?: string }>;
type Setting = { engine: Running; seeded: Pick<Scene, "since" | "job"> };

/** Runs all work at once. */
async function failuresOf(work: Work): Promise<Failures> {
  const failures: Failures = {};
  await Promise.all(Object.entries(work).map(([name, run]) => run().catch((error) => (failures[name] = error))));
  return failures;
}

async function requireSuccess(t: Test, work: Work, what: string): Promise<void> {
  const failures = Object.entries(await failuresOf(work)).map(([name, { message }]) => `${name}: ${message}`);
  t.same(failures, [], what);
}

function only(work: Work, failures: Failures): Work {
  return Object.fromEntries(Object.entries(work).filter(([name]) => name in failures));
}

/** The application and the commands each have a proxy of their own, as if they ran on two machines. */
async function sceneOf(t: Test, { engine, seeded }: Setting, rule?: () => Rule): Promise<Scene> {
  const proxies = [await FaultProxy.to(engine.target), await FaultProxy.to(engine.target)];
  if (rule) for (const proxy of proxies) proxy.rule = rule();
  const [own = "", url = ""] = proxies.map(({ options }) => engine.urlAt(options.port));
  const { app, end } = await engine.open(own);
  t.teardown(async () => {
    await app.close();
    await end?.();
    for (const proxy of proxies) proxy.close();
  });
  return { app, url, ...seeded };
}

async function slowDay(t: Test, setting: Setting): Promise<void> {
  const scene = await sceneOf(t, setting, () => slowLink(BITS_PER_SECOND));
  await requireSuccess(t, { ...reads(scene), ...writes(scene, "slow", PHOTO) }, "all work ends");
}

async function silentDay(t: Test, setting: Setting): Promise<void> {
  let silence: Promise<void> | undefined;
  const held: Interceptor = async (chunk, forward) => {
    await silence;
    forward(chunk);
  };
  const scene = await sceneOf(t, setting, () => () => ({ request: held, response: held }));
  await scene.app.get("stock/tea");
  const returned = deferred();
  silence = returned.promise;
  const work = { ...reads(scene), ...writes(scene, "silent", randomBytes(100_000), 1000) };
  const { "write a key": write, status, ...others } = work;
  const patient = failuresOf(others);
  const early = await failuresOf({ "write a key": write, status } as Work).finally(returned.resolve);
  t.same(Object.keys(early).sort(), ["status", "write a key"], "these end during the silence");
  const failures = { ...early, ...(await patient) };
  for (const [name, { message }] of Object.entries(failures)) {
    t.match(message, name === "status" ? /does not answer|Check the URL/ : REPEAT, `${name}: ${message}`);
    t.notMatch(message, /unexpected error/);
  }
  await requireSuccess(t, only(work, failures), "the advice ends each failure");
}

async function fullDay(t: Test, setting: Setting, isEtcd: boolean): Promise<void> {
  const running = await sceneOf(t, setting);
  await running.app.get("stock/tea");
  const remedy = await setting.engine.fill?.();
  if (!remedy) throw new Error("the storage cannot be filled");
  const started = await sceneOf(t, setting);
  // A database may still have room in its pages for the small writes.
  const work = { ...writes(running, "full", randomBytes(4 * 1024 * 1024)), later: () => started.app.put("later", 1) };
  // A job that was sent may have to wait for room before a worker can run it.
  const { "run a job": job, ...others } = work as Work;
  const waiting = failuresOf({ "run a job": job } as Work);
  const early = await failuresOf(others);
  t.ok(early["write a file"], "the storage is full");
  await requireSuccess(t, reads(started), "an application that starts now can read, and the data can leave");
  const members = async (): Promise<unknown> => JSON.parse(await command(started.url, "status", "--json")).members;
  if (isEtcd) {
    t.match(await command(started.url, "status"), /\d+% of 24(\.0)? MiB.*alarm NOSPACE/s);
    t.match(await members(), [{ alarms: ["NOSPACE"], sizeBytes: Number, quotaBytes: 24 * 1024 * 1024 }]);
  }
  await remedy.carryOut();
  const failures = { ...early, ...(await waiting) };
  for (const [name, error] of Object.entries(failures))
    t.match(error, { code: "disk-full", message: remedy.advice }, `${name}: ${error.message}`);
  await requireSuccess(t, only(work, failures), "the advice ends each failure");
  if (isEtcd) t.match(await members(), [{ alarms: [] }]);
}

// The engines run side by side, because they mostly wait. In the gate, natural-programs.long.test.ts takes the other engines.
t.jobs = Object.keys(ENGINES).length;
for (const [first, [name, { skip, start }]] of gateSample(Object.entries(ENGINES), { first: 1 }).entries()) {
  t.test(name, { skip }, async (t) => {
    const engine = await start(t);
    t.teardown(() => engine.stop());
    const setting = { engine, seeded: { since: "", job: "" } };
    await t.test("the data is stored", async (t) => {
      setting.seeded = await seed((await sceneOf(t, setting)).app);
    });
    t.jobs = 2;
    const days = Object.entries({ "a link of 2 Mbit/s": slowDay, "a server that goes silent and returns": silentDay });
    await Promise.all(gateSample(days, { first }).map(([title, day]) => t.test(title, (t) => day(t, setting))));
    const noDisk = !engine.fill && "only root can mount a small disk";
    await t.test("full storage", { skip: noDisk }, (t) => fullDay(t, setting, name === "etcd"));
  });
}
