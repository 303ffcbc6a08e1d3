/** Every public call reads its arguments when it is called. The calls of `argument-table.ts` run, and their arguments change right away. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { isDate, isUint8Array } from "node:util/types";
import { until } from "../../../cli/terminal/polling.js";
import { attach, disk, type ReturningCluster, type ReturningStore, sqlite } from "../../../runtime/client.js";
import { isPlain } from "../../../runtime/support/json-shape.js";
import { defaultDeadlines, GENEROUS } from "../../fixture.js";
import { NO_SQLITE, openSqlite } from "../../servers/sqlite-file.js";
import { temporaryFolder } from "../../storage/folder.js";
import { type Test, t } from "../../tap.js";
import { DATABASES } from "../addons/jobs/joined.js";
import { everywhere, inCluster } from "../addons/jobs/shops.js";
import * as table from "./argument-table.js";

type Untyped = ReturnType<typeof JSON.parse>;

// Some rows are aborted, and the saga fails on purpose.
process.removeAllListeners("warning");

/** The calls that have looked at an argument after they had returned. */
const late = new Set<string>();
/** These rows name a node or a database that does not exist. Any other refusal would mean that a row tests nothing. */
const REFUSED = /^(t\.join|crash|repair|nodes\.\w+)$/;

/** Overwrites bytes and dates. The fields of an object keep their values, but report each later read, also that of a missing field. */
function change(given: unknown, call: string): void {
  if (isUint8Array(given)) given.fill(0);
  else if (isDate(given)) given.setTime(Number.NaN);
  else if (given instanceof table.Cursor) given.advance();
  if (typeof given !== "object" || given === null) return;
  if (!Array.isArray(given) && !isPlain(given) && !(given instanceof table.Query)) return;
  for (const [name, field] of Object.entries(given)) {
    change(field, call);
    Object.defineProperty(given, name, { get: () => late.add(call) && field });
  }
  const get = (prototype: object, name: PropertyKey): unknown => late.add(call) && Reflect.get(prototype, name);
  Object.setPrototypeOf(given, new Proxy(Object.getPrototypeOf(given), { get }));
}

/** Uses an answer as an application would, because an iterator or a worker reads its options only then. */
async function use(answer: Untyped): Promise<void> {
  if (answer?.started) await answer.next().then(() => answer.return());
  else if (answer?.[Symbol.asyncIterator]) for await (const _ of answer);
  else if (answer?.close) await answer.close();
  else if (answer?.scanAll) await use(answer.scanAll());
}

async function run(prefix: string, part: Untyped, rows: object): Promise<void> {
  for (const [name, calls] of Object.entries(rows as table.Table)) {
    for (const given of calls) {
      const answer = part[name](...given);
      for (const argument of given) change(argument, prefix + name);
      await Promise.resolve(answer)
        .then(use)
        .catch((error) => {
          const isMistake = error.name !== "AyesError" || (error.code === "invalid" && !REFUSED.test(prefix + name));
          if (isMistake) throw new Error(`${prefix}${name} was refused: ${error.message}`, { cause: error });
        });
    }
  }
}

async function ofStore(t: Test, app: ReturningStore): Promise<void> {
  const [folder, staged] = [temporaryFolder(t), await app.files.stage("text")];
  const storage = disk(folder);
  const { files, doubt } = table.ofParts(staged);
  await run("", app, table.ofStore(storage, staged));
  await run("files.", app.files, files);
  await run("doubt.", app.doubt, doubt);
  await run("collection.", app.collection("orders"), table.ofCollection());
  await run("queue.", app.queue("bills"), table.ofQueue());
  await run("uploads.", app.uploads("pictures", storage), table.ofUploads());
  const ended = await app.transaction(async (t) => {
    await run("t.", t, table.ofTransaction());
    await run("t.files.", t.files, table.ofTransactionParts(staged).files);
    await run("t.collection.", t.collection("orders"), table.ofTransactionCollection());
  });
  t.match(ended, { outcome: "committed", why: undefined });

  for (const key of ["bytes/put", "bytes/transact", "bytes/t.put", "orders/bytes"])
    t.same([...((await app.get(key)).value as Uint8Array)], table.BYTES, key);
  for (const path of ["bytes/transact", "bytes/write", "bytes/chunks", "bytes/t.write"])
    t.same([...(await (await app.files.read(path)).bytes())], table.BYTES, path);
  const jobs = [...(await app.queue("mails").list()), ...(await app.queue("bills").list())];
  t.same(
    jobs.map(({ dueAt }) => dueAt),
    Array(6).fill(Date.parse(table.AT)),
  );
}

async function ofSaga(t: Test, app: ReturningStore): Promise<void> {
  const [sagas, seen] = [app.queue("sagas"), { children: [] as unknown[], undone: [] as unknown[] }];
  const worker = app.work("children", ({ data }) => void seen.children.push(data));
  await sagas.send(null, { id: "saga" });
  const parent = sagas.work(
    async (job) => {
      const { transaction: _, ...steps } = table.ofJob();
      await run("job.", job, steps);
      job.fail("the steps are to be undone");
    },
    { maxAttempts: 1 },
  );
  if (!(await t.rejects(sagas.result("saga"), { message: /to be undone/ }))) return;
  const undoing = app.work("undone", ({ data }) => void seen.undone.push(data));
  await until("the steps are undone", () => seen.undone.length === 3);
  for (const one of [worker, parent, undoing]) await run("worker.", one, table.ofWorker());
  const value = { list: [{ n: 1 }] };
  t.same(seen, { children: [value, { offset: 0 }], undone: Array(3).fill({ value, cursor: { offset: 0 } }) });

  await sagas.send(null);
  const drained = await sagas.drain(async (job) => {
    await job.step("first", () => null);
    await run("job.", job, { transaction: table.ofJob().transaction });
  });
  t.same(drained, { done: 1, failed: 0 });
}

everywhere(
  t,
  "the calls of a store",
  async (t, [, app]) => {
    await ofStore(t, app);
    await ofSaga(t, app);
    t.same([...late], []);
    late.clear();
  },
  { SQLite: DATABASES.SQLite, PostgreSQL: DATABASES.PostgreSQL },
);

t.test("the calls of a cluster, and those that open a store", { skip: NO_SQLITE }, async (t) => {
  const { programs, url, close } = await inCluster();
  t.teardown(close);
  const [embedded, folder] = [programs[0] as ReturningCluster, temporaryFolder(t)];
  await ofStore(t, embedded);
  for (const cluster of programs) {
    const { files: _, doubt: __, ...parts } = table.ofParts({});
    await run("", cluster, table.ofCluster());
    for (const [name, rows] of Object.entries(parts)) await run(`${name}.`, Reflect.get(cluster, name), rows);
  }
  const attached = attach(embedded.share());
  await run("attached.", attached, table.ofAttached()).finally(() => attached.close());
  await embedded.folders.attach("site", folder);
  await embedded.transaction((t) => run("t.folder.", t.folder("site"), table.ofFolder()), GENEROUS);
  t.same([...readFileSync(join(folder, "bytes"))], table.BYTES);
  const file = join(temporaryFolder(t), "shop.db");
  await run("", defaultDeadlines, table.ofPackage(url, { orders: sqlite(() => openSqlite(file)) }));
  t.same([...late], []);
});
