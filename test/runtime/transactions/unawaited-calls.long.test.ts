/**
 * Each call of `t` runs in a callback that nobody awaits, between two writes. The transaction must have the same effect as with `await`,
 * or none. The tables are typed by the interfaces, so a new method does not compile until it has a case.
 */

import { execFile } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import type { TransactionCollection } from "../../../runtime/api/collections.js";
import type { TransactionFiles } from "../../../runtime/api/files.js";
import type { TransactionFolder } from "../../../runtime/api/folders.js";
import type { ReturningCluster, ReturningStore, Transaction } from "../../../runtime/client.js";
import { connect, open, serve } from "../../fixture.js";
import { temporaryFolder } from "../../storage/folder.js";
import { type Test, t } from "../../tap.js";
import { GATE_DATABASES } from "../addons/jobs/joined.js";
import { everywhere } from "../addons/jobs/shops.js";

type Call = (t: Transaction) => unknown;

async function drain(items: AsyncIterable<unknown>) {
  for await (const _ of items);
}

const OF_TRANSACTION: Record<Exclude<keyof Transaction, "files" | "folder" | "collection">, Call> = {
  get: (t) => t.get("stock/tea"),
  read: (t) => t.read(["stock/tea", "stock/milk"]),
  scan: (t) => t.scan({ prefix: "stock/" }),
  scanAll: (t) => drain(t.scanAll({ prefix: "stock/", limit: 1 })),
  keys: (t) => t.keys({ prefix: "stock/" }),
  put: (t) => t.put("stock/tea", 1),
  del: (t) => t.del("stock/tea", { existed: true }),
  clear: (t) => t.clear({ prefix: "stock/" }),
  add: (t) => t.add("stock/tea", 1),
  // A cluster and etcd have no database here, and refuse the call.
  join: (t) => t.join("orders" as never).catch(() => undefined),
  send: (t) => t.send("mails", "extra"),
  cancel: (t) => t.cancel("mails", "absent"),
  notify: (t) => t.notify("others", "absent", "paid"),
  check: (t) => t.check({ key: "stock/tea", is: "absent" }),
  abort: (t) => t.abort("sold out"),
  afterCommit: (t) => t.afterCommit(() => undefined),
};

const SLOW_SCHEMA = {
  "~standard": { version: 1, vendor: "test", validate: (value: unknown) => sleep(5, { value }) },
} as const;
const OF_COLLECTION: Record<keyof TransactionCollection<unknown>, Call> = {
  key: (t) => t.collection("stock").key("tea"),
  get: (t) => t.collection("stock", SLOW_SCHEMA).get("tea"),
  put: (t) => t.collection("stock").put("tea", 1),
  update: (t) => t.collection<number>("stock").update("tea", (left = 0) => sleep(5, left - 1)),
  del: (t) => t.collection("stock").del("tea"),
  clear: (t) => t.collection("stock").clear(),
  scan: (t) => t.collection("stock", SLOW_SCHEMA).scan(),
  scanAll: (t) => drain(t.collection("stock", SLOW_SCHEMA).scanAll({ limit: 1 })),
};

const OF_FILES: Record<keyof TransactionFiles | "stream", Call> = {
  write: (t) => t.files.write("new", new Uint8Array(200_000)),
  read: async (t) => (await t.files.read("old")).text(),
  stream: async (t) => drain(await t.files.read("old")),
  stat: (t) => t.files.stat("old"),
  exists: (t) => t.files.exists("old"),
  list: (t) => t.files.list(),
  delete: (t) => t.files.delete("old"),
  copy: (t) => t.files.copy("old", "new"),
  rename: (t) => t.files.rename("old", "new"),
};

const OF_FOLDER: Record<keyof TransactionFolder, Call> = {
  read: (t) => t.folder("site").read("old"),
  stat: (t) => t.folder("site").stat("old"),
  exists: (t) => t.folder("site").exists("old"),
  list: (t) => t.folder("site").list(),
  write: (t) => t.folder("site").write("new", "text"),
  delete: (t) => t.folder("site").delete("old"),
};

/** `reset` restores what the calls change besides keys, and `list` reads it. */
async function compare(t: Test, store: ReturningStore, calls: Record<string, Call>, reset?: Call, list?: Call) {
  const app = store as ReturningCluster;
  const effectOf = async (work: Call) => {
    await app.transaction(async (t) => {
      for (const key of ["first", "last"]) t.del(key);
      for (const key of ["stock/tea", "stock/milk"]) t.put(key, 5);
      await reset?.(t);
    });
    const before = (await app.queue("mails").counts()).waiting;
    const answer = await app.transaction(work).then(({ outcome }) => outcome, String);
    const keys = (await app.scan()).entries.map(({ key, value }) => [key, value]);
    const files = list && Object(await app.transaction(list)).value;
    return { answer, keys, files, jobs: (await app.queue("mails").counts()).waiting - before };
  };
  const nothing = await effectOf(() => undefined);
  for (const [name, call] of Object.entries(calls)) {
    const callback = async (t: Transaction, readsFirst: boolean) => {
      t.put("first", name);
      if (readsFirst) await t.get("price");
      await call(t);
      t.put("last", name);
      t.send("mails", name);
    };
    const whole = await effectOf((t) => callback(t, false));
    t.equal(whole.answer, name === "abort" || name === "check" ? "aborted" : "committed", `${name} with await`);
    for (const readsFirst of [false, true]) {
      const found = await effectOf((t) => void callback(t, readsFirst).catch(() => undefined));
      const isRefused = !readsFirst && /returned before .* Nothing was written/.test(found.answer);
      t.strictSame(
        found,
        isRefused ? { ...nothing, answer: found.answer } : whole,
        `${name}${readsFirst ? " after a read" : ""}`,
      );
    }
  }
}

everywhere(
  t,
  "keys and jobs",
  async (t, [, app], _, gateShare) => {
    for (const calls of [OF_TRANSACTION, OF_COLLECTION])
      await compare(t, app, Object.fromEntries(gateShare(Object.entries(calls))));
  },
  GATE_DATABASES,
);

t.test("an embedded cluster, files and folders", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1 });
  t.teardown(() => cluster.close());
  const serving = await serve(cluster);
  t.teardown(() => serving.close());
  await using connected = await connect(serving.url);
  await cluster.folders.attach("site", temporaryFolder(t));
  const reset = async (files: TransactionFiles | TransactionFolder) => {
    if (await files.exists("new")) await files.delete("new");
    await files.write("old", "text");
  };
  const list = (files: TransactionFiles | TransactionFolder) => Promise.all([files.exists("old"), files.exists("new")]);
  await compare(t, cluster, OF_TRANSACTION);
  await compare(t, cluster, OF_COLLECTION);
  for (const app of [cluster, connected])
    await compare(
      t,
      app,
      OF_FILES,
      (t) => reset(t.files),
      (t) => list(t.files),
    );
  await compare(
    t,
    cluster,
    OF_FOLDER,
    (t) => reset(t.folder("site")),
    (t) => list(t.folder("site")),
  );
});

t.test("a write that has failed unnoticed fails its transaction", async (t) => {
  await using cluster = await open({ temporary: true, replicas: 1, aborts: "throw" });
  const order = (listen: (deleting: Promise<void>) => unknown) =>
    cluster.transaction(async (t) => {
      t.put("order", 1);
      listen(t.files.delete("absent"));
      // Changes of one path end in the order of their calls.
      await t.files.write("absent", "text");
    });
  await t.rejects(
    order(() => undefined),
    { code: "not-found" },
  );
  t.equal((await cluster.get("order")).value, undefined);
  await order((deleting) => deleting.catch(() => undefined));
  t.equal((await cluster.get("order")).value, 1, "unless the function has handled the error");
});

t.test("a pending write does not overwrite a later one, also if the function sends a job", async (t) => {
  await using cluster = await open({ temporary: true, replicas: 1, aborts: "throw" });
  const restocking = cluster.transaction((t) => {
    void t.clear({ prefix: "stock/" });
    t.put("stock/tea", 5);
    t.send("mails", "restocked");
  });
  await t.rejects(restocking, { code: "invalid", message: /returned before t\.clear/ });
});

const THROWING = `
const { open } = await import(process.argv[1]);
process.on(process.argv[2], () => {});
const app = await open({ temporary: true, replicas: 1, aborts: "throw" });
const patient = { deadlineMs: 60_000 };
const order = (items) => app.transaction((t) => items.forEach(async (item) => {
  await t.get(item);
  if (item === "milk") throw new Error("sold out");
  t.put(item, 1);
}), patient).then(() => "committed", (error) => error.message);
const answers = await Promise.all([order(["tea", "milk"]), order(["cake"])]);
const values = (await app.read(["tea", "cake"], patient)).map(({ value }) => value);
console.log(JSON.stringify([answers, values, process.listenerCount(process.argv[2])]));
await app.close();
`;

for (const event of ["unhandledRejection", "uncaughtException"]) {
  t.test(`a callback that throws fails its own transaction, in a process that survives an ${event}`, async (t) => {
    const library = new URL("../../../bundled/runtime-client.js", import.meta.url).href;
    const { stdout } = await promisify(execFile)(process.execPath, [
      "--input-type=module",
      "-e",
      THROWING,
      library,
      event,
    ]);
    t.strictSame(JSON.parse(stdout), [["sold out", "committed"], [null, 1], 1]);
  });
}

t.test("a stored result includes what the callbacks have added to it", async (t) => {
  await using cluster = await open({ temporary: true, replicas: 1, aborts: "throw" });
  const reserve = (t: Pick<Transaction, "get">) => {
    const reserved: string[] = [];
    void t.get("tea").then(() => reserved.push("tea"));
    return reserved;
  };
  t.strictSame(await cluster.transaction(reserve, { id: "order" }), ["tea"], "with an idempotency key");
  const queue = cluster.queue<string>("orders");
  for (const id of ["step", "transaction"]) await queue.send(id, { id });
  await queue.drain((job) => (job.data === "step" ? job.step("reserve", reserve) : job.transaction(reserve)));
  for (const id of ["step", "transaction"]) t.strictSame(await queue.result(id), ["tea"], `job.${id}`);
});
