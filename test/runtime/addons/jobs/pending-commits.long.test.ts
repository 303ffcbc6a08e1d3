/** Nothing that a transaction has caused starts before all of its participants have committed, even in a process that has none of them. */

import { cpSync } from "node:fs";
import { until } from "../../../../cli/terminal/polling.js";
import { disk, type Job, type ReturningStore, type StoreTransaction, sqlite } from "../../../../runtime/client.js";
import { join, open } from "../../../fixture.js";
import { gateSample } from "../../../sample.js";
import { SKIP, sampledKinds, startSqlServer } from "../../../servers/sql-servers.js";
import { NO_SQLITE, openSqlite } from "../../../servers/sqlite-file.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";
import { type Entries, PlainStore } from "../../participants/memory-participant.js";
import { takeWarning } from "./warnings.js";

const ONCE = { maxAttempts: 1 };

/** A participant that stays prepared until `recover` is called. */
class Stock extends PlainStore {
  readonly seen: Record<string, boolean> = {};

  constructor() {
    super();
    this.trouble.set("end", () => Promise.reject(new Error("down")));
  }

  async write(t: unknown, name: string): Promise<void> {
    (await (t as { join(name: string): Promise<Entries> }).join("stock")).set(name, 1);
  }

  read(name: string): void {
    this.seen[name] = this.committed.has(name);
  }

  async recover(queue: string): Promise<void> {
    await takeWarning(`${queue} is waiting for "stock"`);
    this.trouble.clear();
  }
}

t.test("a worker without the database waits for recovery in another process", { skip: NO_SQLITE }, async (t) => {
  const [stock, file] = [new Stock(), `${temporaryFolder(t)}/shop.db`];
  const db = () => sqlite(() => openSqlite(file));
  await using sender = await join({ db: db(), stock });
  await using worker = await join({ db: db() });
  await worker.queue("labels").send(null, { delayMs: 1e9 });
  await sender.transaction((t) => stock.write(t, "sent").then(() => t.send("labels", "sent")));
  await sender.transaction(async (t) => {
    await sender.queue("labels").send("inserted", { transaction: await t.join("db") });
    await stock.write(t, "inserted");
  });
  await sender.close();
  worker.work<string>("labels", ({ data }) => stock.read(data), ONCE);
  await stock.recover("labels");
  await using _successor = await join({ db: db(), stock });
  await until("both jobs have run", () => Object.keys(stock.seen).length === 2);
  t.same(stock.seen, { sent: true, inserted: true });
});

t.test("short-lived processes leave no job behind", { skip: NO_SQLITE }, async (t) => {
  const [stock, folder, copy] = [new Stock(), temporaryFolder(t), temporaryFolder(t)];
  const db = (at = folder) => sqlite(() => openSqlite(`${at}/shop.db`));
  await using sender = await join({ db: db(), stock });
  const send = (name: string) => sender.transaction((t) => stock.write(t, name).then(() => t.send(name, null)));
  await send("recovered");
  stock.trouble.clear();
  await send("exited");
  // The copy is what `process.exit()` would leave at this moment.
  cpSync(folder, copy, { recursive: true });
  await using worker = await join({ db: db(copy) });
  await worker.queue("exited").drain(() => stock.read("exited"));
  await until("recovery has committed", () => stock.committed.has("recovered"));
  await using script = await join({ db: db(copy), stock });
  await script.queue("recovered").drain(() => stock.read("recovered"));
  t.same(stock.seen, { exited: true, recovered: true });
});

t.test("a script confirms a commit that another process has left", { skip: NO_SQLITE }, async (t) => {
  for (const recoverer of ["sender", "script", "nobody"]) {
    const [stock, file] = [new Stock(), `${temporaryFolder(t)}/shop.db`];
    const db = () => sqlite(() => openSqlite(file));
    await using sender = await join({ db: db(), stock });
    await sender.transaction((t) => stock.write(t, "sent").then(() => t.send("labels", null)));
    if (recoverer === "sender") stock.trouble.clear();
    await sender.close();
    stock.trouble.clear();
    // A sender can also die right after the second phase.
    if (recoverer === "nobody") for (const branch of stock.promises.values()) await stock.end(branch, "committed");
    if (recoverer !== "sender") await (await join({ db: db(), stock })).close();
    await using worker = await join({ db: db() });
    await worker.queue("labels").drain(() => stock.read("sent"));
    t.same(stock.seen, { sent: true }, recoverer);
  }
});

t.test("doubt.forget releases the jobs that wait for a removed database", { skip: NO_SQLITE }, async (t) => {
  for (const hasDecision of [true, false]) {
    const [stock, file] = [new Stock(), `${temporaryFolder(t)}/shop.db`];
    await using sender = await join({ db: sqlite(() => openSqlite(file)), stock });
    const { txn = "" } = await sender.transaction((t) => stock.write(t, "lost").then(() => t.send("labels", null)));
    await t.rejects(sender.doubt.forget(txn, { removed: ["stock"] }), { code: "contradicted" });
    await sender.close();
    if (!hasDecision) openSqlite(file).exec(`delete from ayes_decisions where txn = '${txn}'`);
    await using worker = await join({ db: sqlite(() => openSqlite(file)) });
    await t.rejects(worker.doubt.forget(txn, { removed: ["other"] }), { code: "contradicted" });
    t.match(await worker.doubt.forget(txn, { removed: ["stock"] }), { txn, nodes: [/stock/] });
    t.same(await worker.queue("labels").drain(() => undefined), { done: 1, failed: 0 });
  }
});

const engines = ["cluster", "SQLite", ...sampledKinds("MariaDB")] as const;

for (const engine of gateSample(engines, { first: 1, outerStride: 2 })) {
  const skip = engine !== "cluster" && (engine === "SQLite" ? NO_SQLITE : SKIP[engine]);
  t.test(`${engine}: a job sees the rows of the job for which it has waited`, { skip }, async (t) => {
    const [stock, file] = [new Stock(), `${temporaryFolder(t)}/shop.db`];
    const database =
      engine !== "cluster" && engine !== "SQLite" && (await (await startSqlServer(t, engine)).database());
    const db = database ? database.store({}, true) : sqlite(() => openSqlite(file));
    await using app: ReturningStore = await (engine === "cluster"
      ? open({ temporary: true, replicas: 1, stores: { stock } })
      : join({ db, stock }));
    const handler = ({ data, transaction }: Job<string>) =>
      data.startsWith("write") ? transaction((t) => stock.write(t, data)) : stock.read(data.replace("read", "write"));
    const [grouped, limited] = [app.queue<string>("grouped"), app.queue<string>("limited")];
    for (const action of ["write", "read"]) {
      await grouped.send(`${action} group`, { group: "a" });
      await limited.send(`${action} limit`);
    }
    grouped.work(handler, ONCE);
    limited.work(handler, { ...ONCE, globalConcurrency: 1 });
    await until("both writes are prepared", () => stock.promises.size === 2);
    await grouped.send("read other", { id: "other", group: "b" });
    await grouped.result("other");
    await takeWarning('grouped is waiting for "stock"');
    await stock.recover("limited");
    await until("all jobs have run", () => Object.keys(stock.seen).length === 3);
    t.same(stock.seen, { "write other": false, "write group": true, "write limit": true });
  });
}

t.test("jobs that wait for a database do not hold up their queue", { skip: NO_SQLITE }, async (t) => {
  const [stock, folder] = [new Stock(), temporaryFolder(t)];
  await using app = await join({ db: sqlite(() => openSqlite(`${folder}/shop.db`)), stock }, { aborts: "throw" });
  await app.transaction(async (t) => {
    await stock.write(t, "late");
    for (let n = 0; n < 30; n++) t.send("labels", "late");
  });
  const id = await app.send("labels", "other");
  app.work("labels", ({ data }) => data, { concurrency: 1 });
  t.equal(await app.queue("labels").result(id), "other");
});

t.test("a file that is replaced through the handle of t.join waits too", { skip: NO_SQLITE }, async (t) => {
  const [stock, folder] = [new Stock(), temporaryFolder(t)];
  await using app = await join({ db: sqlite(() => openSqlite(`${folder}/shop.db`)), stock });
  const uploads = app.uploads("files", disk(temporaryFolder(t)));
  const write = async () => (await uploads.write((id) => id, Buffer.from("text"))).key;
  const [before, after] = [await write(), await write()];
  await uploads.keep(before);
  await app.transaction(async (t) => {
    await uploads.replace(before, after, { transaction: await t.join("db") });
    await stock.write(t, "picture");
  });
  t.match(await takeWarning('ayes-uploads.files is waiting for "stock"'), /to commit/);
});

t.test("steps, parents, compensations and waits do too", async (t) => {
  const stock = new Stock();
  await using app = await open({ temporary: true, replicas: 1, stores: { stock } });
  const write = (name: string) => (t: StoreTransaction) => stock.write(t, name);
  const sagas: Record<string, (job: Job) => Promise<unknown>> = {
    step: (job) => job.step("write", write("step")),
    // The sleeps resume these jobs before any event has been delivered.
    child: (job) => Promise.all([job.child("write", "parts", null), job.sleep("resume", 1500)]),
    event: (job) => job.waitFor("written", { timeoutMs: 0 }),
    undo: (job) => job.step("write", write("undo"), { undo: { queue: "undos" } }).then(() => job.waitFor("never")),
  };
  const queue = app.queue("sagas");
  for (const id of Object.keys(sagas)) await queue.send(null, { id });
  await app.transaction((t) => stock.write(t, "event").then(() => t.notify("sagas", "event", "written")));
  app.work("parts", (job) => job.transaction(write("child")), ONCE);
  app.work("undos", () => stock.read("undo"), ONCE);
  queue.work((job) => sagas[job.id]?.(job).then(() => stock.read(job.id)), ONCE);
  await until("the step has been decided", async () => (await queue.get("undo"))?.steps !== undefined);
  await queue.cancel("undo");
  await stock.recover("sagas");
  await until("all have run", () => Object.keys(stock.seen).length === 4);
  t.same(stock.seen, { step: true, child: true, event: true, undo: true });
});
