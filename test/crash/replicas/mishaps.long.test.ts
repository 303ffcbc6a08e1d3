/**
 * A repair never leaves less than it found. Each seed kills an application under load, and then combines a damaged replica with
 * outdated ones, missing and damaged contents, a small disk, and a kill during the repair.
 */

import { cpSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Random } from "../../../cli/prove/simulation/random.js";
import { until } from "../../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../../runtime/api/cluster/cluster.js";
import { asAyesError } from "../../../runtime/api/errors.js";
import type { LogEntry } from "../../../runtime/api/log.js";
import { open } from "../../fixture.js";
import { bytesOf, contentPath, flipByte } from "../../runtime/cluster/files/stored-files.js";
import { fileOf, flip } from "../../runtime/cluster/maintenance/damaged-cluster.js";
import { gateSample, rounds, seeds } from "../../sample.js";
import { leaveFree, MIB, smallDisk } from "../../small-disk.js";
import { temporaryFolder } from "../../storage/folder.js";
import { type Test, t } from "../../tap.js";
import { runChild } from "../kill-loop.js";
import { type Told, violationsOf } from "./ledger.js";

const PROGRAM = new URL("./mishaps-program.js", import.meta.url);
const SHAPES = [{}, { protocol: "3pc" }, { membership: "up-set" }] as const;
const COMMANDS = ["repair", "replace", "autoRepair"] as const;
const FILES = [1, 2, 3].map(bytesOf);
const [IN_DATA, IN_LOG] = ["value-to-damage", "record-to-damage"];

function planOf(seed: number) {
  const random = new Random(seed);
  const replicas = ["n1", "n2", "n3"].slice(0, random.whole(2, 3));
  const [damaged = "", ...others] = random.shuffled(replicas);
  // An outdated replica cannot be told from a current one if the only newer storage cannot be read.
  const outdated = random.chance(0.5) ? random.some(others, 0.7) : [];
  const damage = outdated.length < others.length && random.chance(0.3) ? IN_LOG : IN_DATA;
  return {
    ...{ shape: SHAPES[seed % 3], command: COMMANDS[(seed + Math.floor(seed / 3)) % 3] ?? "repair" },
    ...{ replicas, damaged, damage, outdated, isLastCopy: outdated.length === others.length },
    /** For each file, a replica that certainly keeps it. The damaged replica has the only copy of the first file. */
    keepers: FILES.map((_, index) => (index === 0 ? damaged : random.pick(replicas))),
    isTight: random.chance(0.4),
    acknowledged: random.whole(5, 30),
    killAfterMs: random.chance(0.5) ? random.whole(0, 1500) : undefined,
  };
}
type Plan = ReturnType<typeof planOf>;

/** Returns what the clients were told before the kill. */
async function writeAndKill(data: string, older: string, plan: Plan): Promise<Told[]> {
  const { shape, replicas, outdated, acknowledged } = plan;
  const cluster = await open({ data, ...shape, replicas: replicas.length, aborts: "throw" });
  await cluster.put("row", IN_DATA);
  await cluster.del("nothing", { id: IN_LOG });
  for (const [index, bytes] of FILES.entries()) await cluster.files.write(`file-${index}`, bytes);
  await cluster.close();
  const killWhen = (told: readonly Told[]) => told.filter(([, end]) => end === "committed").length >= acknowledged;
  const { lines } = await runChild<Told>(PROGRAM, [data, "load", older], { killWhen });
  // A restored disk can undo the last commit before any repair, if no other in-sync replica has logged its outcome.
  const last = lines.findLast(([, outcome]) => outcome === "committed");
  return outdated.length > 0 && shape === SHAPES[2] ? lines.filter((line) => line !== last) : lines;
}

function harm(data: string, older: string, { replicas, damaged, damage, outdated, keepers }: Plan): void {
  for (const node of outdated) {
    rmSync(join(data, "nodes", node), { recursive: true });
    cpSync(join(older, node), join(data, "nodes", node), { recursive: true });
  }
  flip(fileOf(data, damaged), damage);
  for (const [index, bytes] of FILES.entries()) {
    for (const node of replicas.filter((one) => one !== keepers[index])) {
      if (index === 1) flipByte(contentPath(data, node, bytes), 7);
      else rmSync(contentPath(data, node, bytes));
    }
  }
}

async function unreadableFiles(cluster: ReturningCluster): Promise<number[]> {
  const read = (index: number) =>
    cluster.files.read(`file-${index}`, { read: "committed" }).then((file) => file.bytes());
  const found = await Promise.all(FILES.map((_, index) => read(index).catch(() => undefined)));
  return FILES.flatMap((bytes, index) => (found[index] && bytes.equals(found[index]) ? [] : [index]));
}

/** Runs the command of the plan once, and returns the code of its refusal. */
async function attempt(
  cluster: ReturningCluster,
  { command, damaged }: Plan,
  log: readonly LogEntry[],
): Promise<unknown> {
  if (command !== "autoRepair") {
    const done: Promise<unknown> = command === "repair" ? cluster.repair(damaged) : cluster.nodes.replace(damaged);
    return done.then(
      () => undefined,
      (error: unknown) => asAyesError(error).code,
    );
  }
  const isEnd = ({ event, node }: LogEntry) => node === damaged && /^auto-repair(ed|-blocked)$/.test(event);
  await until("the automatic repair has ended, or is blocked", () => log.some(isEnd));
  return log.find(isEnd)?.reason;
}

/** Repairs every replica that was given up, and uses `force` only where an error advises it. Returns whether it was needed. */
async function followAdvice(cluster: ReturningCluster): Promise<boolean> {
  let wasForced = false;
  let round = 0;
  await until("all nodes are up", async () => {
    const { nodes, tasks } = await cluster.status();
    const lost = nodes.filter(({ state }) => state === "gave-up").map(({ id }) => id);
    const node = tasks ? undefined : lost[round++ % lost.length];
    const error = node ? await cluster.repair(node).then(() => undefined, asAyesError) : undefined;
    if (node && error?.message.includes(`\`ayes repair ${node} force\``)) {
      wasForced = true;
      await cluster.repair(node, { force: true }).catch(() => undefined);
    }
    return !tasks && nodes.every(({ state }) => state === "up");
  });
  return wasForced;
}

async function play(t: Test, plan: Plan): Promise<void> {
  const { command, damaged, damage, outdated, isLastCopy, killAfterMs } = plan;
  const disk = smallDisk(t, 200);
  const [data, older] = [join(disk ?? temporaryFolder(t), "data"), temporaryFolder(t)];
  const told = await writeAndKill(data, older, plan);
  harm(data, older, plan);
  // That is room for the nodes to start, but not for a repair, even if they give back the space of an unfinished transaction.
  const free = disk !== undefined && plan.isTight ? leaveFree(disk, MIB) : undefined;
  const isReplaced = () => readdirSync(join(data, "nodes")).some((name) => /\.(damaged|replaced)-/.test(name));
  if (killAfterMs !== undefined) {
    const options = { killWhen: () => true, killDelay: () => sleep(killAfterMs), capturesStderr: true };
    await runChild(PROGRAM, [data, command, damaged], options);
  }
  const log: LogEntry[] = [];
  const opening = open({ data, autoRepair: command === "autoRepair", log: (entry) => log.push(entry) });
  // A coordinator that knows a later commit refuses all outdated replicas.
  const cluster = await opening.catch((error: unknown) => (isLastCopy ? undefined : Promise.reject(error)));
  try {
    const refusal = cluster && !isReplaced() ? await attempt(cluster, plan, log) : undefined;
    if (isLastCopy || free) t.notOk(isReplaced(), `the repair is refused (${refusal})`);
    if (!cluster || isLastCopy) return;
    const needsOperator = outdated.length > 0 || damage === IN_LOG;
    if (!free && !needsOperator) t.equal(refusal, undefined);
    t.same(await unreadableFiles(cluster), [], "after the first attempt");
    free?.();
    t.ok(!(await followAdvice(cluster)) || needsOperator, "only missing evidence needs force");
    t.match(await cluster.put("after", 1), { outcome: "committed" });
    t.same(await unreadableFiles(cluster), [], "at the end");
    t.same(await violationsOf(cluster, told), []);
  } finally {
    await cluster?.close();
  }
}

for (const seed of gateSample(seeds(rounds(4, 36)))) {
  const plan = planOf(seed);
  await t.test(`seed ${seed}: ${JSON.stringify(plan)}`, (t) => play(t, plan));
}
