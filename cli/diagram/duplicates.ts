/** Finds messages that tell their receiver nothing new. The player leaves them out, and the sequence diagram keeps them. */

import type { Arrow, Diagram } from "./diagram.js";

const NEVER = Number.POSITIVE_INFINITY;

export function isDuplicate(arrow: Arrow, diagram: Diagram): boolean {
  if (arrow.isLost) return false;
  switch (arrow.body.kind) {
    case "decide":
      // A coordinator that repeats its decision unasked still needs the acknowledgement.
      return (
        knowsOutcome(arrow.target, arrow.arrives, diagram) &&
        (isPeer(arrow.source, diagram) || (questionBefore(arrow, diagram) !== undefined && isRepeated(arrow, diagram)))
      );
    case "ack":
      return isPeer(arrow.target, diagram) || isRepeated(arrow, diagram);
    case "inquire":
      return isOvertaken(arrow, diagram);
    case "undecided": {
      const question = questionBefore(arrow, diagram);
      return question !== undefined && isOvertaken(question, diagram);
    }
    default:
      return false;
  }
}

/** Whether an earlier copy can stand for a later one. A copy that has arrived gives way only to another one that has. */
export function replaces(earlier: Arrow, later: Arrow): boolean {
  return !earlier.isLost && (earlier.takenAt !== undefined || later.takenAt === undefined);
}

function isPeer(lane: string, { participants, coordinator }: Diagram): boolean {
  return lane !== coordinator && participants.includes(lane);
}

/** Only the last record counts, because a crash can take back an earlier one. */
function knowsOutcome(lane: string, before: number | undefined, { marks, turns }: Diagram): boolean {
  const known = marks.findLast((mark) => mark.lane === lane && mark.record.kind === "concluded");
  return known !== undefined && (turns[known.row]?.number ?? NEVER) < (before ?? NEVER);
}

function questionBefore({ leaves, target }: Arrow, { arrows }: Diagram): Arrow | undefined {
  return arrows.find(({ body, source, arrives }) => body.kind === "inquire" && source === target && arrives === leaves);
}

/** The turn of the coordinator's last crash or restart before a message left, or -1. */
function restartBefore({ leaves }: Arrow, { breaks, turns, coordinator }: Diagram): number {
  const own = breaks.flatMap(({ lane, row }) => (lane === coordinator ? (turns[row]?.number ?? []) : []));
  return own.findLast((turn) => turn < leaves) ?? -1;
}

/** Whether an earlier copy got through, or still can. A coordinator forgets the copies from before its crash. */
function isRepeated(arrow: Arrow, diagram: Diagram): boolean {
  const since = restartBefore(arrow, diagram);
  return diagram.arrows.some((one) => {
    const { source, target, body, leaves } = one;
    const isSame = source === arrow.source && target === arrow.target && body.kind === arrow.body.kind;
    return isSame && replaces(one, arrow) && since < leaves && leaves < arrow.leaves;
  });
}

/** Participants ask as soon as their coordinator is back. Its COMMIT, which needs no question, usually arrives first. */
function isOvertaken(question: Arrow, diagram: Diagram): boolean {
  const { source, leaves, arrives } = question;
  const restart = restartBefore(question, diagram);
  if (restart < 0 || diagram.timeouts.includes(leaves)) return false;
  const isTold = diagram.arrows.some((one) => {
    const isDecision = one.body.kind === "decide" && one.source === diagram.coordinator && one.target === source;
    return isDecision && !one.isLost && restartBefore(one, diagram) === restart && !questionBefore(one, diagram);
  });
  return isTold && (arrives === undefined || knowsOutcome(source, arrives, diagram));
}
