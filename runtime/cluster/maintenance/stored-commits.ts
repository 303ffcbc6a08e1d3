/** Reads the log and the history of a node's storage as far as its damage allows, and compares them with those of the sources. */

import { lackedCommit, type Readable, showsLastCommit, UNREADABLE } from "../../../actors/changes/old-storage.js";
import { lacking, lackText } from "../../../actors/changes/outliving.js";
import type { NodeId } from "../../../actors/transaction.js";
import type { StoreHistory, Wanted } from "../../../storage/maintenance/history.js";
import type { Target } from "../../../storage/maintenance/snapshot.js";
import { DAMAGES, type ErrorCode } from "../../api/error-codes.js";
import { AyesError, asAyesError } from "../../api/errors.js";
import { TIMED_OUT, within } from "../../async/deadline.js";
import { handled } from "../../async/handled-promises.js";
import { targetOf } from "../../nodes/node-spec.js";
import type { Supervisor } from "../../nodes/supervisor/supervisor.js";
import { examinerOf } from "../examiner/distant.js";
import type { Examiners } from "../examiner/examiner.js";
import type { Parts } from "../parts.js";

type Readers = { parts: Parts; supervisor: Supervisor; examiners: Examiners };

/** What was read, or the code of the error that has prevented it. */
type Reading = StoreHistory | ErrorCode;

const LOG: Wanted = { rows: false, changes: [] };
const LOG_AND_HISTORY: Wanted = { rows: false, changes: "places" };

/** The log and the history are bounded, so only a disk that hangs takes longer. */
const READ_WITHIN_MS = 120_000;
/** No second reading finds more after these errors. */
const ABSENT: readonly ErrorCode[] = ["unavailable", "no-store", "foreign-store"];

export async function readStorage(node: NodeId, readers: Readers): Promise<Readable> {
  const target = targetOf(readers.supervisor.child(node).spec);
  const current = await read(target, LOG_AND_HISTORY, readers);
  if (typeof current === "string") {
    const anyhow = { ...target, sinceEpoch: 0, mayBeStale: true, mayLackFrames: true };
    return ABSENT.includes(current) ? UNREADABLE : readableOf(await read(anyhow, LOG_AND_HISTORY, readers));
  }
  if (isWhole(current)) return { ...readableOf(current), hasWholeLog: true, hasWholeHistory: true };
  return { ...readableOf(current), hasWholeLog: isWhole(await read(target, LOG, readers)) };
}

function isWhole(reading: Reading): boolean {
  return typeof reading !== "string" && reading.damages.length === 0;
}

function readableOf(reading: Reading): Readable {
  if (typeof reading === "string") return UNREADABLE;
  const { records, changes, progress } = reading;
  return { ...UNREADABLE, records, changes, left: progress.left, reach: progress.reach };
}

/** Rejects if a failure says nothing about the storage, such as a shortage of memory, or a lost connection to a running node. */
async function read(target: Target, wanted: Wanted, { parts, supervisor, examiners }: Readers): Promise<Reading> {
  const { node } = target.identity;
  const examiner = examinerOf(node, parts, examiners);
  try {
    const reading = examiner.ready.then(() => examiner.open(target)).then(() => examiner.past(wanted));
    const found = await within(READ_WITHIN_MS, handled(reading));
    if (found !== TIMED_OUT) return found;
    throw new AyesError(
      "timeout",
      `the storage of ${node} was not read within ${READ_WITHIN_MS} ms. Nothing was changed`,
      { node, next: "check its disk" },
    );
  } catch (error) {
    const { code } = asAyesError(error);
    const isOfStorage = supervisor.host(node) ? DAMAGES.has(code) : !["overloaded", "closed", "timeout"].includes(code);
    if (isOfStorage) return code;
    throw error;
  } finally {
    examiner.close();
  }
}

/**
 * MEM12. Returns the running replicas that lack a commit of this one, each with the reason. Throws a `Refusal` if all of them do.
 * A running replica is read before its sources, because it may commit meanwhile.
 */
export async function outdatedSources(
  node: NodeId,
  sources: readonly NodeId[],
  readers: Readers,
): Promise<Map<NodeId, string>> {
  const outdated = new Map<NodeId, string>();
  const reading = readStorage(node, readers);
  if (readers.supervisor.host(node)) await reading;
  const [old, ...found] = await Promise.all([reading, ...sources.map((source) => readStorage(source, readers))]);
  // The copy of a damaged source fails with its own reason.
  const sound = sources.filter((_, index) => found[index]?.hasWholeHistory);
  for (const source of sound) {
    const commit = lackedCommit(old, found[sources.indexOf(source)] ?? UNREADABLE);
    if (commit) outdated.set(source, lackText(source, commit.txn, node));
  }
  if (outdated.size > 0 && outdated.size === sound.length) throw lacking(node, [...outdated.values()].join("; "));
  if (!showsLastCommit(old)) {
    const says = `the storage of ${node} is missing or too damaged to prove that the other replicas have all its commits. If their folders were put back from older copies, its new storage will lack acknowledged writes`;
    readers.parts.options.log?.({ level: "warn", event: "commits-unchecked", says, node });
  }
  return outdated;
}
