/** A repair reads the storage that it replaces: for its files, its commits, and the outcomes that only its log has. */

import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { nodeOf } from "../../../../cli/prove/torture/nodes.js";
import { until } from "../../../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../../../runtime/api/cluster/cluster.js";
import type { OpenOptions } from "../../../../runtime/api/cluster/open-options.js";
import type { LogEntry } from "../../../../runtime/api/log.js";
import { deferred } from "../../../../runtime/async/deferred.js";
import { ANSWER_MS } from "../../../../runtime/nodes/control.js";
import { connect, givenUpWhen, open, serve, settled } from "../../../fixture.js";
import { gateSample } from "../../../sample.js";
import { leaveFree, MIB, noDisk, smallDisk } from "../../../small-disk.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { type Test, t } from "../../../tap.js";
import { bytesOf, contentPath, flipByte, isWhole, untilWhole } from "../files/stored-files.js";
import { fileOf, flip, journalOf, QUICK } from "./damaged-cluster.js";

const ROW = "value-to-damage";
const RECORD = "record-to-damage";
const MANUAL = { autoRepair: false };
const COMMITTED = { outcome: "committed" };

/** A running cluster whose storage has had a row and a log record since an earlier run. */
async function used(t: Test, options: OpenOptions, data = temporaryFolder(t)) {
  const first = await open({ data, replicas: 2, ...options });
  await first.put("row", ROW);
  await first.del("nothing", { id: RECORD });
  await first.close();
  return { data, ...(await reopened(t, data, MANUAL)) };
}

async function reopened(t: Test, data: string, options: OpenOptions = {}) {
  const log: LogEntry[] = [];
  const cluster = await open({ data, chaos: true, settings: QUICK, log: (entry) => log.push(entry), ...options });
  t.teardown(() => cluster.close());
  return { cluster, log };
}

async function crash(cluster: ReturningCluster, ...nodes: string[]): Promise<void> {
  for (const node of nodes) await cluster.crash(node, { restart: false });
}

function replaced(data: string): string[] {
  return readdirSync(join(data, "nodes")).filter((name) => name.includes("."));
}

for (const command of gateSample(["repair", "replace"], { first: 1 })) {
  t.test(`${command} keeps the only copy of a file, and mends a damaged copy`, async (t) => {
    const { data, cluster } = await used(t, {});
    const [only, damaged] = [bytesOf(1), bytesOf(2)];
    await cluster.files.write("only", only);
    await cluster.files.write("damaged", damaged);
    await settled(cluster);
    await crash(cluster, "n1");
    rmSync(contentPath(data, "n2", only));
    flipByte(contentPath(data, "n1", damaged), 7);
    const {
      contents,
      lost,
      kept = "",
    } = await (command === "repair" ? cluster.repair("n1") : cluster.nodes.replace("n1"));
    t.same({ contents, lost }, { contents: 1, lost: undefined });
    rmSync(kept, { recursive: true });
    t.ok(isWhole(data, "n1", only) && isWhole(data, "n1", damaged), "also without the old folder");
  });
}

/** Only n1 has the keys `paid/0` to `paid/2`. Its folder is as a crash has left it. */
async function withOutdatedSource(t: Test, options: OpenOptions = {}): Promise<string> {
  const [{ data, cluster }, older] = [await used(t, options), temporaryFolder(t)];
  await cluster.verify();
  cpSync(join(data, "nodes"), older, { recursive: true });
  for (const index of [0, 1, 2]) t.match(await cluster.put(`paid/${index}`, `payment-${index}`), COMMITTED);
  await settled(cluster);
  if (!options.membership) await crash(cluster, "n1");
  await cluster.close();
  // The coordinator would refuse n2 if it knew of the payments.
  for (const node of readdirSync(older).filter((name) => name !== "n1")) {
    rmSync(join(data, "nodes", node), { recursive: true });
    cpSync(join(older, node), join(data, "nodes", node), { recursive: true });
  }
  return data;
}

const LACK = {
  code: "stale-store",
  message: /n2 lacks transaction \w+, which n1 has committed.*`ayes repair n1 force`/,
};
const HARMS: Record<string, (data: string) => void> = {
  row: (data) => flip(fileOf(data, "n1"), ROW),
  log: (data) => flip(fileOf(data, "n1"), RECORD),
  journal: (data) => flip(journalOf(data, "n1"), "payment-2"),
  identity: (data) => flip(join(data, "nodes", "n1", "node.json"), "cluster"),
  "magic number": (data) => overwrite(data, (bytes) => bytes.fill(0, 24, 28).fill(0, 4096 + 24, 4096 + 28)),
  "first meta page": (data) => overwrite(data, (bytes) => bytes.fill(0, 0, 512)),
};

function overwrite(data: string, change: (bytes: Buffer) => Buffer): void {
  writeFileSync(fileOf(data, "n1"), change(readFileSync(fileOf(data, "n1"))));
}

for (const [name, harm] of gateSample(Object.entries(HARMS), { stride: 3 })) {
  t.test(`an outdated source does not replace storage with a damaged ${name}`, async (t) => {
    const data = await withOutdatedSource(t);
    harm(data);
    const { cluster, log } = await reopened(t, data);
    const end = () => log.find(({ event }) => /^auto-repair(ed|-blocked)$/.test(event));
    await until("the automatic repair has ended", () => end() !== undefined);
    t.match(end(), { event: "auto-repair-blocked", reason: "outdated-source", says: LACK.message });
    t.match(nodeOf(await cluster.status(), "n1"), { next: /restore a backup.*`ayes repair n1 force`/ });
    await t.rejects(cluster.repair("n1"), LACK);
    await t.rejects(cluster.nodes.replace("n1"), LACK);
    t.match(await cluster.put("a", 1), { outcome: "aborted", why: { code: "unavailable" } }, "a write does not wait");
    t.same(replaced(data), []);
    t.match(await cluster.repair("n1", { force: true }), { source: "n2" });
    t.match(await cluster.put("a", 1), COMMITTED);
  });
}

t.test("an outdated in-sync replica does not resume alone after a clean stop", async (t) => {
  const data = await withOutdatedSource(t, { membership: "up-set" });
  flip(fileOf(data, "n1"), ROW);
  const { cluster } = await reopened(t, data, MANUAL);
  t.match(nodeOf(await cluster.status(), "n2"), { state: "catching-up" });
  await t.rejects(cluster.repair("n1"), LACK);
});

const disk = smallDisk(t, 120);
t.test(
  "a repair needs room for the contents that it lacks, and logs each failure",
  { skip: noDisk(disk) },
  async (t) => {
    const { data, cluster: first } = await used(t, { membership: "up-set" }, join(disk ?? "", "data"));
    const files = [1, 2, 3, 4, 5].map(bytesOf);
    for (const [index, bytes] of files.entries()) await first.files.write(`file-${index}`, bytes);
    await first.close();
    flip(fileOf(data, "n1"), ROW);
    for (const bytes of files) rmSync(contentPath(data, "n1", bytes));
    leaveFree(disk ?? "", 9 * MIB);
    const { cluster, log } = await reopened(t, data);
    const failures = () =>
      log.filter(({ reason, says }) => reason === "failed" && /needs \d+ bytes, but only/.test(says));
    await until("two failures are logged", () => failures().length >= 2);
    await cluster.close();
    const { cluster: manual } = await reopened(t, data, MANUAL);
    await t.rejects(manual.repair("n1"), { code: "disk-full", message: /Nothing was changed/ });
    t.same(replaced(data), []);
    t.match(await manual.put("a", "x".repeat(100_000)), COMMITTED);
    for (const index of files.keys()) await manual.files.delete(`file-${index}`);
    t.match(await manual.repair("n1"), { source: "n2" }, "a small copy fits into little room");
    await manual.close();
  },
);

const otherDisk = smallDisk(t, 120);
t.test(
  "a running replica does not fill its disk with the contents that it has lost",
  { skip: noDisk(otherDisk) },
  async (t) => {
    const { data, cluster } = await used(t, {}, join(otherDisk ?? "", "data"));
    const bytes = bytesOf(1);
    await cluster.files.write("file", bytes);
    await settled(cluster);
    const free = leaveFree(otherDisk ?? "", MIB);
    rmSync(contentPath(data, "n1", bytes));
    await t.rejects(cluster.repair("n1"), { code: "disk-full", message: /Nothing was changed/ });
    await crash(cluster, "n1");
    await cluster.restart("n1");
    await t.rejects(cluster.nodes.replace("n1"), { code: "disk-full", message: /Nothing was changed/ });
    t.notOk(isWhole(data, "n1", bytes), "the start has not copied it either");
    free();
    await untilWhole(data, bytes, ["n1"]);
    await cluster.close();
  },
);

/** Only c1 and n1 have pre-committed `order` when the cluster stops. With `hasAborted`, n2 has outlived them and has aborted it. */
async function withOpenCommit(t: Test, hasAborted: boolean): Promise<string> {
  const { data, cluster } = await used(t, { protocol: "3pc" });
  const order = async () => (await cluster.status()).inDoubt.find(({ txn }) => txn === "order");
  const vote = deferred<boolean>();
  await cluster.validate("n1", () => vote.promise);
  const written = cluster.put("order", 1, { id: "order", retry: false }).then(({ outcome }) => outcome, String);
  await until("only the vote of n1 is missing", async () => (await order())?.waits?.c1?.for.join() === "n1");
  for (const node of ["c1", "n1"]) await cluster.cut(node, "n2");
  vote.resolve(true);
  await until("n1 has pre-committed", async () => (await order())?.phases.n1 === "precommitted");
  if (hasAborted) {
    await crash(cluster, "c1", "n1");
    await until("n2 has aborted", async () => (await cluster.locks()).length === 0);
  }
  await cluster.close();
  await written;
  return data;
}

for (const command of [...gateSample(["repair", "remove"] as const), "replace"] as const) {
  t.test(`${command} ends a three-phase commit as the log of the damaged replica says`, async (t) => {
    const hasAborted = command !== "replace";
    const data = await withOpenCommit(t, hasAborted);
    flip(fileOf(data, "n2"), ROW);
    const { cluster } = await reopened(t, data, MANUAL);
    await (command === "repair" ? cluster.repair("n2") : cluster.nodes[command]("n2"));
    t.equal((await cluster.get("order")).value, hasAborted ? undefined : 1);
    t.match(await cluster.put("order", 2), COMMITTED);
  });
}

t.test("without that log, the advised command ends the three-phase commit", async (t) => {
  const data = await withOpenCommit(t, true);
  rmSync(join(data, "nodes", "n2"), { recursive: true });
  const { cluster } = await reopened(t, data);
  await t.rejects(cluster.repair("n2"), {
    code: "in-doubt",
    message: /these transactions: order\..*`ayes repair n2 force`/,
  });
  await cluster.repair("n2", { force: true });
  t.match(await cluster.put("order", 2), COMMITTED);
  t.match(await cluster.verify(), { whole: true });
});

t.test("a commit that only the damaged replica knows survives the loss of the coordinator's log", async (t) => {
  const { data, cluster: first } = await used(t, {});
  await first.cut("n1", "n2");
  await first.crash("c1", { at: "partial-decision", targets: ["n1"], restart: false, txn: "payment" });
  await givenUpWhen(
    async () => (await first.get("paid", { replica: "n1", read: "committed" })).value === 70,
    (options) => first.put("paid", 70, { id: "payment", ...options }),
  );
  await first.close();
  flip(fileOf(data, "n1"), ROW);
  flip(fileOf(data, "c1"), RECORD);
  const { cluster, log } = await reopened(t, data);
  const end = () => log.find(({ event, node }) => node === "n1" && /^auto-repair(ed|-blocked)$/.test(event));
  await until("the automatic repair has ended", () => end() !== undefined);
  t.match(end(), { event: "auto-repair-blocked", reason: "coordinator-down" });
  await cluster.repair("n1");
  await cluster.repair("c1");
  for (const replica of ["n1", "n2"]) t.match(await cluster.get("paid", { replica }), { value: 70 });
});

t.test("a write waits for a repair whose source stands still", async (t) => {
  const { data, cluster: first } = await used(t, {});
  await first.close();
  const { cluster, log } = await reopened(t, data, { hosts: "processes" });
  await crash(cluster, "n1");
  flip(fileOf(data, "n1"), ROW);
  await cluster.pause("n2");
  await t.rejects(cluster.restart("n1"), { code: /^(corrupt|damaged)-/ });
  const writing = cluster.put("order", 1, { id: "order" });
  await sleep(3 * ANSWER_MS);
  await cluster.resume("n2");
  t.match(await writing, COMMITTED);
  t.same(
    log.filter(({ event }) => event === "auto-repair-blocked"),
    [],
  );
});

/** n1 has failed last, and does not start again. n2 and n3 are running. */
async function afterTotalFailure(t: Test, harm: string, alone?: (cluster: ReturningCluster) => Promise<unknown>) {
  const { data, cluster } = await used(t, { membership: "up-set", replicas: 3 });
  await crash(cluster, "n3", "n2");
  const isAlone = (record: object) => isDeepStrictEqual([Object(record).kind, Object(record).up], ["survived", ["n1"]]);
  await until("n1 has logged that it is the last one", async () => (await cluster.log("n1")).some(isAlone));
  await alone?.(cluster);
  await crash(cluster, "n1");
  flip(fileOf(data, "n1"), harm);
  await t.rejects(cluster.restart("n1"), { code: /^(corrupt|damaged)-/ });
  for (const node of ["n2", "n3"]) await cluster.restart(node);
  return cluster;
}

t.test("in-sync replicas go on without a damaged one that has committed nothing alone", async (t) => {
  const cluster = await afterTotalFailure(t, ROW);
  t.match(await cluster.put("a", 1), COMMITTED);
  await t.rejects(cluster.restart("n1"), { message: /went on without the storage of n1/ }, "n1 must not resume alone");
  await cluster.repair("n1");
  t.match(await cluster.get("a", { replica: "n1" }), { value: 1 });
});

const DOUBTS = {
  "has committed alone": {
    harm: ROW,
    alone: (cluster: ReturningCluster) => cluster.put("alone", 1),
    says: /n2 lacks transaction/,
  },
  "has a damaged log": { harm: RECORD, alone: undefined, says: /its log cannot show/ },
};
for (const [name, { harm, alone, says }] of gateSample(Object.entries(DOUBTS))) {
  t.test(`in-sync replicas wait for the operator if the damaged one ${name}`, async (t) => {
    const cluster = await afterTotalFailure(t, harm, alone);
    await t.rejects(cluster.repair("n1"), { code: "stale-store", message: says });
    const status = await cluster.status();
    t.match(status.nodes, [{ next: /`ayes repair n1 force`/ }, { state: "catching-up" }, { state: "catching-up" }]);
    await cluster.repair("n1", { force: true });
    t.match(await cluster.put("a", 1), COMMITTED);
  });
}

t.test("a write waits for an automatic repair, and over a connection for a manual one", async (t) => {
  const { data, cluster: first } = await used(t, {});
  await first.close();
  flip(fileOf(data, "n1"), ROW);
  const { cluster } = await reopened(t, data);
  t.match(await cluster.put("a", 1), COMMITTED);
  const serving = await serve(cluster);
  const client = await connect(serving.url);
  await crash(cluster, "n2");
  t.match(await client.put("a", 2), { outcome: "aborted" }, "no repair is under way");
  const repaired = cluster.repair("n2");
  t.match(await client.put("a", 3), COMMITTED);
  await Promise.all([repaired, client.close()]);
  await serving.close();
});

t.test("an upload that was staged before a repair commits after it", async (t) => {
  const { data, cluster } = await used(t, {});
  const bytes = bytesOf(1);
  await crash(cluster, "n1");
  const file = await cluster.files.stage(bytes);
  await cluster.repair("n1");
  t.match(await cluster.transact([{ op: "writeFile", path: "file", content: file }]), COMMITTED);
  t.ok(isWhole(data, "n1", bytes));
});

t.test("a write with an id waits for a repair, and keeps its id if the deadline comes first", async (t) => {
  const { data, cluster: first } = await used(t, {});
  await first.close();
  flip(fileOf(data, "n1"), ROW);
  const { cluster } = await reopened(t, data);
  t.match(await cluster.put("a", 1, { id: "automatic" }), COMMITTED);
  const serving = await serve(cluster);
  const client = await connect(serving.url);
  t.teardown(() => client.close().then(() => serving.close()));
  await crash(cluster, "n2");
  const [repaired, hurried, ...patient] = [
    cluster.repair("n2"),
    cluster.put("b", 1, { id: "hurried", deadlineMs: 1 }),
    cluster.put("c", 1, { id: "embedded" }),
    client.put("d", 1, { id: "connected" }),
    cluster.files.write("file", bytesOf(1), { id: "file" }),
  ];
  t.match(await hurried, { outcome: "unknown", why: { code: "unavailable", node: "n2" } });
  t.match(await Promise.all(patient), [COMMITTED, COMMITTED, COMMITTED]);
  await repaired;
  t.match(await cluster.put("b", 1, { id: "hurried" }), COMMITTED);
});

t.test("a write waits until the other nodes know that the repaired replica is up", async (t) => {
  const { data, cluster: first } = await used(t, {});
  await first.close();
  const [paused, restarted] = [deferred<void>(), deferred<void>()];
  const { cluster } = await reopened(t, data, {
    hosts: "processes",
    log: ({ event, says }) => {
      if (event === "node-starting" && says.includes("being repaired")) cluster.pause("c1").then(paused.resolve);
      if (event === "node-restarted") restarted.resolve();
    },
  });
  await crash(cluster, "n1");
  const repaired = cluster.repair("n1");
  await Promise.all([paused.promise, restarted.promise]);
  const held = await cluster.put("a", 1, { id: "early", deadlineMs: 200 });
  t.match(held, { outcome: "unknown", why: { detail: "n1 is being repaired" } });
  const waiting = cluster.put("a", 1, { id: "early" });
  await cluster.resume("c1");
  t.match(await waiting, COMMITTED);
  await repaired;
});

t.test("a repair logs that it could not read the commits of the old storage", async (t) => {
  const { data, cluster, log } = await used(t, {});
  const warnings = () => log.filter(({ event }) => event === "commits-unchecked");
  await crash(cluster, "n1");
  await cluster.repair("n1");
  t.same(warnings(), []);
  await crash(cluster, "n2");
  rmSync(join(data, "nodes", "n2"), { recursive: true });
  await cluster.repair("n2");
  t.match(warnings(), [{ level: "warn", node: "n2" }]);
  t.match(await cluster.put("a", 1), COMMITTED);
});

t.test("a replica that catches up reports a file as lost only if the serving replicas still need it", async (t) => {
  const { data, cluster } = await used(t, { membership: "up-set" });
  const [overwritten, lost] = [bytesOf(1), bytesOf(2)];
  await cluster.files.write("overwritten", overwritten);
  await cluster.files.write("lost", lost);
  await cluster.close();
  const { cluster: next } = await reopened(t, data);
  await crash(next, "n2");
  t.match(await next.files.write("overwritten", "new"), COMMITTED);
  for (const node of ["n1", "n2"])
    for (const bytes of [overwritten, lost]) rmSync(contentPath(data, node, bytes), { force: true });
  await next.cut("n1", "n2");
  await next.restart("n2");
  t.match(nodeOf(await next.status(), "n2"), { state: "catching-up" });
  t.same((await next.repair("n2")).lost, ["lost"]);
});
