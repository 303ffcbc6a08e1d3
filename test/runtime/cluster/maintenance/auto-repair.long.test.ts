/** A damaged replica is repaired however its damage was found. Each other case is left alone, with a reason. */

import { cpSync, existsSync, mkdirSync, readdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { nodeOf } from "../../../../cli/prove/torture/nodes.js";
import { until } from "../../../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../../../runtime/api/cluster/cluster.js";
import type { OpenOptions } from "../../../../runtime/api/cluster/open-options.js";
import type { LogEntry } from "../../../../runtime/api/log.js";
import { readShape } from "../../../../runtime/cluster/data-folder/cluster-file.js";
import { runAyes, startAyes } from "../../../cli/ayes.js";
import { connect, open } from "../../../fixture.js";
import { gateSample } from "../../../sample.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { harm, harmSilently } from "../../../storage/harm.js";
import { startsWith, type Test, t } from "../../../tap.js";
import { readExposition, sumOf } from "../exposed.js";
import { copyOf, diverge, fileOf, flip } from "./damaged-cluster.js";

type Watched = { cluster: ReturningCluster; log: LogEntry[]; data: string };

async function makeTemplate(options: OpenOptions): Promise<string> {
  const data = temporaryFolder(t);
  const cluster = await open({ data, ...options });
  await cluster.transact(Array.from({ length: 20 }, (_, index) => ({ op: "put", key: `key-${70 + index}`, value: 1 })));
  await cluster.close();
  return data;
}

const [two, three] = [await makeTemplate({ replicas: 2 }), await makeTemplate({ replicas: 3 })];
const folderOf = (data: string, node: string): string => join(data, "nodes", node);

async function opened(t: Test, data: string, options: OpenOptions = {}): Promise<Watched> {
  const log: LogEntry[] = [];
  const cluster = await open({ data, log: (entry) => log.push(entry), ...options });
  t.teardown(() => cluster.close());
  return { cluster, log, data };
}

async function isRepaired(t: Test, { cluster, log }: Watched): Promise<void> {
  await until("n2 is repaired", () => log.some(({ event }) => event === "auto-repaired"));
  const entry = log.find(({ event }) => event === "auto-repaired");
  t.match(entry, { node: "n2", source: "n1" });
  t.ok(existsSync(join(String(entry?.kept), "lmdb", "data.mdb")), "the damaged storage is kept");
  t.match(await cluster.put("after", 1), { outcome: "committed" });
  t.equal((await cluster.get("key-77", { replica: "n2" })).value, 1);
  const metrics = readExposition(await cluster.metrics());
  t.equal(sumOf(metrics, "ayes_node_auto_repairs_total", 'node="n2"'), 1);
  t.equal(sumOf(metrics, "ayes_node_auto_repair_blocked"), 0);
}

async function isLeft(t: Test, { cluster, log }: Watched, node: string, reason: string): Promise<void> {
  const entries = () => log.filter((entry) => entry.node === node && entry.reason === reason);
  await until(`${node} is left as ${reason}`, () => entries().length > 0);
  const metrics = readExposition(await cluster.metrics());
  t.equal(sumOf(metrics, "ayes_node_auto_repair_blocked", `node="${node}"`, `reason="${reason}"`), 1);
  const entry = { level: "error", event: "auto-repair-blocked" };
  t.match(entries(), reason === "failed" ? startsWith([entry]) : [entry], "only failures are logged each time");
  t.equal(sumOf(metrics, "ayes_node_auto_repairs_total"), 0);
}

const FINDERS: Record<string, (cluster: ReturningCluster) => Promise<unknown>> = {
  "a read": (cluster) => cluster.get("key-77", { replica: "n2" }).catch(() => undefined),
  "a vote": async (cluster) =>
    (await cluster.transact([{ op: "add", key: "key-77", delta: 0 }], { retry: false })).outcome,
  "the scrub": async () => undefined,
};
const FOUND = Object.entries(FINDERS).flatMap(([finder, find], first) =>
  gateSample(["threads", "processes"] as const, { first }).map((hosts) => ({ finder, find, hosts })),
);

/** Damages the value of `key-77`, which a search still finds. */
function harmValue(data: string): void {
  harmSilently(folderOf(data, "n2"), "key-77".length + 1);
}

for (const { finder, find, hosts } of FOUND) {
  t.test(`damage that ${finder} finds is repaired, in ${hosts}`, async (t) => {
    const data = copyOf(t, two);
    harmValue(data);
    if (finder === "the scrub") writeFileSync(join(data, "scrub"), JSON.stringify({ n2: { checkedAt: 1 } }));
    const watched = await opened(t, data, { hosts });
    t.ok(watched.log.some(({ event, node }) => event === "node-up" && node === "n2"));
    await find(watched.cluster);
    await isRepaired(t, watched);
  });
}

t.test("damage at the start is repaired, but not again within a day, even after a restart", async (t) => {
  const [data, disk] = [copyOf(t, two), join(temporaryFolder(t), "n2")];
  cpSync(folderOf(data, "n2"), disk, { recursive: true });
  rmSync(folderOf(data, "n2"), { recursive: true });
  symlinkSync(disk, folderOf(data, "n2"), "junction");
  // An interrupted repair leaves an empty folder.
  mkdirSync(join(disk, "damaged-99990101T000000000Z"));
  harm(disk);
  const first = await opened(t, data);
  await isRepaired(t, first);
  await first.cluster.close();
  harm(disk);
  const second = await opened(t, data);
  await isLeft(t, second, "n2", "repeated");
  await second.cluster.close();
  renameSync(String(first.log.find(({ kept }) => kept)?.kept), join(disk, "damaged-20200101T000000000Z"));
  await isRepaired(t, await opened(t, data));
});

t.test("an in-sync replica is repaired", async (t) => {
  const data = await makeTemplate({ replicas: 2, membership: "up-set" });
  harm(folderOf(data, "n2"));
  await isRepaired(t, await opened(t, data));
});

t.test("a missing folder is left alone, and the damaged replica waits until that one is up", async (t) => {
  const data = copyOf(t, three);
  harm(folderOf(data, "n2"));
  renameSync(folderOf(data, "n3"), join(data, "unplugged"));
  const watched = await opened(t, data);
  await isLeft(t, watched, "n3", "not-damaged");
  await isLeft(t, watched, "n2", "replica-down");
  renameSync(join(data, "unplugged"), folderOf(data, "n3"));
  await watched.cluster.restart("n3");
  await isRepaired(t, watched);
});

t.test("a foreign folder, an outdated folder and a coordinator are left alone", async (t) => {
  const data = copyOf(t, three);
  cpSync(join(folderOf(data, "n1"), "node.json"), join(folderOf(data, "n2"), "node.json"));
  writeFileSync(join(data, "epochs"), JSON.stringify({ n3: 9 }));
  flip(fileOf(data, "c1"), "changes");
  const watched = await opened(t, data);
  await isLeft(t, watched, "n2", "not-damaged");
  await isLeft(t, watched, "n3", "not-damaged");
  await isLeft(t, watched, "c1", "coordinator");
  const codes = watched.log.filter(({ event }) => event === "node-damaged").map(({ code }) => code);
  t.same(codes.sort(), ["damaged-store", "foreign-store", "stale-store"]);
});

t.test("replicas that disagree are not copied", async (t) => {
  const data = copyOf(t, three);
  harm(folderOf(data, "n2"));
  diverge(readShape(data, {}).cluster, join(data, "nodes"), "n3", "key-80");
  await isLeft(t, await opened(t, data), "n2", "disagreement");
  t.same(readdirSync(join(data, "nodes")).sort(), ["c1", "n1", "n2", "n3"]);
});

t.test("a damaged source is not copied", async (t) => {
  const data = copyOf(t, two);
  harm(folderOf(data, "n2"));
  harmSilently(folderOf(data, "n1"), "key-77".length + 1);
  await isLeft(t, await opened(t, data), "n2", "no-source");
});

t.test("a repair that fails is retried", async (t) => {
  const data = copyOf(t, two);
  harm(folderOf(data, "n2"));
  // A repair has to delete the file of this name.
  mkdirSync(join(data, "raised-1", "obstacle"), { recursive: true });
  const watched = await opened(t, data);
  await isLeft(t, watched, "n2", "failed");
  rmSync(join(data, "raised-1"), { recursive: true });
  await isRepaired(t, watched);
});

t.test("with `autoRepair: false` nothing is repaired", async (t) => {
  const data = copyOf(t, two);
  harm(folderOf(data, "n2"));
  const { cluster, log } = await opened(t, data, { autoRepair: false });
  t.equal((await cluster.verify()).whole, false);
  t.equal(nodeOf(await cluster.status(), "n2").state, "gave-up");
  t.same(
    log.filter(({ event }) => event.startsWith("auto-repair")),
    [],
  );
});

t.test(
  "`ayes up` repairs, but not with --no-auto-repair, and no command that opens the folder for a moment",
  async (t) => {
    const data = copyOf(t, two);
    harm(folderOf(data, "n2"));
    const ayes = (...words: string[]) => runAyes(data, words, { AYES_URL: "" });
    t.match(await ayes("--data", data, "--execute", "put a 1"), { err: /n2 is down. Nothing was written/ });
    t.match(await ayes("backup", data, join(temporaryFolder(t), "backup.ayes")), { code: 0 });
    for (const [flags, outcome] of [
      [["--no-auto-repair"], "aborted"],
      [[], "committed"],
    ] as const) {
      t.same(readdirSync(join(data, "nodes")).sort(), ["c1", "n1", "n2"]);
      const server = await startAyes(data, ["up", "--data", data, "--port", "0", ...flags]);
      t.teardown(server.kill);
      await using client = await connect(server.ready.trim().replace("ready ", ""));
      t.match(await client.put("a", 1), { outcome });
      await server.kill();
    }
  },
);

t.test("the option is refused for replicas on other machines", async (t) => {
  const data = join(temporaryFolder(t), "data");
  const opening = open({ data, participants: { n1: "127.0.0.1:1" }, autoRepair: true });
  await t.rejects(opening, { code: "invalid", message: /autoRepair.*on this machine/ });
  t.notOk(existsSync(data));
  const refused = await runAyes(temporaryFolder(t), ["--auto-repair", "coordinator"]);
  t.match(refused, { code: 2, err: /--auto-repair before the command does not apply/ });
});
