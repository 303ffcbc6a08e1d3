/** Divides a diagram into moments that can be played one after the other: what happens in one does not depend on itself. */

import { stillPrepared } from "./account.js";
import { CLIENT } from "./causality.js";
import type { Arrow, Diagram, Turn } from "./diagram.js";
import { isDuplicate } from "./duplicates.js";
import { LONG_MS, QUESTIONS } from "./folding.js";
import type { RowNumber } from "./rows.js";

/** Rows that are seen at once. */
export type Moment = {
  first: RowNumber;
  last: RowNumber;
  turns: readonly Event[];
  /** Its place in a round of questions: all ask, all are asked, all hear that nobody knows. */
  inRound?: number;
};

/** A message that is on its way after the moment `leaves`, until the moment `arrives`. Moments count from 1. */
export type Flight = {
  arrow: Arrow;
  leaves: number;
  arrives: number;
  /** In a race, the client whose transaction the message belongs to. */
  owner?: string;
};

export type Film = { diagram: Diagram; moments: readonly Moment[]; flights: readonly Flight[] };

/** A turn with its rows and its time. If the turn has no row of its own, `last` is the row before `first`. */
type Event = Turn & { first: RowNumber; last: RowNumber; ms: number };

const IN_A_ROUND = 3;

/** With `isStepwise`, no two turns share a moment. */
export function filmOf(diagram: Diagram, { isStepwise = false } = {}): Film {
  const arrows = diagram.arrows.filter((arrow) => !isDuplicate(arrow, diagram));
  return { ...divided({ ...diagram, arrows }, isStepwise), diagram };
}

function divided(diagram: Diagram, isStepwise: boolean): Film {
  const groups: Event[][] = [];
  for (const event of eventsIn(diagram)) {
    const open = groups.at(-1);
    if (open && !isStepwise && isAtOnce(event, open, diagram)) open.push(event);
    else groups.push([event]);
  }
  const moments = runsOf(groups, diagram).flatMap((run) =>
    !diagram.trace.stepped && isRound(run.flat(), diagram) ? roundOf(run.flat(), diagram) : run.map(momentOf),
  );
  return withoutIdle(moments, diagram);
}

/** Joins groups that follow each other closely and have nothing but questions. */
function runsOf(groups: readonly Event[][], diagram: Diagram): Event[][][] {
  const asks = (turns: readonly Event[]) => turns.every((turn) => onlyAsks(turn, diagram) && !isAlone(turn, diagram));
  const timeOf = (turns: readonly Event[] = []) => turns[0]?.ms ?? 0;
  const runs: Event[][][] = [];
  for (const group of groups) {
    const run = runs.at(-1);
    if (run && asks(group) && asks(run[0] ?? []) && timeOf(group) - timeOf(run[0]) <= LONG_MS) run.push(group);
    else runs.push([group]);
  }
  return runs;
}

function momentOf(turns: readonly Event[]): Moment {
  return { turns, first: turns[0]?.first ?? 0, last: turns.at(-1)?.last ?? 0 };
}

/** Whether nodes ask and answer each other in these events. Who was a millisecond earlier there is of no interest. */
function isRound(turns: readonly Event[], diagram: Diagram): boolean {
  const isHere = (number: number | undefined) => turns.some((turn) => turn.number === number);
  const answers = diagram.arrows.filter(({ body, arrives }) => body.kind === "undecided" && isHere(arrives));
  const isAsked = diagram.arrows.some(({ body, arrives }) => body.kind === "inquire" && isHere(arrives));
  return isAsked && answers.length > 0 && turns.length >= IN_A_ROUND && turns.every((turn) => onlyAsks(turn, diagram));
}

/** It begins with their arrival if all questions were sent earlier. */
function roundOf(turns: readonly Event[], { arrows }: Diagram): Moment[] {
  const isSentHere = arrows.some(
    ({ body, leaves }) => body.kind === "inquire" && turns.some(({ number }) => number === leaves),
  );
  const places = isSentHere ? [0, 1, 2] : [1, 2];
  const border = (part: number) => Math.floor((part * turns.length) / places.length);
  return places.map((inRound, part) => ({ ...momentOf(turns.slice(border(part), border(part + 1))), inRound }));
}

/** A moment in which nothing would be seen becomes a part of its neighbour. */
function withoutIdle(moments: readonly Moment[], diagram: Diagram): Film {
  const flights = diagram.arrows.flatMap((arrow) => flightOf(arrow, moments, diagram));
  const idle = moments.findIndex((moment, index) => {
    const isWritten = diagram.marks.some(({ row }) => moment.first <= row && row <= moment.last);
    const moves = flights.some(
      ({ arrow, leaves, arrives }) =>
        leaves === index + 1 || (arrives === index + 1 && (isTaken(arrow) || arrow.droppedAt !== undefined)),
    );
    return moment.inRound === undefined && !isWritten && !moves && !isAlone(moment, diagram);
  });
  const place = Math.max(0, idle - 1);
  const [one, other] = moments.slice(place);
  if (idle < 0 || !one || !other) return { diagram, moments, flights };
  const both = { ...other, ...one, ...momentOf([...one.turns, ...other.turns]) };
  return withoutIdle([...moments.slice(0, place), both, ...moments.slice(place + 2)], diagram);
}

export function isTaken({ takenAt }: Arrow): boolean {
  return takenAt !== undefined;
}

/** A long wait that was folded away is an event of its own. */
function eventsIn(diagram: Diagram): Event[] {
  const { turns, folds, times } = diagram;
  const isFold = (row: RowNumber) => folds.some((fold) => fold.row === row && fold.ms > LONG_MS);
  const events: Event[] = [];
  for (const [row, turn] of turns.entries()) {
    const last = events.at(-1);
    if (last?.number === turn.number && !isFold(row) && !isFold(row - 1)) last.last = row;
    else events.push({ ...turn, first: row, last: row, ms: times[row] ?? 0 });
  }
  return [...events, ...rowlessIn(diagram)].sort((one, other) => one.number - other.number);
}

/** A message has one row, at one of its ends. The turn at its other end is an event too, such as a resend after a timeout. */
function rowlessIn({ turns, arrows, trace }: Diagram): Event[] {
  const isClientTraced = trace.steps.some(({ node }) => node === CLIENT);
  const known = new Set(turns.map(({ number }) => number));
  const ends = arrows.flatMap(({ source, target, leaves, arrives, droppedAt, droppedMs, sentAt, takenAt }) => [
    { number: leaves, lane: source, ms: sentAt },
    { number: arrives ?? droppedAt ?? -1, lane: target, ms: takenAt ?? droppedMs ?? sentAt },
  ]);
  return ends.flatMap((end): Event[] => {
    const last = turns.findLastIndex(({ number }) => number < end.number);
    if (known.has(end.number) || end.number < 0 || (last < 0 && !isClientTraced)) return [];
    known.add(end.number);
    return [{ ...end, first: last + 1, last }];
  });
}

/** Whether an event joins those before it: then it neither follows from one of them nor from what its node did there. */
function isAtOnce(event: Event, open: readonly Event[], diagram: Diagram): boolean {
  const { arrows, trace } = diagram;
  const [first = event] = open;
  if ([event, first].some((one) => isAlone(one, diagram))) return false;
  const losses = [first, event].filter(({ number }) => arrows.some(({ droppedAt }) => droppedAt === number));
  if (losses.length > 0) return losses.length === 2 && event.ms - first.ms <= LONG_MS;
  if (!trace.stepped && isAftermath(first, event, diagram)) return true;
  if (event.ms - first.ms > LONG_MS) return false;
  if (arrows.some(({ arrives, leaves }) => arrives === event.number && leaves >= first.number)) return false;
  // A stepped trace shows one action of a person in one frame, even if a node takes several steps in it.
  return trace.stepped !== undefined || !open.some((one) => one.lane === event.lane && hasActed(one, diagram));
}

/** Crashes, restarts and long waits. */
function isAlone({ first, last }: Pick<Moment, "first" | "last">, { breaks, folds }: Diagram): boolean {
  return [...breaks, ...folds.filter(({ ms }) => ms > LONG_MS)].some(({ row }) => first <= row && row <= last);
}

/** Whether nothing is written in a turn, and nothing is said but questions and answers that do not help. */
function onlyAsks({ number, first, last }: Event, { marks, arrows }: Diagram): boolean {
  const own = arrows.filter(({ leaves, arrives }) => leaves === number || arrives === number);
  return !marks.some(({ row }) => first <= row && row <= last) && own.every(({ body }) => QUESTIONS.has(body.kind));
}

/** Acknowledgements and late copies are one moment, once the client and all participants know the outcome. */
function isAftermath(first: Event, event: Event, { marks, arrows, breaks }: Diagram): boolean {
  const known = marks.findLast(({ record }) => record.kind !== "ended");
  // After a restart, the repeated COMMIT and its acknowledgements are what there is to see.
  if (known && breaks.some(({ row }) => row > known.row)) return false;
  const answer = arrows.find(({ body }) => body.kind === "outcome" && body.standing.state !== "undecided");
  const isOver = marks.at(-1)?.record.kind === "ended" && known !== undefined && known.row < first.first;
  return isOver && (answer?.leaves ?? -1) < first.number && (answer?.arrives ?? -1) < event.number;
}

/** Whether a node did more in a turn than to take messages. */
function hasActed({ number, first, last }: Event, { marks, arrows }: Diagram): boolean {
  return marks.some(({ row }) => first <= row && row <= last) || arrows.some(({ leaves }) => leaves === number);
}

function flightOf(arrow: Arrow, moments: readonly Moment[], diagram: Diagram): Flight[] {
  // The other half of it has been sent.
  if (arrow.part === "taken") return [];
  const at = (turn: number, inRound: number) => {
    const index = moments.findLastIndex(({ turns }) => (turns[0]?.number ?? 0) <= turn);
    const place = moments[index]?.inRound;
    return index + 1 + (place !== undefined && QUESTIONS.has(arrow.body.kind) ? inRound - place : 0);
  };
  const sentAs = arrow.body.kind === "undecided" ? 1 : 0;
  const leaves = at(arrow.leaves, sentAs);
  if (arrow.droppedAt !== undefined) return [{ arrow, leaves, arrives: at(arrow.droppedAt, 0) }];
  if (arrow.isLost) return [{ arrow, leaves, arrives: Math.max(leaves + 1, deathOf(arrow, moments, diagram)) }];
  if (arrow.arrives === undefined) {
    if (isSuperseded(arrow, diagram)) return [];
    // Nobody here can know when one that is unseen took it.
    const isUnseen = diagram.lanes.some(({ id, isUnseen }) => id === arrow.target && isUnseen);
    return [{ arrow, leaves, arrives: isUnseen ? leaves + 1 : Number.POSITIVE_INFINITY }];
  }
  const arrives = Math.max(leaves + 1, at(arrow.arrives, sentAs + 1));
  return arrives > moments.length ? [] : [{ arrow, leaves, arrives }];
}

/** A trace may end while a needless copy of a message is in flight. Such a copy would stand in the last frame for ever. */
function isSuperseded({ body }: Arrow, { marks, trace, end }: Diagram): boolean {
  if (trace.stepped || end.outcome === "undecided" || stillPrepared(trace.steps).length > 0) return false;
  if (body.kind === "ack") return marks.some(({ record }) => record.kind === "ended");
  return body.kind === "decide" || body.kind === "consult" || QUESTIONS.has(body.kind);
}

/** The moment at which the first end of a message goes down; 0 if its target was down before. */
function deathOf({ row, source, target }: Arrow, moments: readonly Moment[], { breaks }: Diagram): number {
  const isDown = breaks.findLast((one) => one.lane === target && one.row <= row)?.up === false;
  const next = breaks.find((one) => one.row > row && !one.up && [source, target].includes(one.lane));
  return next && !isDown ? moments.findIndex(({ first, last }) => first <= next.row && next.row <= last) + 1 : 0;
}
