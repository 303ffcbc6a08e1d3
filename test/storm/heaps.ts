/** Finds the fields and variables that grow with repeated work, by comparing heap snapshots of this thread and the threads of its nodes. */

import { buffer } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { getHeapSnapshot } from "node:v8";
import type { Worker } from "node:worker_threads";
import { PATIENCE_MS } from "../../cli/terminal/polling.js";
import { withinOrThrow } from "../../runtime/async/deadline.js";
import { rounds } from "../sample.js";
import { collect } from "./holdings.js";

export type Work = (index: number) => Promise<unknown>;

type Snapshot = {
  snapshot: { meta: { node_fields: string[]; node_types: [string[]]; edge_types: [string[]] } };
  nodes: number[];
  edges: number[];
  strings: string[];
};
/** Bytes by owner, which is the last private field and the last closure variable on the shortest path from a root. */
class Sizes extends Map<string, number> {}

/** Classes and fields whose fixed limit takes longer to reach than a test can run. What only they refer to is not counted. */
const BOUNDED = new Set([
  // Rows that wait for the next checkpoint: 32,768 rows, 2,048 commits or 16 MiB.
  "Generation",
  "Redo",
  "Trail",
  "KeyCount",
  "LogTable.#waiting",
  "ChangeTable.#taken",
  // Up to 50,000 ids or outcomes, 5,000 traces, and 4,096 dropped changes.
  "TransactionMap",
  "Ledger.#finished",
  "TraceBook",
  "ChangeIndex.#rows",
  // 1,000 entries each.
  "Ancestors.#parents",
  "LostClaims.#queues",
  // Up to 10,000 entries.
  "Bounded",
  "Known",
  // The log records of retained outcomes, and 16,384 changes for watches.
  "LogIndex",
  "RecentChanges",
  // The table of comlink's FinalizationRegistry, whose size depends on the time since the last collection.
  "roots > proxyFinalizers",
  // V8's table of strings keeps nothing alive, but a snapshot shows its edges as strong. Each string counts for its real owner.
  "(Internalized strings)",
  // V8 compacts its lists of weak references only from time to time. They keep nothing alive either.
  "system / WeakArrayList",
  Sizes.name,
]);

/** V8 keeps these lists for its compiled code and for the templates of native objects. */
const OF_V8 = new Set<string | undefined>(["dependent_code", "slow_template_instantiations_cache"]);

/** For each repetition and owner. The smallest object takes more with its reference. */
const TOLERATED_BYTES = 16;
const MAX_ATTEMPTS = 5;
const CONCURRENCY = 20;
/** The watches of etcd keep the events of the last two seconds, so their size would follow the speed of a batch. */
const LINGER_MS = 2500;
const FIRST_BATCH = rounds(50, 1000);
/** The last two are equal, so that what lingers briefly after each repetition does not look like growth. */
const BATCHES = [1, 1, 2, 4, 8, 8].map((factor) => factor * FIRST_BATCH);

const threads = new Set<Worker>();
process.on("worker", (worker) => threads.add(worker.once("exit", () => threads.delete(worker))));

/**
 * Returns the owners that have grown in every batch, with their bytes for each repetition. The batches go on while there is such an
 * owner, so a small cache or work in progress on a slow machine only makes the search longer.
 */
export async function leaksOf(kinds: readonly Work[]): Promise<string[]> {
  await repeat(kinds, FIRST_BATCH);
  let before = await measure();
  let suspects: Sizes | undefined;
  for (const count of BATCHES) {
    if (suspects?.size === 0) break;
    await repeat(kinds, count);
    const after = await measure();
    const growthOf = (owner: string): number => ((after.get(owner) ?? 0) - (before.get(owner) ?? 0)) / count;
    const growing = [...(suspects ?? after).keys()].filter((owner) => growthOf(owner) > TOLERATED_BYTES);
    suspects = new Sizes(growing.map((owner) => [owner, Math.round(growthOf(owner))]));
    before = after;
  }
  return [...(suspects ?? [])].map(([owner, bytes]) => `${owner}: ${bytes} bytes`);
}

let nextIndex = 1;

/** A snapshot or a busy machine can stall this process for longer than a lease, so a repetition that fails is replaced by the next one. */
export async function runOnce(work: Work, attempt = 1): Promise<void> {
  try {
    await withinOrThrow(PATIENCE_MS, work(nextIndex++), () => new Error(`this work did not end: ${work}`));
  } catch (error) {
    if (attempt === MAX_ATTEMPTS) throw error;
    await sleep(1000 * attempt);
    await runOnce(work, attempt + 1);
  }
}

async function repeat(kinds: readonly Work[], count: number): Promise<void> {
  for (const work of kinds) {
    const end = nextIndex + count;
    const loop = async (): Promise<void> => {
      while (nextIndex < end) await runOnce(work);
    };
    await Promise.all(Array.from({ length: CONCURRENCY }, loop));
  }
}

async function measure(): Promise<Sizes> {
  await sleep(LINGER_MS);
  // Finalizers run between this collection and that of the snapshot.
  collect();
  await sleep(100);
  const sizes = new Sizes();
  for (const thread of [{ getHeapSnapshot }, ...threads])
    addSizes(JSON.parse(String(await buffer(await thread.getHeapSnapshot()))) as Snapshot, sizes);
  return sizes;
}

/** Walks the graph breadth first. Compiled code is left out, because V8 adds to it for a long time. */
function addSizes({ snapshot: { meta }, nodes, edges, strings }: Snapshot, sizes: Sizes): void {
  const width = meta.node_fields.length;
  const field = (node: number, name: string): number => nodes[node * width + meta.node_fields.indexOf(name)] as number;
  // An edge is three numbers: its type, its name and its target.
  const starts = [0];
  for (let node = 0; node < nodes.length / width; node += 1)
    starts.push((starts[node] as number) + 3 * field(node, "edge_count"));
  const owners = Array<string | undefined>(starts.length).fill("roots", 0, 1);
  const queue = [0];
  for (const node of queue) {
    const owner = owners[node] as string;
    const name = strings[field(node, "name")] as string;
    if (meta.node_types[0][field(node, "type")] === "code" || BOUNDED.has(name) || BOUNDED.has(owner)) continue;
    sizes.set(owner, (sizes.get(owner) ?? 0) + field(node, "self_size"));
    for (let edge = starts[node] as number; edge < (starts[node + 1] as number); edge += 3) {
      const type = meta.edge_types[0][edges[edge] as number];
      const target = (edges[edge + 2] as number) / width;
      const edgeName = strings[edges[edge + 1] as number];
      if (!isFollowed(type, edgeName) || owners[target] !== undefined) continue;
      owners[target] = ownerBy(owner, name, type, edgeName);
      queue.push(target);
    }
  }
}

function isFollowed(edgeType: string | undefined, edgeName: string | undefined): boolean {
  return edgeType === "internal" ? !OF_V8.has(edgeName) : edgeType !== "weak";
}

function ownerBy(owner: string, holder: string, edgeType: string | undefined, edgeName = ""): string {
  if (edgeType === "context") return `${owner.split(" > ", 1)[0]} > ${edgeName}`;
  return edgeType === "property" && edgeName.startsWith("#") ? `${holder}.${edgeName}` : owner;
}
