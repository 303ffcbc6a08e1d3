/**
 * Finds replicas of an up-set that lack commits of others, from their stores. One that failed before others did is behind: it
 * is neither damaged nor different, and does not count when replicas disagree.
 */

import { type Founders, lastToFail, type MemberReport } from "../../../actors/membership/view.js";
import type { NodeId } from "../../../actors/transaction.js";
import type { Examination } from "../../../storage/maintenance/examination.js";

/** A replica, and what was found in its store, if that could be read. */
export type Looked = { node: NodeId; found: Examination | undefined };

/** Founders and live nodes of an up-set. No node runs when the folder is not in use. */
export type UpSet = { founders: Founders; running: readonly NodeId[]; serving: readonly NodeId[] };

/** Returns the replicas that are behind, or may be, and how they catch up. */
export function behindIn(replicas: readonly Looked[], { founders, running, serving }: UpSet): Map<NodeId, string> {
  const reports = replicas.flatMap(reportOf);
  const { last, known } = lastToFail(reports, founders);
  const newest = Math.max(0, ...reports.map(({ number }) => number));
  const sound = new Set(replicas.flatMap(({ node, found }) => (found?.damages.length === 0 ? [node] : [])));
  const missing = last.filter((node) => !known.includes(node));
  const isComplete = ({ node, number }: MemberReport) =>
    serving.includes(node) || (missing.length === 0 && last.includes(node) && number === newest);
  const howFor = (node: NodeId) => {
    if (serving.length > 0) return running.includes(node) ? "it is catching up" : "it will catch up when it starts";
    const awaited = missing.length > 0 ? missing : last;
    const mustWait = running.includes(node) || !awaited.some((other) => sound.has(other));
    return mustWait ? `it is waiting for ${awaited.join(", ")}` : "it will catch up when it starts";
  };
  const behind = reports.filter((report) => sound.has(report.node) && !isComplete(report));
  return new Map(behind.map(({ node }) => [node, howFor(node)]));
}

/** Returns the replicas that an interrupted migration has not reached or finished. Their rows differ from migrated rows. */
export function unmigratedIn(replicas: readonly Looked[]): NodeId[] {
  if (replicas.every(({ found }) => found?.hasInlineExpiries === undefined)) return [];
  return replicas.flatMap(({ node, found }) => (found?.damages.length === 0 && !found.hasInlineExpiries ? [node] : []));
}

/** Ignores a damaged log: it may lack the last change of the up-set. */
function reportOf({ node, found }: Looked): MemberReport[] {
  if (!found || found.damages.some(({ code }) => code === "corrupt-log")) return [];
  if (!found.upSet && found.damages.length > 0) return [];
  const { number, up } = found.upSet ?? { number: 0, up: [] };
  return [{ node, number, up, inDoubt: false }];
}
