/**
 * Gives a replica a new store, made of a healthy one, while the others serve.
 *
 * A replica that lost its log has lost its promises. Every transaction takes the votes of all replicas, so another one
 * has made the same promises. Its log may replace the lost one at a moment when no coordinator can still count a vote that
 * only the lost log knew:
 *
 * 1. the damaged node is down, so coordinators refuse what is new;
 * 2. no coordinator waits for votes: each either runs, knows that the node is down and has nothing under way, or is
 *    down itself and will presume what it has not decided aborted. Nor does the program, which may count votes itself;
 * 3. now all that is or will be decided as committed is promised or concluded in the log of every healthy replica.
 *    One snapshot of one of them is the new store;
 * 4. the node replays it, is in doubt about what the other one was in doubt about, and asks like after any restart;
 * 5. it gets the contents of files when it runs.
 *
 * In an up-set only a replica that serves may be copied. One that is behind says that it may have failed last, and a copy of it
 * would agree: both would serve without what was committed since.
 *
 * A node that serves, and has lost or damaged only contents of files, keeps its store.
 */

import type { NodeId } from "../../../../actors/transaction.js";
import type { Examination } from "../../../../storage/maintenance/examination.js";
import type { Target } from "../../../../storage/maintenance/snapshot.js";
import type { Repaired, Task } from "../../../api/cluster/repair.js";
import type { Shape } from "../../../api/cluster/shape.js";
import type { ErrorCode } from "../../../api/error-codes.js";
import { AyesError } from "../../../api/errors.js";
import { poll } from "../../../async/polling.js";
import { targetOf } from "../../../nodes/node-spec.js";
import type { Child } from "../../../nodes/supervisor/child.js";
import type { Supervisor } from "../../../nodes/supervisor/supervisor.js";
import type { Commits } from "../commit/commits.js";
import { hasOwnDisk, requireDisk } from "../data-folder/own-disk.js";
import type { FlawedContent } from "../examiner/content-examination.js";
import type { Examiner, Examiners } from "../examiner/examiner.js";
import type { Mender } from "../files/mender.js";
import type { Restored, Restorer } from "../files/restorer.js";
import { lackOfRoom } from "../status/diagnosis.js";
import { lackOf, requireOthers } from "../status/serving-replicas.js";
import { giveUpLast } from "./last-in-sync.js";
import { draftOf, place } from "./placement.js";
import { StoreCopy } from "./store-copy.js";
import { requireContents } from "./survivors.js";
import { checkContents, type FindContentStatus } from "./verify.js";

export type RepairParts = {
  shape: Shape;
  supervisor: Supervisor;
  examiners: Examiners;
  task: Task;
  /** Chooses the replicas that hold the last commits. */
  soundOf(sources: readonly NodeId[]): Promise<readonly NodeId[]>;
  mender: Pick<Mender, "mend">;
  /** The client that counts votes itself. */
  commits: Pick<Commits, "restsWithout">;
  restorer: Pick<Restorer, "restored" | "mendAll">;
  /** Asks the node about a content, if it is up. */
  contentStatus: FindContentStatus;
};

/** Transactions that wait for votes end at their deadlines, usually after 5 s. */
const REST_WITHIN_MS = 15_000;
const LOST_MOST = 20;

/** Errors that no new store of one node can mend. */
const WHOLE_FOLDER: ReadonlySet<ErrorCode> = new Set(["other-version", "disk-full"]);

/**
 * Whether a cluster may open without these nodes: only what can be repaired may be missing. Without a coordinator it reads, and
 * can be saved.
 */
export function canServeWithout(lacking: readonly Child[], shape: Shape): boolean {
  // Another machine may be away for long, and comes back by itself.
  const failed = lacking.filter(({ spec, state }) => spec.machine === undefined || state !== "down");
  if (failed.length === 0) return shape.complete;
  const away = new Set(lacking.map(({ spec }) => spec.self));
  const isOwnFault = ({ spec, code }: Child): boolean =>
    !(code && WHOLE_FOLDER.has(code)) || (code === "disk-full" && hasOwnDisk(spec.folder));
  const damaged = failed.every((child) => child.state === "gave-up" && isOwnFault(child));
  // With replicas on other machines, each of them reads by itself.
  const isServed = shape.machines === undefined || !shape.coordinators.some((node) => away.has(node));
  return shape.complete && damaged && isServed && shape.replicas.some((node) => !away.has(node));
}

export async function repair(node: NodeId, force: boolean, parts: RepairParts): Promise<Repaired> {
  const { shape, supervisor } = parts;
  const runs = supervisor.host(node) !== undefined;
  if (runs && !force) {
    const flawed = await findFlaws(node, parts);
    if (flawed) return mendAll(node, flawed, parts);
  }
  requireDisk(supervisor.child(node).spec.folder);
  if (force && shape.membership === "up-set") await giveUpLast(node, supervisor);
  // Before the node is taken down, since it may be the only complete one.
  const sources = await requireOthers(node, shape.replicas, supervisor);
  if (runs) await requireContents(node, sources, supervisor);
  const rebuilt = await supervisor.replaceStorage(node, "being repaired", () => rebuild(node, force, parts), false);
  return { ...rebuilt, ...shownRestored(await parts.restorer.restored(node)) };
}

/** A repair would find nothing wrong with the data of a node that fails writes for lack of space. */
export async function refuseIfFull(node: NodeId, supervisor: Supervisor): Promise<void> {
  const lack = lackOfRoom(await supervisor.ask(node, (control) => control.inspect(true)));
  if (lack === undefined) return;
  const next = "a repair frees no space. Run `ayes status` to see what does";
  throw new AyesError("invalid", `the data of ${node} is intact, but ${lack}`, { next, node });
}

async function rebuild(node: NodeId, force: boolean, parts: RepairParts): Promise<Omit<Repaired, "contents">> {
  const { shape, supervisor, task, examiners } = parts;
  // In an up-set no transaction needs a node that is down, and the node catches up before it votes.
  if (shape.membership === "all") await rest(node, parts);
  const serving = await requireOthers(node, shape.replicas, supervisor);
  // With `force` replicas may differ, and only some may be copied.
  const sources = force ? await parts.soundOf(serving) : serving;
  const { folder, identity, sinceEpoch } = targetOf(supervisor.child(node).spec);
  const epoch = () => sinceEpoch;
  const newcomer = new StoreCopy({ folder: draftOf(folder), identity, epoch, task, supervisor, examiners });
  try {
    const { source, keys, records } = await newcomer.copy(sources);
    const kept = place(folder, "damaged");
    return { node, source, keys, logRecords: records, ...(kept !== undefined && { kept }) };
  } finally {
    newcomer.close();
  }
}

/**
 * Examines a node that serves. Returns the contents that are wrong if nothing else is, and undefined if it needs a new store.
 * Rejects with `invalid` when nothing is wrong.
 */
async function findFlaws(node: NodeId, parts: RepairParts): Promise<FlawedContent[] | undefined> {
  const { task, contentStatus } = parts;
  const examiner = parts.examiners.start();
  try {
    const found = await examine(examiner, targetOf(parts.supervisor.child(node).spec));
    if (!found) return undefined;
    Object.assign(task, { done: 0, of: 0, unit: "bytes" });
    const { flawed } = await checkContents(examiner, found.promised, { task, contentStatus });
    if (flawed.length > 0) return flawed;
  } finally {
    examiner.close();
  }
  await refuseIfFull(node, parts.supervisor);
  const lack = await lackOf(node, parts.supervisor);
  const detail =
    lack === undefined ? `${node} is up and its data is intact` : `${node} has no damaged rows, and ${lack}`;
  throw new AyesError("invalid", detail, { next: `to rebuild it anyway, run \`ayes repair ${node} force\``, node });
}

/** Undefined when its rows are damaged or cannot be read. */
async function examine(examiner: Examiner, target: Target): Promise<Examination | undefined> {
  try {
    await examiner.open(target);
    const found = await examiner.examine();
    return found.damages.length > 0 ? undefined : found;
  } catch {
    return undefined;
  }
}

/** Brings back what is lost or damaged, while the node serves. */
async function mendAll(node: NodeId, flawed: readonly FlawedContent[], { mender }: RepairParts): Promise<Repaired> {
  const restored: Restored = { contents: 0, lost: [] };
  for (const { path, content } of flawed) {
    const fate = await mender.mend(node, content);
    if (fate === "lost") restored.lost.push(path);
    else if (fate === "mended") restored.contents += 1;
  }
  return { node, keys: 0, logRecords: 0, ...shownRestored(restored) };
}

export function shownRestored({ contents, lost }: Restored): Pick<Repaired, "contents" | "lost"> {
  return { contents, ...(lost.length > 0 && { lost: lost.slice(0, LOST_MOST) }) };
}

/** Replicas on other machines get no request from a program that counts votes, so `commits` is not asked about them. */
type Resting = Pick<RepairParts, "supervisor"> & Partial<Pick<RepairParts, "commits">>;

/**
 * Waits until no node waits for votes; it stays so while this one is down. Other transactions may be in doubt, which would
 * stop a change of members.
 */
export async function rest(node: NodeId, { supervisor, commits }: Resting): Promise<void> {
  const others = supervisor
    .children()
    .map(({ spec }) => spec.self)
    .filter((other) => other !== node);
  const rests = async (other: NodeId): Promise<boolean> => {
    const host = supervisor.host(other);
    // A node that is down has forgotten what it had not decided.
    if (!host) return true;
    return host.control.call((control) => control.restsWithout(node)).catch(() => false);
  };
  const allRest = async (): Promise<boolean> =>
    (await Promise.all(others.map(rests))).every(Boolean) && commits?.restsWithout(node) !== false;
  if (await poll(allRest, Boolean, REST_WITHIN_MS)) return;
  throw new AyesError("unavailable", `transactions that began without ${node} are still in progress`, {
    next: "try again in a moment",
    node,
  });
}
