/** Verifies the stores of a cluster and compares the replicas. */

import { createHash } from "node:crypto";
import { join } from "node:path";
import type { Digest } from "../../../actors/data/file.js";
import type { Key, NodeId, Position } from "../../../actors/transaction.js";
import { DIGEST } from "../../../storage/contents/contents.js";
import type { Examination } from "../../../storage/maintenance/examination.js";
import type { Target } from "../../../storage/maintenance/snapshot.js";
import { writeVerdict } from "../../../storage/verdict.js";
import type { NodeVerdict, Task, Verification } from "../../api/cluster/repair.js";
import { asAyesError } from "../../api/errors.js";
import { shownEntry, shownText } from "../../encoding/user-keys.js";
import { type NodeSpec, targetOf } from "../../nodes/node-spec.js";
import type { ContentStatus } from "../../nodes/state/node-contents.js";
import { readShape } from "../data-folder/cluster-file.js";
import { storedSpecsOf } from "../data-folder/specs.js";
import type { ContentExamination, FlawedContent } from "../examiner/content-examination.js";
import { Examiner } from "../examiner/examiner.js";
import {
  ADVICE_FOR_RIGHTS,
  adviceFor,
  adviceForAway,
  adviceForCoordinator,
  adviceForFiles,
  adviceForLast,
  adviceForOdd,
} from "../status/advice.js";
import { readRules } from "../validators/validators.js";
import { behindIn, type UpSet, unmigratedIn } from "./completeness.js";
import { endDispute, noteComparison } from "./disagreement.js";
import { withLockedFolder } from "./folder-checks.js";

/** A store to look at. `isAway`: it is on another machine. */
export type Store = { node: NodeId; role: NodeVerdict["role"]; target: Target; isAway?: boolean };

export type VerifyParts = {
  /** Starts an examiner where the store of a node is. */
  examiner(node: NodeId): Examiner;
  task: Task;
  /** Whether replicas still disagree about a key. Not needed when the stores do not change. */
  confirm?: ((key: Key) => Promise<boolean>) | undefined;
  /** Only with membership `up-set`. */
  upSet?: UpSet | undefined;
  /** The replicas that a running cluster can copy from. Undefined if the cluster is closed. */
  running?: readonly NodeId[];
  /** Leaves out the contents of files. */
  rowsOnly?: boolean;
  /** Asks a node that runs about a content. */
  contentStatus?: (node: NodeId, digest: Digest) => Promise<ContentStatus | undefined>;
};

type Seen = Store & {
  examiner: Examiner;
  found: Examination | undefined;
  contents: ContentExamination | undefined;
  failure: NodeVerdict["damages"];
};

const SHOWN_MOST = 20;

export async function verify(stores: readonly Store[], parts: VerifyParts): Promise<Verification> {
  const seen = stores.map(
    (store): Seen => ({
      ...store,
      examiner: parts.examiner(store.node),
      found: undefined,
      contents: undefined,
      failure: [],
    }),
  );
  try {
    // All snapshots as close together as can be.
    await Promise.all(seen.map(({ examiner }) => examiner.ready));
    await Promise.all(seen.map((one) => attempt(one, () => open(one, parts.task))));
    await Promise.all(seen.map((one) => attempt(one, () => examine(one, parts.task))));
    const replicas = seen.filter(({ role }) => role === "replica");
    const behind = parts.upSet ? behindIn(replicas, parts.upSet) : new Map<NodeId, string>();
    for (const node of unmigratedIn(replicas))
      behind.set(node, "it will finish the upgrade of its storage when it starts");
    const complete = replicas.flatMap(({ node, examiner, found }) =>
      found?.damages.length === 0 && !behind.has(node) ? [{ node, examiner, found }] : [],
    );
    const differences = await differencesOf(complete, parts.confirm);
    if (!parts.rowsOnly) await examineFiles(seen, parts);
    const odd = new Set(differences.flatMap(({ nodes }) => nodes));
    const nodes = seen.map((one) => {
      const sources = complete.map(({ node }) => node).filter((node) => node !== one.node && !odd.has(node));
      const held = sources.filter((node) => parts.running?.includes(node) === false);
      return verdictOf(one, {
        isOdd: odd.has(one.node),
        behind: behind.get(one.node),
        sources,
        held,
        isAwaited: parts.upSet !== undefined && behind.size > 0,
      });
    });
    const isWhole = nodes.every((node) => node.whole || (node.behind !== undefined && node.damages.length === 0));
    return { whole: isWhole, nodes, differences: differences.map(shownEntry) };
  } finally {
    for (const { examiner } of seen) examiner.close();
  }
}

async function attempt(one: Seen, work: () => Promise<void>): Promise<void> {
  if (one.failure.length > 0) return;
  try {
    await work();
  } catch (error) {
    const { code, message } = asAyesError(error);
    // An unreachable machine, a shortage of descriptors or a closing cluster says nothing about the store.
    if (code === "unavailable" || code === "overloaded" || code === "closed") throw error;
    one.failure = [{ code, message }];
  }
}

async function open({ examiner, target }: Seen, task: Task): Promise<void> {
  const { size } = await examiner.open(target);
  task.of += size;
}

async function examine(one: Seen, task: Task): Promise<void> {
  let before = 0;
  one.found = await one.examiner.examine((rows) => {
    task.done += rows - before;
    before = rows;
  });
}

/** Checks the contents of files at replicas whose rows are right. */
async function examineFiles(seen: readonly Seen[], { task, contentStatus }: VerifyParts): Promise<void> {
  Object.assign(task, { done: 0, of: 0, unit: "bytes" });
  const looks = seen.map((one) =>
    attempt(one, async () => {
      const { node, role, examiner, found } = one;
      if (role !== "replica" || found?.damages.length !== 0) return;
      const parts = { task, contentStatus: async (digest: Digest) => contentStatus?.(node, digest) };
      one.contents = await checkContents(examiner, found.promised, parts, contentStatus && one.target);
    }),
  );
  await Promise.all(looks);
}

/** Comparison with the other replicas: whether this one differs, is behind, or can be copied from one. */
type Place = {
  isOdd: boolean;
  behind: string | undefined;
  sources: readonly NodeId[];
  held: readonly NodeId[];
  isAwaited: boolean;
};

function verdictOf(one: Seen, { isOdd, behind, sources, held, isAwaited }: Place): NodeVerdict {
  const hasSource = sources.length > 0;
  const { node, role, found, contents, failure, isAway } = one;
  const named = (found?.damages ?? []).map(({ code, message, key }) => {
    return { code, message: key === undefined ? message : `${message}: ${JSON.stringify(key)}` };
  });
  const inRows = [...failure, ...named].map(({ code, message }) => ({ code, message: shownText(message) }));
  const damages = [...inRows, ...(contents?.flawed ?? []).map(damageOf)].slice(0, SHOWN_MOST);
  const isRight = damages.length === 0 && !isOdd;
  const next = () => {
    if (failure[0]?.code === "not-writable") return ADVICE_FOR_RIGHTS;
    if (role === "coordinator") return adviceForCoordinator(node);
    if (isAway && hasSource && (isOdd || inRows.length > 0)) return adviceForAway(node);
    if (inRows.length > 0 && !hasSource && isAwaited) return adviceForLast(node);
    if (inRows.length > 0) return adviceFor(node, { complete: sources.length > held.length, held });
    return isOdd ? adviceForOdd(node, hasSource) : adviceForFiles(node);
  };
  return {
    node,
    role,
    whole: isRight && behind === undefined,
    ...(behind !== undefined && { behind }),
    ...(found && { keys: found.keys, logRecords: found.records, digest: digestOf(found) }),
    ...(found && found.promised.length > 0 && { inDoubt: found.promised.length }),
    ...(contents && { contents: contents.contents }),
    ...(contents && contents.orphans.length > 0 && { orphans: contents.orphans.slice(0, SHOWN_MOST) }),
    damages,
    ...(!isRight && { next: next() }),
  };
}

function damageOf({ path, content, flaw }: FlawedContent): NodeVerdict["damages"][number] {
  return { code: "corrupt-data", message: `file ${JSON.stringify(path)}: its content ${content.digest} ${flaw.says}` };
}

function digestOf({ digest }: Examination): string {
  return createHash("sha256").update(digest.join()).digest("hex").slice(0, 16);
}

/** A replica that is whole and has all data. */
type Complete = { node: NodeId; examiner: Examiner; found: Examination };

/** `nodes`: those that do not hold the last commit, or all when that cannot be told. */
type Difference = { key: Key; nodes: NodeId[] };

/** A hash of what each replica holds under a key; none where it is absent. */
type Held = Map<NodeId, number | undefined>;

/** Keys fall into parts; of so many parts the keys are compared at once. */
const PARTS_AT_ONCE = 8;
const DIFFERENCES_MOST = 10;

/**
 * `confirm` says whether replicas still disagree about a key. Where transactions run, two snapshots are not of one moment, and
 * a difference between them is only a hint.
 */
async function differencesOf(
  replicas: readonly Complete[],
  confirm: ((key: Key) => Promise<boolean>) | undefined,
): Promise<Difference[]> {
  const [first] = replicas;
  if (!first) return [];
  const parts = [...first.found.digest.keys()].filter((part) =>
    replicas.some(({ found }) => found.digest[part] !== first.found.digest[part]),
  );
  // A replica that has concluded what another one has only promised is ahead, not different.
  const promised = new Set(replicas.flatMap(({ found }) => found.promised));
  const disputed = new Map<Key, Held>();
  for (let start = 0; start < parts.length && disputed.size < DIFFERENCES_MOST; start += PARTS_AT_ONCE) {
    for (const [key, held] of await disputedIn(replicas, parts.slice(start, start + PARTS_AT_ONCE))) {
      if (promised.has(key) || (confirm && !(await confirm(key)))) continue;
      disputed.set(key, held);
      if (disputed.size === DIFFERENCES_MOST) break;
    }
  }
  return differencesIn(disputed, replicas);
}

async function disputedIn(replicas: readonly Complete[], parts: number[]): Promise<[Key, Held][]> {
  const all = new Map<Key, Held>();
  const entries = await Promise.all(replicas.map(({ examiner }) => examiner.entries(parts)));
  for (const [index, { node }] of replicas.entries()) {
    for (const [key, print] of entries[index] ?? []) {
      const held = all.get(key) ?? new Map(replicas.map((replica) => [replica.node, undefined]));
      all.set(key, held.set(node, print));
    }
  }
  return [...all].filter(([, held]) => new Set(held.values()).size > 1);
}

/**
 * Right is what was committed last, however few replicas hold it: a person may have forced the others to another end, or a
 * disk may have lost what it had confirmed. Only where no replica remembers a change does the majority count.
 */
async function differencesIn(disputed: ReadonlyMap<Key, Held>, replicas: readonly Complete[]): Promise<Difference[]> {
  if (disputed.size === 0) return [];
  const keys = [...disputed.keys()];
  const latest = await Promise.all(
    replicas.map(async ({ node, examiner }) => [node, new Map(await examiner.latest(keys))] as const),
  );
  return [...disputed].map(([key, held]) => {
    const changedAt = (at: ReadonlyMap<Key, Position>) => at.get(key) ?? 0;
    const last = Math.max(...latest.map(([, at]) => changedAt(at)));
    const witnesses = latest.filter(([, at]) => changedAt(at) === last).map(([node]) => held.get(node));
    const right = majorityOf(witnesses);
    return { key, nodes: [...held.keys()].filter((node) => right === undefined || held.get(node) !== right.print) };
  });
}

/** The value that more than half of the replicas hold. */
function majorityOf(prints: readonly (number | undefined)[]): { print: number | undefined } | undefined {
  const print = prints.find((one) => prints.filter((other) => other === one).length * 2 > prints.length);
  const isCommon = prints.filter((other) => other === print).length * 2 > prints.length;
  return isCommon ? { print } : undefined;
}

/** Changes no data, but keeps a wrong replica from starting. Rejects with `no-cluster` when there is none, `in-use` when it is open, `live-copy`. */
export function verifyFolder(folder: string, task: Task): Promise<Verification> {
  return withLockedFolder(folder, async () => {
    const shape = readShape(folder, {});
    // Throws if the file of validators is damaged.
    readRules(folder);
    const stores = storedSpecsOf(folder, shape).map((spec) => storeOf(spec, shape.replicas));
    const upSet = shape.membership === "up-set" ? { founders: shape.replicas, running: [], serving: [] } : undefined;
    const parts = { task, upSet, examiner: () => new Examiner() };
    const found = await verify(stores, parts);
    if (found.whole) endDispute(folder);
    if (found.differences.length === 0) return found;
    // A replica whose rows are right is a source, also if it has lost the contents of files.
    const wrong = noteComparison(folder, await verify(stores, { ...parts, rowsOnly: true }));
    for (const [node, reason] of wrong) writeVerdict(join(folder, "nodes", node), reason);
    return found;
  });
}

export function storeOf(spec: NodeSpec, replicas: readonly NodeId[]): Store {
  const role = replicas.includes(spec.self) ? "replica" : "coordinator";
  return { node: spec.self, role, target: targetOf(spec), isAway: spec.machine !== undefined };
}

/** Asks the node about a content; undefined when it does not run. */
export type FindContentStatus = (digest: Digest) => Promise<ContentStatus | undefined>;

/** The examiner has the store open, and closes it. `live` is that store, if its node may have run meanwhile. */
export async function checkContents(
  examiner: Examiner,
  promised: Key[],
  { contentStatus, task }: { contentStatus: FindContentStatus; task: Task },
  live?: Target,
): Promise<ContentExamination> {
  task.of += (await examiner.needed()).bytes;
  let before = 0;
  const found = await examiner.contents(promised, (bytes) => {
    task.done += bytes - before;
    before = bytes;
  });
  let again: Promise<Set<Digest>> | undefined;
  const flawed = await those(found.flawed, async ({ content, flaw }) => {
    const now = await contentStatus(content.digest);
    if (now) return now.needed && !(now.here && flaw.is === "missing");
    // A node removes the contents that later commits do not need, so without its answer a new snapshot decides.
    again ??= live && flawedNow(examiner, live);
    return (await again)?.has(content.digest) ?? true;
  });
  const orphans = await those(found.orphans, async (name) => {
    const now = DIGEST.test(name) ? await contentStatus(name) : undefined;
    return !now?.needed && now?.here !== false;
  });
  return { ...found, flawed, orphans };
}

/** The contents that are missing or damaged in a new snapshot. */
async function flawedNow(examiner: Examiner, target: Target): Promise<Set<Digest>> {
  await examiner.open(target);
  await examiner.needed();
  const { flawed } = await examiner.contents([], () => undefined);
  return new Set(flawed.map(({ content }) => content.digest));
}

/** One after the other: there are few. */
async function those<T>(all: readonly T[], isSo: (one: T) => Promise<boolean>): Promise<T[]> {
  const kept: T[] = [];
  for (const one of all) if (await isSo(one)) kept.push(one);
  return kept;
}
