/**
 * Repairs a node. A replica that serves, and has only lost or damaged contents of files, keeps its storage. Any other node gets
 * new storage by a procedure of `actors/changes/`.
 */

import { dirname } from "node:path";
import { repair as copyReplica } from "../../../actors/changes/changes.js";
import { resumeWithoutLost } from "../../../actors/changes/outliving.js";
import { rebuildLog } from "../../../actors/changes/rebuilt-log.js";
import type { NodeId } from "../../../actors/transaction.js";
import type { Examination } from "../../../storage/maintenance/examination.js";
import type { Target } from "../../../storage/maintenance/snapshot.js";
import type { Repaired, Task } from "../../api/cluster/repair.js";
import type { Shape } from "../../api/cluster/shape.js";
import type { ErrorCode } from "../../api/error-codes.js";
import { AyesError } from "../../api/errors.js";
import { targetOf } from "../../nodes/node-spec.js";
import type { Child } from "../../nodes/supervisor/child.js";
import type { Supervisor } from "../../nodes/supervisor/supervisor.js";
import { compact } from "../../support/defined-properties.js";
import { hasOwnDisk, requireDisk } from "../data-folder/own-disk.js";
import { requireRoomToRepair } from "../data-folder/room-for-copy.js";
import type { FlawedContent } from "../examiner/content-examination.js";
import type { Examiner } from "../examiner/examiner.js";
import type { Restored } from "../files/restorer.js";
import { adviceForAway } from "../status/advice.js";
import { lackOfRoom } from "../status/diagnosis.js";
import { lackOf } from "../status/serving-replicas.js";
import { requireLost } from "./coordinator-log.js";
import { isDisputed } from "./disagreement.js";
import { requireVacant } from "./machine-changes.js";
import { draftOf } from "./placement.js";
import { Site, type SiteParts } from "./site.js";
import { bytesToCopy } from "./store-copy.js";
import { checkContents, type FindContentStatus } from "./verify.js";

export type RepairParts = SiteParts & {
  task: Task;
  /** Chooses the replicas that hold the last commits. */
  soundOf(sources: readonly NodeId[]): Promise<NodeId[]>;
  /** Asks the node about a content, if it is up. */
  contentStatus: FindContentStatus;
};

const LOST_MOST = 20;

/** Errors that no new store of one node can mend. */
const WHOLE_FOLDER: ReadonlySet<ErrorCode> = new Set(["other-version", "disk-full"]);

/**
 * Whether a cluster may open without these nodes: only what can be repaired may be missing. Without a coordinator it reads, and
 * can be saved. `isRebuilt`: the log of the coordinator of several machines is about to be rebuilt.
 */
export function canServeWithout(lacking: readonly Child[], shape: Shape, isRebuilt: boolean): boolean {
  // Another machine may be away for long, and comes back by itself.
  const failed = lacking.filter(({ spec, state }) => spec.machine === undefined || state !== "down");
  if (failed.length === 0) return shape.complete;
  const away = new Set(failed.map(({ spec }) => spec.self));
  const isOwnFault = ({ spec, code }: Child): boolean =>
    !(code && WHOLE_FOLDER.has(code)) || (code === "disk-full" && hasOwnDisk(spec.folder));
  const damaged = failed.every((child) => child.state === "gave-up" && isOwnFault(child));
  // With replicas on other machines, each of them reads by itself.
  const isServed = shape.machines === undefined || isRebuilt || !shape.coordinators.some((node) => away.has(node));
  return shape.complete && damaged && isServed && shape.replicas.some((node) => !away.has(node));
}

export async function repairCoordinator(node: NodeId, force: boolean, around: RepairParts): Promise<Repaired> {
  const child = around.supervisor.child(node);
  await requireLost(child, () => around.examiners.start());
  requireDisk(child.spec.folder);
  const site = new Site(around, { task: around.task });
  const logRecords = await site.run((layout) => rebuildLog(node, layout, force));
  return { node, keys: 0, logRecords, contents: 0, ...compact({ kept: site.kept }) };
}

export async function repairHere(node: NodeId, force: boolean, around: RepairParts): Promise<Repaired> {
  const { parts, supervisor, files, task, soundOf } = around;
  const runs = supervisor.host(node) !== undefined;
  if (runs && !force) {
    const flawed = await findFlaws(node, around);
    if (flawed) return mendAll(node, flawed, around);
  }
  const { folder } = supervisor.child(node).spec;
  requireDisk(folder);
  const check = async (sources: readonly NodeId[]): Promise<void> =>
    requireRoomToRepair(await bytesToCopy(folder, sources, supervisor), dirname(draftOf(folder)));
  const site = new Site(around, { task, check, soundOf, replaced: force ? undefined : node });
  if (parts.shape.membership === "up-set")
    await site.run(() => resumeWithoutLost({ forced: force ? node : undefined }));
  // The replicas may differ, and then only some of them may be copied.
  const source = await site.run((layout) => copyReplica(node, layout, force || isDisputed(parts.folder), force));
  const { keys, records: logRecords } = site.copied;
  const copied = { node, source, keys, logRecords, ...compact({ kept: site.kept }) };
  return { ...copied, ...shownRestored(await files.restorer.restored(node, true)) };
}

/** A replica on another machine that is up only gets the contents of files that it has lost. */
export async function repairAway(node: NodeId, force: boolean, around: RepairParts): Promise<Repaired> {
  const { parts, supervisor, files, task, soundOf } = around;
  const { shape, distance } = parts;
  if (distance && supervisor.host(node) === undefined) {
    const at = distance.machines[node] ?? "";
    const check = async (): Promise<void> => void (await requireVacant(node, at, shape.cluster, distance, true));
    const site = new Site(around, { task, at, soundOf, check, replaced: force ? undefined : node });
    const source = await site.run((layout) => copyReplica(node, layout, isDisputed(parts.folder), force));
    const { keys = 0, logRecords = 0 } = (await supervisor.ask(node, (control) => control.inspect()))?.details ?? {};
    return { node, source, keys, logRecords, ...shownRestored(await files.restorer.restored(node, true)) };
  }
  const mended = await files.restorer.mendAll(node);
  if (mended.contents + mended.lost.length > 0) return { node, keys: 0, logRecords: 0, ...shownRestored(mended) };
  const next = `to rebuild its storage anyway, ${adviceForAway(node)}`;
  await refuseIfFull(node, supervisor);
  throw new AyesError("invalid", `${node} is up and all its files are intact`, { next, node });
}

/** A repair would find nothing wrong with the data of a node that fails writes for lack of space. */
async function refuseIfFull(node: NodeId, supervisor: Supervisor): Promise<void> {
  const lack = lackOfRoom(await supervisor.ask(node, (control) => control.inspect(true)));
  if (lack === undefined) return;
  const next = "a repair frees no space. Run `ayes status` to see what does";
  throw new AyesError("invalid", `the data of ${node} is intact, but ${lack}`, { next, node });
}

/**
 * Examines a node that serves. Returns the contents that are wrong if nothing else is, and undefined if it needs a new store.
 * Rejects with `invalid` when nothing is wrong.
 */
async function findFlaws(node: NodeId, parts: RepairParts): Promise<FlawedContent[] | undefined> {
  const { task, contentStatus } = parts;
  const examiner = parts.examiners.start();
  try {
    const target = targetOf(parts.supervisor.child(node).spec);
    const found = await examine(examiner, target);
    if (!found) return undefined;
    Object.assign(task, { done: 0, of: 0, unit: "bytes" });
    const { flawed } = await checkContents(examiner, found.promised, { task, contentStatus }, target);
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
async function mendAll(
  node: NodeId,
  flawed: readonly FlawedContent[],
  { files, supervisor }: RepairParts,
): Promise<Repaired> {
  // A damaged content gives its room back when it is replaced.
  const missing = flawed.reduce((sum, { content, flaw }) => sum + (flaw.is === "missing" ? content.size : 0), 0);
  requireRoomToRepair(missing, supervisor.child(node).spec.folder);
  const restored: Restored = { contents: 0, lost: [] };
  for (const { path, content } of flawed) {
    const fate = await files.mender.mend(node, content);
    if (fate === "lost") restored.lost.push(path);
    else if (fate === "mended") restored.contents += 1;
  }
  return { node, keys: 0, logRecords: 0, ...shownRestored(restored) };
}

function shownRestored({ contents, lost }: Restored): Pick<Repaired, "contents" | "lost"> {
  return { contents, ...(lost.length > 0 && { lost: lost.slice(0, LOST_MOST) }) };
}
