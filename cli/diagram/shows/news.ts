/** Compares two statuses of a running cluster, and picks the frames that tell what has happened between them. */

import type { LogTailEntry, NodeStatus, Status } from "../../../runtime/api/cluster/status.js";
import type { Life } from "../../../runtime/api/cluster/tracing.js";
import { type Film, isTaken } from "../film.js";
import { ALL_TO_ALL } from "../terms.js";

/** `txns` are the transactions that have advanced, oldest first. */
export type News = { txns: string[]; lives: Life[] };

export function newsBetween(before: Status, after: Status): News {
  const txns = after.nodes.flatMap((node) => {
    const earlier = before.nodes.find(({ id }) => id === node.id);
    return newRecordsOf(earlier, node).flatMap(({ txn }) => txn ?? []);
  });
  // The first read of a trace inserts the events of earlier runs, so only the events after the last known one are new.
  const known = after.lives.findLastIndex((life) => before.lives.some((one) => isSame(one, life)));
  const lives = after.lives.slice(known + 1);
  // A crash or a restart continues the story of an open transaction, although no new record may show that.
  const struck = lives.length > 0 ? [...after.inDoubt, ...before.inDoubt].slice(0, 1).map(({ txn }) => txn) : [];
  return { txns: [...new Set([...txns, ...struck])], lives };
}

/** After a restart, the end of a log consists of replayed records, which are not new. */
function newRecordsOf(before: NodeStatus | undefined, after: NodeStatus): LogTailEntry[] {
  const known = before?.details?.logTail;
  if (!known || before.epoch !== after.epoch) return [];
  const isKnown = ({ txn, kind }: LogTailEntry) => known.some((one) => one.txn === txn && one.kind === kind);
  return (after.details?.logTail ?? []).filter((entry) => !isKnown(entry));
}

function isSame(one: Life, other: Life): boolean {
  return one.node === other.node && one.at === other.at && one.state === other.state;
}

/** The frames in which a node does more than to ask in vain. */
export function framesToReplay({ diagram, moments, flights }: Film): number[] {
  return moments.flatMap(({ first, last }, index) => {
    const number = index + 1;
    const hasRow = [...diagram.marks, ...diagram.breaks].some(({ row }) => first <= row && row <= last);
    const hasMessage = flights.some(({ arrow, leaves, arrives }) => {
      return !ALL_TO_ALL.has(arrow.body.kind) && (leaves === number || (arrives === number && isTaken(arrow)));
    });
    return hasRow || hasMessage ? [number] : [];
  });
}
