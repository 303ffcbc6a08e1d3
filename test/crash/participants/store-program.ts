/**
 * A program that writes to several stores in each transaction. It says what it finds when it starts, and what it is told; at a
 * step of its commits it is killed, or stopped.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { PATIENCE_MS } from "../../../cli/terminal/polling.js";
import { AyesError, type ReturningCluster, type Stores, type Transaction } from "../../../runtime/client.js";
import { isEtcd } from "../../../runtime/network/etcd/address.js";
import { defaultDeadlines } from "../../fixture.js";
import { report } from "../kill-loop.js";
import { type Contents, filesIn, nameOf, numberOf, openStores, type Places, textOf, WORKERS } from "./store-load.js";
import { type Step, StoreSteps } from "./store-steps.js";

export type Life = {
  places: Places;
  /** The data folder of the cluster, or its URL. Without it a store decides. */
  cluster?: { data: string; folder: string } | { url: string };
  /** It looks at entries from this number on, and makes those from `from` to before `to`. */
  since: number;
  from: number;
  to: number;
  step: Step;
  /** Its place among programs that run at the same time. Then it does not look at what others are doing. */
  seat?: number;
  /** What happens at the step. */
  strike: "kill" | "stop" | "nothing";
};

/** What it says, a line each. */
export type Line =
  | { found: Record<string, Contents> }
  | { begun: number }
  | { ended: number; outcome: "committed" | "aborted" | "unknown"; why?: unknown }
  | { stopped: true };

const [told] = process.argv.slice(2);
if (told === undefined) process.exit(0); // Started by somebody who takes it for a test.

const { places, cluster: place, since, from, to, step, strike, seat } = JSON.parse(told) as Life;
const hasFiles = !(place && "url" in place && isEtcd(place.url));
const settings = { inquireAfterMs: 50, resendAfterMs: 50 };

// A server that was just killed needs a while.
const loaded = await patiently(() => openStores(places));
const steps = new StoreSteps(step, strike === "nothing" ? undefined : struck);
const stores: Stores = Object.fromEntries([...loaded].map(([name, { store }]) => [name, steps.watch(name, store)]));
const cluster = await patiently(openCluster);
const group = cluster ?? (await patiently(() => defaultDeadlines.join(stores)));
if (seat === undefined) {
  await patiently(async () => {
    const left = await group.doubt.list();
    if (left.length > 0) throw new Error(`it is still promised: ${JSON.stringify(left)}`);
  });
  for (const { prepare } of loaded.values()) await patiently(prepare);
}
report<Line>({ found: seat === undefined ? await patiently(contents) : {} });

steps.arm();
let next = from;
await Promise.all(Array.from({ length: WORKERS }, (_, worker) => work(worker + (seat ?? 0) * WORKERS)));
await group.close();
for (const { close } of loaded.values()) await close();

function struck(): void {
  if (strike === "kill") process.kill(process.pid, "SIGKILL");
  report<Line>({ stopped: true });
  process.kill(process.pid, "SIGSTOP");
}

/** Tries again until it works. Rejects with why it does not. */
async function patiently<T>(work: () => Promise<T>): Promise<T> {
  const began = performance.now();
  for (;;) {
    try {
      return await work();
    } catch (error) {
      if (performance.now() - began > PATIENCE_MS) throw error;
      await sleep(20);
    }
  }
}

async function openCluster(): Promise<ReturningCluster | undefined> {
  if (place === undefined) return undefined;
  if ("url" in place) return defaultDeadlines.connect(place.url, { stores });
  const { data, folder } = place;
  // Several replicas vote while databases promise; a single one decides alone.
  const replicas = places.notes === undefined ? 2 : 1;
  const cluster = await defaultDeadlines.open({ data, replicas, stores, settings });
  if ((await cluster.folders.list()).length === 0) await cluster.folders.attach("site", folder);
  return cluster;
}

async function work(worker: number): Promise<void> {
  while (next < to) {
    const number = next;
    next += 1;
    report<Line>({ begun: number });
    const { outcome, why } = await transact(worker, number);
    report<Line>({ ended: number, outcome, why });
  }
}

async function transact(worker: number, number: number) {
  try {
    const result = await group.transaction(async (t: Pick<Transaction, "join">) => {
      await Promise.all(
        [...loaded].map(async ([name, { write }]) => write(await t.join(name as never), worker, number)),
      );
      if (cluster) await writeToCluster(t as Transaction, number);
    });
    return "why" in result ? result : { ...result, why: undefined };
  } catch (error) {
    // A function that fails writes nothing.
    const isUnknown = error instanceof AyesError && !error.definite;
    return { outcome: isUnknown ? ("unknown" as const) : ("aborted" as const), why: String(error) };
  }
}

async function writeToCluster(t: Transaction, number: number): Promise<void> {
  t.put(["entry", number], textOf(number));
  if (!hasFiles) return;
  await t.files.write(nameOf(number), textOf(number));
  if (place && "folder" in place) await t.folder("site").write(nameOf(number), textOf(number));
}

/** The entries of all stores. */
async function contents(): Promise<Record<string, Contents>> {
  const found: Record<string, Contents> = {};
  for (const [name, { read }] of loaded) found[name] = await read(since);
  if (!cluster) return found;
  const keys: Contents["entries"] = [];
  for await (const { key, value } of cluster.scanAll({ start: ["entry", since], end: ["entry", to] })) {
    keys.push([Number((key as unknown[])[1]), String(value)]);
  }
  if (!hasFiles) return { ...found, keys: { entries: keys } };
  const files: Contents["entries"] = [];
  for await (const { path } of cluster.files.listAll({ after: nameOf(since - 1) })) {
    files.push([numberOf(path), await (await cluster.files.read(path)).text()]);
  }
  const folder = place && "folder" in place ? { site: { entries: filesIn(place.folder, since) } } : {};
  return { ...found, keys: { entries: keys }, files: { entries: files }, ...folder };
}
