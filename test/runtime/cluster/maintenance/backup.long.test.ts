/** A backup is one moment of a cluster that goes on; what is restored from it is another cluster with the same data. */

import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../../../cli/terminal/polling.js";
import type { Operation } from "../../../../runtime/client.js";
import { writeBackup } from "../../../../runtime/cluster/maintenance/backup/backup-file.js";
import { restore } from "../../../../runtime/cluster/maintenance/backup/restore.js";
import { verifyBackup } from "../../../../runtime/cluster/maintenance/backup/verified-backup.js";
import { defaultDeadlines, serve } from "../../../fixture.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";

const TASK = { what: "restore", done: 0, of: 0 };
const HOUR_MS = 3_600_000;
const LARGE = Buffer.alloc(1_500_000, "large");
const MINE: Operation[] = [{ op: "put", key: "plain", value: { deep: [1, "ä", null] } }];
const REUSED = { why: { code: "id-reused" } };

const folder = temporaryFolder(t);
const cluster = await defaultDeadlines.open({ data: join(folder, "data"), replicas: 2, chaos: true });
t.teardown(() => cluster.close());
await cluster.transact(MINE, { id: "mine" });
await cluster.put(["parts", 5], Buffer.from("bytes"));
await cluster.put("passing", 1, { ttlMs: HOUR_MS });
await cluster.constrain("stock/", { min: 0 });
await cluster.validate("n2", { rule: "max-value-bytes", bytes: 100_000 });
await cluster.files.write("docs/large", LARGE, { type: "text/x-large" });
await cluster.files.write("docs/small", "small");
const file = join(folder, "whole.ayes");
await writeBackup(cluster.backup(), file);

t.test("all of it is there again, in another cluster that goes on by itself", async (t) => {
  const target = join(folder, "restored");
  const made = await restore(file, target, { replicas: 3 }, TASK);
  t.match(made, { source: (await cluster.status()).cluster, replicas: ["n1", "n2", "n3"], keys: 3, files: 2 });
  t.not(made.cluster, made.source);
  const restored = await defaultDeadlines.open({ data: target });
  t.teardown(() => restored.close());
  t.match(await restored.get("plain"), { value: { deep: [1, "ä", null] }, version: "mine" });
  t.same((await restored.get(["parts", 5])).value, Buffer.from("bytes"));
  t.same(await restored.constraints(), [{ prefix: "stock/", min: 0 }]);
  t.match(await restored.files.stat("docs/large"), { size: LARGE.length, type: "text/x-large" });
  for (const replica of made.replicas) {
    t.ok(Buffer.from(await (await restored.files.read("docs/large", { replica })).bytes()).equals(LARGE), replica);
  }
  t.match(await restored.verify(), { whole: true });

  t.match(await restored.put("plain", "twice", { id: "mine" }), REUSED);
  const again = await restored.transact(MINE, { id: "mine" });
  t.match(again, { outcome: "committed" }, "an id of before is answered as it was");
  t.match(await restored.get("plain"), { version: "mine", value: { deep: [1, "ä", null] } }, "and not executed again");
  t.match(await restored.transact([{ op: "add", key: "stock/1", delta: -1 }]), { why: { code: "constraint" } });
  t.match(await restored.put("plain", "x".repeat(200_000)), { why: { code: "vetoed", node: "n2" } });
  t.match(await restored.put("more", "new"), { outcome: "committed" });
  const { position } = await cluster.get("plain");
  await t.rejects(restored.changes({ since: position as string }), { code: "invalid", message: /belongs to cluster/ });
});

t.test("from one membership to the other and back", async (t) => {
  const upSet = join(folder, "up-set");
  await restore(file, upSet, { membership: "up-set", replicas: 3 }, TASK);
  await t.rejects(defaultDeadlines.open({ data: upSet, membership: "all" }), {
    code: "wrong-cluster",
    message:
      /holds a cluster with membership "up-set", not "all"\. To change the membership, back up the cluster and restore .*--membership all/,
  });
  const first = await defaultDeadlines.open({ data: upSet, chaos: true, membership: "up-set" });
  t.match(await first.status(), { membership: "up-set", protocol: "3pc" });
  t.match(
    await first.transact(MINE, { id: "mine" }),
    { outcome: "committed" },
    "an id of before is answered as it was",
  );
  t.match(await first.get("plain"), { version: "mine", value: { deep: [1, "ä", null] } });
  await first.crash("n1", { restart: false });
  t.match(await first.put("written", "without n1", { id: "next" }), { outcome: "committed" });
  await first.restart("n1");
  t.match(await first.verify(), { whole: true });
  const back = join(folder, "back.ayes");
  await writeBackup(first.backup(), back);
  await first.close();
  const all = join(folder, "all");
  await restore(back, all, { membership: "all" }, TASK);
  const second = await defaultDeadlines.open({ data: all });
  t.teardown(() => second.close());
  t.match(await second.status(), {
    membership: "all",
    protocol: "2pc",
    nodes: [{ id: "c1" }, Object, Object, { id: "n3" }],
  });
  t.match(await second.transact(MINE, { id: "mine" }), { outcome: "committed" });
  t.match(await second.put("plain", "twice", { id: "mine" }), REUSED);
  t.match(await second.put("written", "without n1", { id: "next" }), { outcome: "committed" });
  t.match(await second.get("written"), { value: "without n1" });
  t.match(await second.get("plain"), { version: "mine" });
  t.match(await second.put("more", 1), { outcome: "committed" });
  t.match(await second.verify(), { whole: true });
});

t.test("what was acknowledged is in it, also when the copied replica has merely promised it", async (t) => {
  await cluster.step({ txn: "acknowledged" });
  const result = cluster.put("late", "but in time", { id: "acknowledged" });
  let isKnown = false;
  void result.then(() => {
    isKnown = true;
  });
  // All but the word that it committed, which both replicas still wait for.
  await until("it is acknowledged", async () => {
    const { held } = await cluster.held();
    const next = held.find(({ kind, after, ...one }) => {
      return after === undefined && !(kind === "message" && "body" in one && one.body.kind === "decide");
    });
    if (next) await cluster.release(next.id);
    return isKnown;
  });
  t.match(await result, { outcome: "committed" });
  await until("both have only to hear of it", async () => {
    const { held } = await cluster.held();
    return held.length === 2 && held.every((one) => one.kind === "message" && one.body.kind === "decide");
  });
  const place = join(folder, "promised.ayes");
  const backup = writeBackup(cluster.backup(), place);
  await until("it is under way", async () => (await cluster.status()).tasks?.[0]?.what === "backup");
  await new Promise((resolve) => setTimeout(resolve, 500));
  t.notOk(existsSync(place), "it waits for the end of what was promised");
  await cluster.step("off");
  await backup;
  const target = join(folder, "promised");
  await restore(place, target, { replicas: 1 }, TASK);
  const restored = await defaultDeadlines.open({ data: target });
  t.match(await restored.get("late"), { value: "but in time", version: "acknowledged" });
  t.match(await restored.outcome("acknowledged"), { outcome: "committed" });
  t.match(await restored.put("late", "another", { id: "acknowledged" }), REUSED);
  t.match(await restored.put("late", "but in time", { id: "acknowledged" }), {
    outcome: "committed",
    position: String,
  });
  await restored.close();
});

t.test("a backup crosses a connection, and one that is given up leaves nothing behind", async (t) => {
  const serving = await serve(cluster);
  const link = await defaultDeadlines.connect(serving.url);
  const place = join(folder, "linked.ayes");
  const { bytes } = await writeBackup(link.backup(), place);
  for await (const piece of link.backup()) {
    t.ok(piece.length > 0);
    break;
  }
  await until("its moment is let go of", async () => (await cluster.status()).tasks === undefined);
  await t.rejects(writeBackup(link.backup(), place), { code: "invalid", message: /exists/ });
  async function* failing() {
    yield Buffer.from("begun");
    throw new Error("the connection was lost");
  }
  await t.rejects(writeBackup(failing(), join(folder, "lost.ayes")), /lost/);
  t.same(
    readdirSync(folder).filter((name) => name.startsWith("lost") || name.endsWith(".part")),
    [],
  );
  const headers = { "content-type": "application/json", "x-ayes": "backup" };
  const answer = await fetch(`${serving.url}/v1/backup`, { method: "POST", headers, body: "{}" });
  t.equal((await answer.arrayBuffer()).byteLength, bytes);
  t.equal((await fetch(`${serving.url}/v1/backup`, { method: "POST", body: "{}" })).status, 415, "it must be meant");
  await link.close();
  await serving.close();
});

t.test("a file that is replaced while two backups are taken is in both as it was", async (t) => {
  await cluster.files.write("changing", LARGE);
  const [first, second] = [1, 2].map(() => cluster.backup()[Symbol.asyncIterator]());
  const begun = [await first?.next(), await second?.next()];
  await cluster.files.write("changing", "another one");
  await cluster.files.delete("docs/large");
  async function* rest(begin: IteratorResult<Uint8Array> | undefined, pieces: AsyncIterator<Uint8Array> | undefined) {
    for (let next = begin; next && !next.done; next = await pieces?.next()) yield next.value;
  }
  const contents = () => readdirSync(join(folder, "data", "nodes", "n1", "contents")).length;
  for (const [index, pieces] of [first, second].entries()) {
    t.equal(contents(), 1, "its bytes are kept");
    const place = join(folder, `changing-${index}.ayes`);
    await writeBackup(rest(begun[index], pieces), place);
    t.match(await verifyBackup(place, TASK), { files: 3, contents: 1 });
  }
  await until("and then they go", () => contents() === 0);
});

t.test("what is not whole is refused before anything is made", async (t) => {
  const target = join(folder, "never");
  const refused = async (name: string, change: (bytes: Buffer) => Buffer, message: RegExp) => {
    const place = join(folder, name);
    writeFileSync(place, change(readFileSync(file)));
    await t.rejects(restore(place, target, {}, TASK), { code: "damaged-backup", message }, name);
    t.notOk(existsSync(target), "and nothing is made");
  };
  for (const part of [0.001, 0.3, 0.6, 0.999]) {
    await refused(`flipped-${part}`, (bytes) => flipped(bytes, Math.floor(bytes.length * part)), /damaged|changed/);
  }
  await refused("digest", (bytes) => flipped(bytes, bytes.length - 1), /checksum does not match/);
  await refused("cut", (bytes) => bytes.subarray(0, 500_000), /is incomplete/);
  await refused("other", () => Buffer.from("some other file, which is longer"), /not an Ayes backup/);
  await t.rejects(restore(join(folder, "none"), target, {}, TASK), { code: "not-found" });
  await t.rejects(restore(file, folder, {}, TASK), { code: "invalid", message: /not empty/ });
});

t.test("a restore that was interrupted is no cluster, and can be run again", async (t) => {
  const target = join(folder, "interrupted");
  await restore(file, target, { replicas: 1 }, TASK);
  // As it is until its last step.
  writeFileSync(join(target, "restoring.json"), readFileSync(join(target, "cluster.json")));
  rmSync(join(target, "cluster.json"));
  await t.rejects(defaultDeadlines.open({ data: target }), { message: /was interrupted\. Run `ayes restore` again/ });
  await restore(file, target, { replicas: 1 }, TASK);
  const restored = await defaultDeadlines.open({ data: target });
  t.match(await restored.get("plain"), { version: "mine" });
  await restored.close();
  mkdirSync(join(folder, "taken"));
  writeFileSync(join(folder, "taken", "letter"), "dear");
  await t.rejects(restore(file, join(folder, "taken"), {}, TASK), { code: "invalid" });
  t.same(readdirSync(join(folder, "taken")), ["letter"]);
});

function flipped(bytes: Buffer, at: number): Buffer {
  const changed = Buffer.from(bytes);
  changed[at] = (changed[at] ?? 0) ^ 0x10;
  return changed;
}
