/** One call for each method that the package hands to a program: a method without one does not compile. */

import type { ReturningCluster } from "../../../runtime/api/cluster/cluster.js";
import type { Collection, TransactionCollection } from "../../../runtime/api/collections.js";
import type { FileReading } from "../../../runtime/api/files.js";
import type { Value } from "../../../runtime/api/operations.js";
import type { Transaction } from "../../../runtime/api/transactions.js";
import { attach, disk, type Uploads } from "../../../runtime/client.js";
import type { ReturningQueue } from "../../fixture.js";

/** `dir` is a folder to attach. */
type Calls<Part> = {
  [Name in MethodsOf<Part>]: (part: Part, dir: string) => unknown;
};
export type MethodsOf<Part> = {
  [Name in keyof Part]: Part[Name] extends (...asked: never[]) => unknown ? Name : never;
}[keyof Part] &
  string;

/** Takes some steps without waiting for any. */
function iterate(all: AsyncIterable<unknown>): void {
  const iterator = all[Symbol.asyncIterator]();
  for (let step = 0; step < 3; step += 1) iterator.next();
  iterator.return?.();
}

const OF_UPLOADS: Calls<Uploads> = {
  write: (u) => u.write((id) => id, "picture"),
  reserve: (u) => u.reserve((id) => id),
  keep: (u) => u.keep("none"),
  delete: (u) => u.delete("none"),
  replace: (u) => u.replace("none", null),
  discard: (u) => u.discard("none"),
  sweep: (u) => u.sweep(),
};

const OF_CLUSTER: Omit<Calls<ReturningCluster>, "close"> = {
  get: (c) => c.get("a"),
  read: (c) => c.read(["a", "b"]),
  scan: (c) => c.scan({ limit: 2 }),
  scanAll: (c) => iterate(c.scanAll({ limit: 1 })),
  count: (c) => c.count("a"),
  collection: (c) => Object.values(OF_COLLECTION).map((call) => call(c.collection("orders"), "")),
  update: (c) => c.update("a", () => 1),
  snapshot: (c) => c.snapshot({ keys: ["a"], held: [{ key: "a", is: "absent" }] }),
  transaction: (c, dir) =>
    c.transaction(async (t) => {
      await t.get("a");
      c.put("a", Math.random());
      for (const call of callsOf(t, dir)) call();
      await t.get("c");
      for (const call of callsOf(t, dir)) call();
    }),
  queue: (c) => Object.values(OF_QUEUE).map((call) => call(c.queue("bills"), "")),
  uploads: (c, dir) =>
    Object.values(OF_UPLOADS).map((call) => call(c.uploads("pictures", disk(`${dir}/pictures`)), "")),
  send: (c) => c.send("mails", { to: "ann" }),
  schedule: (c) => c.schedule("nightly", "0 3 * * *"),
  unschedule: (c) => c.unschedule("nightly"),
  outside: (c) => c.outside(() => c.get("a")),
  work: (c) => c.work("none", () => undefined),
  put: (c) => c.put("a", 1),
  del: (c) => c.del("b", { existed: true }),
  clear: (c) => c.clear({ prefix: "none" }),
  transact: (c) => c.transact([{ op: "add", key: "a", delta: 1 }]),
  outcome: (c) => c.outcome("nobody's"),
  status: (c) => c.status(),
  metrics: (c) => c.metrics(),
  keys: (c) => c.keys("a"),
  dashboard: (c) => c.dashboard({ authorize: () => true }),
  locks: (c) => c.locks(),
  log: (c) => c.log("n2"),
  crash: (c) => c.crash("n2"),
  restart: (c) => c.restart("n2"),
  validate: (c) => c.validate("n2", { rule: "always" }),
  validator: (c) => c.validator("n2"),
  repair: (c) => c.repair("n2"),
  verify: (c) => c.verify(),
  backup: (c) => iterate(c.backup()),
  compact: (c) => c.compact("n2"),
  ballots: (c) => c.ballots(),
  castVote: (c) => c.castVote("nobody's", "n1", true),
  constraints: (c) => c.constraints(),
  constrain: (c) => c.constrain("a", { type: "number" }),
  unconstrain: (c) => c.unconstrain("a"),
  step: (c) => c.step("off"),
  held: (c) => c.held(),
  release: (c) => c.release("next"),
  drop: (c) => c.drop(1),
  advance: (c) => c.advance(1),
  changes: (c) => c.changes({ deadlineMs: 20 }),
  watch: (c) => iterate(c.watch({ since: "no position" })),
  share: (c) => {
    const attached = attach(c.share());
    attached.get("a");
    attached.read([]);
    attached.close();
    attached.scan();
  },
  pause: (c) => c.pause("nobody"),
  resume: (c) => c.resume("n2"),
  cut: (c) => c.cut("n1", "n2", false),
  delay: (c) => c.delay("n1", "n2", 0),
};

const OF_FILES: Calls<ReturningCluster["files"]> = {
  write: (files) => files.write("f", "text"),
  read: (files) => {
    const use = (reading: FileReading) => {
      reading.text();
      reading.bytes();
      iterate(reading);
      reading.close();
    };
    files.read("f").then(use, () => undefined);
  },
  stat: (files) => files.stat("none"),
  list: (files) => files.list(),
  listAll: (files) => iterate(files.listAll()),
  delete: (files) => files.delete("none"),
  copy: (files) => files.copy("f", "g"),
  rename: (files) => files.rename("g", "h"),
  stage: (files) => files.stage("text", { digest: "wrong" }),
  release: (files) => files.release({ staged: "none", size: 1, digest: "" }),
};

const OF_TRAFFIC: Calls<ReturningCluster["traffic"]> = {
  beginUpload: (traffic) => traffic.beginUpload({ size: Number.MAX_SAFE_INTEGER }),
  upload: (traffic) => traffic.upload("none", new Uint8Array(1)),
  endUpload: (traffic) => traffic.endUpload("none"),
  dropUpload: (traffic) => traffic.dropUpload("none"),
  openFile: (traffic) => traffic.openFile("none"),
  readFile: (traffic) => traffic.readFile("none", 0),
  closeFile: (traffic) => traffic.closeFile("none"),
};

const OF_FOLDERS: Calls<ReturningCluster["folders"]> = {
  attach: (folders, dir) => folders.attach("site", dir),
  list: (folders) => folders.list(),
  undo: (folders) => folders.undo("site"),
  detach: (folders) => folders.detach("none"),
};

const OF_TRACING: Calls<ReturningCluster["tracing"]> = {
  trace: (tracing) => tracing.trace("nobody's"),
  traces: (tracing) => tracing.traces(),
  observe: (tracing) => tracing.observe(() => undefined)(),
  record: (tracing) => tracing.record(() => undefined)(),
};

const OF_DOUBT: Calls<ReturningCluster["doubt"]> = {
  list: (doubt) => doubt.list(),
  resolve: (doubt) => doubt.resolve("nobody's", "commit", { reason: "test" }),
  forget: (doubt) => doubt.forget("nobody's"),
};

const OF_DECISIONS: Calls<ReturningCluster["decisions"]> = {
  foresee: (decisions) => decisions.foresee([{ op: "put", key: "a", value: "1" }], { id: "nobody's" }),
  withdraw: (decisions) => decisions.withdraw("nobody's"),
  verdict: (decisions) => decisions.verdict("nobody's"),
  decisions: (decisions) => decisions.decisions(),
  forget: (decisions) => decisions.forget(["nobody's"]),
  report: (decisions) => decisions.report([]),
  promised: (decisions) => decisions.promised("nobody's"),
  settle: (decisions) => decisions.settle("nobody's", "aborted"),
  tell: (decisions) => decisions.tell("nobody's", []),
};

const OF_TURNS: Calls<ReturningCluster["turns"]> = {
  take: (turns) => turns.take("a", 10),
  reserve: (turns) => turns.reserve("nobody's"),
  end: (turns) => turns.end("nobody's"),
};

const OF_NODES: Calls<ReturningCluster["nodes"]> = {
  add: (nodes) => nodes.add("n3"),
  remove: (nodes) => nodes.remove("n3"),
  replace: (nodes) => nodes.replace("n2"),
};

const OF_COLLECTION: Calls<Collection<Value, Value, "return">> = {
  key: (orders) => orders.key(7),
  get: (orders) => orders.get(7),
  put: (orders) => orders.put(7, 1),
  update: (orders) => orders.update(7, () => 2),
  del: (orders) => orders.del(8),
  clear: (orders) => orders.clear({ start: "9" }),
  scan: (orders) => orders.scan({ start: "7" }),
  scanAll: (orders) => iterate(orders.scanAll()),
  watch: (orders) => iterate(orders.watch()),
};

const OF_DRAFT: Calls<TransactionCollection<Value>> = {
  key: (orders) => orders.key(7),
  get: (orders) => orders.get(7),
  put: (orders) => orders.put(7, 1),
  update: (orders) => orders.update(7, () => 2),
  del: (orders) => orders.del(8),
  clear: (orders) => orders.clear({ start: "9" }),
  scan: (orders) => orders.scan({ start: "7" }),
  scanAll: (orders) => iterate(orders.scanAll()),
};

const OF_QUEUE: Calls<ReturningQueue> = {
  sendMany: (bills) => bills.sendMany([{ data: 1 }, { data: 2 }]),
  trySend: (bills: ReturningQueue) => bills.trySend(1, { id: "a" }),
  isPaused: (bills: ReturningQueue) => bills.isPaused(),
  schedules: (bills: ReturningQueue) => bills.schedules(),
  pause: (bills) => bills.pause(),
  resume: (bills) => bills.resume(),
  send: (bills) => bills.send(1, { id: "a" }),
  work: (bills) => bills.work(() => undefined).close({ deadlineMs: -1 }),
  drain: (bills) => bills.drain(() => undefined),
  get: (bills) => bills.get("a"),
  list: (bills) => bills.list(),
  counts: (bills) => bills.counts(),
  result: (bills) => bills.result("none"),
  cancel: (bills) => bills.cancel("a"),
  retry: (bills) => bills.retry("a"),
  remove: (bills) => bills.remove("none"),
  retryAll: (bills) => bills.retryAll({ group: "none" }),
  runAll: (bills) => bills.runAll({ group: "none" }),
  cancelAll: (bills) => bills.cancelAll({ group: "none" }),
  removeAll: (bills) => bills.removeAll({ group: "none" }),
  notify: (bills) => bills.notify("a", "paid"),
  schedule: (bills) => bills.schedule("0 3 * * *"),
  unschedule: (bills) => bills.unschedule(),
};

const OF_TRANSACTION: Calls<Transaction> = {
  collection: (t) => Object.values(OF_DRAFT).map((call) => call(t.collection("orders"), "")),
  get: (t) => t.get("b"),
  read: (t) => t.read(["b", "c"]),
  scan: (t) => t.scan(),
  scanAll: (t) => iterate(t.scanAll({ limit: 1 })),
  folder: (t) => Object.values(OF_FOLDER).map((call) => call(t.folder("site"), "")),
  join: (t) => t.join("orders" as never),
  put: (t) => t.put("d", 1),
  del: (t) => t.del("d"),
  clear: (t) => t.clear({ prefix: "none" }),
  keys: (t) => t.keys(),
  add: (t) => t.add("e", 1),
  send: (t) => t.send("mails", 1, { id: "a", group: "b" }),
  cancel: (t) => t.cancel("mails", "a"),
  notify: (t) => t.notify("mails", "a", "paid"),
  check: (t) => t.check({ key: "never", is: "absent" }),
  afterCommit: (t) => t.afterCommit(() => t.get("a")),
  abort: (t) => t.abort("no"),
};

const OF_TRANSACTION_FILES: Calls<Transaction["files"]> = {
  write: (files) => files.write("f", "new"),
  read: (files) => files.read("f"),
  stat: (files) => files.stat("none"),
  exists: (files) => files.exists("f"),
  list: (files) => files.list(),
  delete: (files) => files.delete("none"),
  copy: (files) => files.copy("none", "f"),
  rename: (files) => files.rename("none", "f"),
};

const OF_FOLDER: Calls<ReturnType<Transaction["folder"]>> = {
  read: (folder) => folder.read("none"),
  stat: (folder) => folder.stat("index.html"),
  exists: (folder) => folder.exists("index.html"),
  list: (folder) => folder.list(),
  write: (folder) => folder.write("index.html", "new"),
  delete: (folder) => folder.delete("none"),
};

/** What throws at once is of no interest here. */
function ofPart<Part>(part: Part, calls: Record<string, (part: Part, dir: string) => unknown>, dir: string) {
  return Object.values(calls).map((call) => () => {
    try {
      call(part, dir);
    } catch {
      // It was refused.
    }
  });
}

/** Begins each call, and awaits none. */
export function callsOf(given: ReturningCluster | Transaction, dir: string): (() => void)[] {
  if (!("traffic" in given)) {
    return [...ofPart(given, OF_TRANSACTION, dir), ...ofPart(given.files, OF_TRANSACTION_FILES, dir)];
  }
  return [
    ...ofPart(given, OF_CLUSTER, dir),
    ...ofPart(given.files, OF_FILES, dir),
    ...ofPart(given.traffic, OF_TRAFFIC, dir),
    ...ofPart(given.folders, OF_FOLDERS, dir),
    ...ofPart(given.tracing, OF_TRACING, dir),
    ...ofPart(given.doubt, OF_DOUBT, dir),
    ...ofPart(given.decisions, OF_DECISIONS, dir),
    ...ofPart(given.turns, OF_TURNS, dir),
    ...ofPart(given.nodes, OF_NODES, dir),
  ];
}
