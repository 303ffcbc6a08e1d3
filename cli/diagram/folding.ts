/** Folds what repeats in a diagram after its first round: a participant in doubt asks again and again. */

import type { Message } from "../../actors/message.js";
import type { Step } from "../../runtime/api/cluster/tracing.js";
import type { Arrow, Diagram, Fold } from "./diagram.js";
import { isDuplicate, replaces } from "./duplicates.js";
import type { RowNumber } from "./rows.js";
import { spanText } from "./spans.js";
import { messageLabel } from "./terms.js";

/** Fewer repetitions stay. */
const FEW = 3;
/** With more lanes a round is long: then one question of each is enough. */
const MANY_LANES = 6;
/** What takes longer, in milliseconds, is a wait. */
export const LONG_MS = 250;
export const QUESTIONS: ReadonlySet<string> = new Set(["inquire", "undecided"]);

/** The diagram with one row for all repetitions between two records or crashes. */
export function folded(diagram: Diagram): Diagram {
  const runs = runsIn(diagram).filter((run) => run.length >= FEW);
  return runs.length === 0 ? diagram : without(diagram, runs.flat(), runs);
}

/**
 * The outline of a crash: the first question with its answers, one band for all other questions, and no needless copy of a
 * decision or an ACK. A film needs every participant's question, so it is made from `folded` instead.
 */
export function outlined(diagram: Diagram): Diagram {
  const { breaks, coordinator } = diagram;
  if (breaks.length === 0) return folded(diagram);
  // A message that is drawn in two halves stays.
  const arrows = diagram.arrows.filter(({ part, arrives }) => part === "whole" || arrives === undefined);
  const ofKind = (...kinds: string[]): Arrow[] => arrows.filter(({ body }) => kinds.includes(body.kind));
  const earlier = ({ row, source, target, body }: Arrow): Arrow[] =>
    ofKind(body.kind).filter((one) => one.row < row && one.source === source && one.target === target);
  // A crash can take back what a node has received, and then the node needs the message again.
  const crashesBefore = ({ row }: Arrow): number =>
    breaks.filter((one) => one.row < row && !one.up && one.state !== "starting").length;
  const isCopy = (arrow: Arrow): boolean =>
    earlier(arrow).some(
      (one) => replaces(one, arrow) && one.note === arrow.note && crashesBefore(one) === crashesBefore(arrow),
    );
  const copies = ofKind("decide", "ack").filter((arrow) => isCopy(arrow) || isDuplicate(arrow, diagram));
  // A coordinator sends its first COMMIT unasked, also after a restart.
  const isUnasked = (arrow: Arrow): boolean =>
    arrow.source === coordinator &&
    messageLabel(arrow.body) === "COMMIT" &&
    earlier(arrow).every(({ epoch }) => epoch !== arrow.epoch);
  const replies = ofKind("decide").filter((arrow) => !copies.includes(arrow) && !isUnasked(arrow));
  const asker = ofKind("undecided")[0]?.target ?? ofKind("inquire")[0]?.source;
  const isShown = (arrow: Arrow): boolean =>
    ((arrow.body.kind === "inquire" ? arrow.source : arrow.target) === asker && earlier(arrow).length === 0) ||
    replies.some(({ leaves, target }) => leaves === arrow.arrives && target === arrow.source);
  const rest = ofKind(...QUESTIONS).flatMap((arrow) => (isShown(arrow) ? [] : arrow.row));
  // Questions after the restart are not part of the wait, so the band ends before it.
  const restart = breaks.findLast(({ state }) => state === "starting")?.row ?? 0;
  const waiting = rest.filter((row) => row < restart);
  const band = waiting.length > 0 ? waiting : rest;
  return folded(without(diagram, [...rest, ...copies.map(({ row }) => row)], [band]));
}

/** Removes rows. The last row of each run remains, as a band that describes the run. */
function without(diagram: Diagram, removed: readonly RowNumber[], runs: readonly RowNumber[][]): Diagram {
  const within = new Set(removed);
  const last = new Set(runs.map((run) => run.at(-1)));
  const rows = Array.from({ length: diagram.rows }, (_, row) => row);
  const kept = rows.filter((row) => !within.has(row) || last.has(row));
  const place = (row: RowNumber) => kept.findLastIndex((one) => one <= row);
  const folds = runs.flatMap((run): Fold[] => {
    const repeated = repetitionOf(run, diagram);
    return repeated ? [{ row: run.at(-1) ?? 0, left: run.length, ms: msOf(run, diagram), ...repeated }] : [];
  });
  return {
    ...moved({ ...diagram, folds: [...diagram.folds, ...folds] }, within, place),
    rows: kept.length,
    times: kept.map((row) => diagram.times[row] ?? 0),
    turns: kept.flatMap((row) => diagram.turns[row] ?? []),
  };
}

/** A client without a reply polls for the outcome. The polls that learn nothing would hide the protocol from a learner. */
export function withoutPolls(step: Step): Step[] {
  const asks = step.inputs.flatMap((event) =>
    event.kind === "message" && event.body.kind === "ask" ? [event.body] : [],
  );
  const answers = (body: Message, ask: Message) =>
    body.kind === "outcome" &&
    ask.kind === "ask" &&
    body.request === ask.request &&
    body.standing.state === "undecided";
  const isVain = (ask: Message) => step.messages.some(({ body }) => answers(body, ask));
  const inputs = step.inputs.filter((event) => event.kind !== "message" || !isVain(event.body));
  const messages = step.messages.filter(({ body }) => !asks.some((ask) => answers(body, ask)));
  const isEmpty = messages.length + step.records.length === 0 && !inputs.some(({ kind }) => kind === "message");
  return isEmpty ? [] : [{ ...step, inputs, messages }];
}

/** Rows with a message that has gone from there to there before, with the same words and no better luck. */
function repeatedIn({ arrows, lanes }: Diagram): RowNumber[] {
  const seen = new Map<string, boolean>();
  return arrows.flatMap((arrow) => {
    if (arrow.part === "taken") return [];
    const isTaken = arrow.takenAt !== undefined;
    const about = roundOf(arrow, lanes.length);
    const isRepeated = seen.get(about) === true || seen.get(about) === isTaken;
    seen.set(about, seen.get(about) === true || isTaken);
    return isRepeated ? [arrow.row] : [];
  });
}

function roundOf({ source, target, note, body, epoch }: Arrow, lanes: number): string {
  const isOneOfMany = lanes > MANY_LANES && QUESTIONS.has(body.kind);
  return JSON.stringify([source, epoch, isOneOfMany ? "all" : target, note]);
}

/** Repetitions with nothing but messages between them. */
function runsIn(diagram: Diagram): RowNumber[][] {
  const messages = new Set(diagram.arrows.map(({ row }) => row));
  const runs: RowNumber[][] = [];
  for (const row of repeatedIn(diagram)) {
    const run = runs.at(-1);
    let before = row - 1;
    while (messages.has(before) && before !== run?.at(-1)) before -= 1;
    if (run && before === run.at(-1)) run.push(row);
    else runs.push([row]);
  }
  return runs;
}

function msOf(run: readonly RowNumber[], { times }: Diagram): number {
  return (times[run.at(-1) ?? 0] ?? 0) - (times[run[0] ?? 0] ?? 0);
}

/** Describes the most frequent message of a run, as in `asked 105 more times in 36 s`. */
function repetitionOf(run: readonly RowNumber[], diagram: Diagram): Omit<Fold, "row" | "left" | "ms"> | undefined {
  const { arrows, trace } = diagram;
  const within = new Set(run);
  const byLabel = new Map<string, Arrow[]>();
  for (const arrow of arrows.filter(({ row }) => within.has(row))) {
    const label = messageLabel(arrow.body, arrow.target);
    byLabel.set(label, [...(byLabel.get(label) ?? []), arrow]);
  }
  // Answers follow from questions.
  const weightOf = (copies: readonly Arrow[]) => (copies[0]?.body.kind === "undecided" ? 0 : copies.length);
  const [copies = []] = [...byLabel.values()].sort((one, other) => weightOf(other) - weightOf(one));
  const [first, count] = [copies[0], copies.length];
  if (!first) return undefined;
  const { body, target } = first;
  const ms = msOf(run, diagram);
  // Steps are left out of the long wait, not of the moments around it.
  const isCut = trace.omitted !== undefined && ms > LONG_MS;
  const span = ms > LONG_MS ? ` in ${spanText(ms)}` : "";
  const often = `${isCut ? "over " : ""}${count} more ${count === 1 ? "time" : "times"}${span}`;
  const says = body.kind === "inquire" ? `asked ${often}` : `${messageLabel(body, target)} sent ${often}`;
  return { says, senders: [...new Set(copies.map(({ source }) => source))].sort(), body, target, often };
}

function moved(diagram: Diagram, left: ReadonlySet<RowNumber>, place: (row: RowNumber) => RowNumber): Diagram {
  const placed = <Part extends { row: RowNumber }>(parts: readonly Part[]) =>
    parts.map((part) => ({ ...part, row: place(part.row) }));
  const spans = <Part extends { begins: RowNumber; ends: RowNumber }>(parts: readonly Part[]) =>
    parts.map((part) => ({ ...part, begins: place(part.begins), ends: place(part.ends) }));
  return {
    ...diagram,
    arrows: placed(diagram.arrows.filter(({ row }) => !left.has(row))),
    folds: placed(diagram.folds),
    marks: placed(diagram.marks),
    breaks: placed(diagram.breaks),
    phases: spans(diagram.phases),
    locks: spans(diagram.locks),
    waits: spans(diagram.waits),
  };
}
