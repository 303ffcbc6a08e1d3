/** Draws a diagram as text: a column for each participant, a line for each message, record and crash. */

import type { LockBar, WaitBar } from "./bars.js";
import type { Arrow, Break, Diagram, Mark } from "./diagram.js";
import { outlined } from "./folding.js";
import { headOf, signsText } from "./heading.js";
import type { RowNumber } from "./rows.js";
import { durationText } from "./spans.js";
import { inTextbookTerms } from "./terms.js";

/** `┃` while a participant keeps keys locked, `█` while it is blocked, `╎` while it is down. */
const LANE = { free: "│", locked: "┃", blocked: "█", down: "╎" } as const;
const TIME_WIDTH = 9;
const COLUMN = { least: 14, most: 20 } as const;
/** A lane, a dash and the head of an arrow. */
const AROUND_LABEL = 3;

type Centre = (lane: string) => number;
type Line = { row: RowNumber; draw(canvas: string[], centre: Centre): void };

/** Draws at most `columns` characters wide. Where lanes do not fit it is a list. */
export function textOf(whole: Diagram, columns = 100, isPiped = false): string {
  const diagram = inTextbookTerms(outlined(whole));
  const column = Math.floor((columns - TIME_WIDTH) / Math.max(1, diagram.lanes.length));
  const needed = Math.max(COLUMN.least, ...diagram.arrows.map(({ note }) => note.length + AROUND_LABEL));
  const body = column < needed ? listed(diagram) : lanesText(diagram, Math.min(COLUMN.most, column), columns);
  return [...headOf(diagram, isPiped), "", ...body, "", ...signsText(diagram)].join("\n");
}

function lanesText(diagram: Diagram, column: number, columns: number): string[] {
  const { lanes } = diagram;
  const places = new Map(lanes.map(({ id }, index) => [id, TIME_WIDTH + index * column + 2]));
  const centre = (lane: string) => places.get(lane) ?? 0;
  const length = TIME_WIDTH + lanes.length * column;
  const times = timesOf(diagram);
  const body = linesOf(diagram).map(({ row, draw }) => {
    const canvas = new Array<string>(length).fill(" ");
    for (const { id } of lanes) canvas[centre(id)] = laneSign(id, row, diagram);
    draw(canvas, centre);
    write(canvas, 0, times[row] ?? "", TIME_WIDTH);
    return cut(canvas.join("").trimEnd(), columns);
  });
  const header = new Array<string>(length).fill(" ");
  for (const { id } of lanes) write(header, centre(id) - 1, cut(id, column - 1), column - 1);
  return [header.join("").trimEnd(), ...body];
}

/** Written when they differ from the row before. */
function timesOf({ times }: Diagram): string[] {
  const texts = times.map((ms) => durationText(ms).padStart(TIME_WIDTH - 1));
  return texts.map((text, row) => (text === texts[row - 1] ? "" : text));
}

/** `c1 → n1  prepare`: the same without lanes. */
function listed(diagram: Diagram): string[] {
  const { arrows, marks, breaks, waits, folds } = diagram;
  const times = timesOf(diagram);
  const said: [RowNumber, string][] = [
    ...arrows.map((one): [RowNumber, string] => [one.row, `${one.source} ${signOf(one)} ${one.target}  ${one.note}`]),
    ...marks.map((one): [RowNumber, string] => [one.row, `${one.lane} ${markText(one)}`]),
    ...breaks.map((one): [RowNumber, string] => [one.row, `${one.lane} ${breakText(one)}`]),
    ...waits.map((one): [RowNumber, string] => [one.begins, `${one.lane} ${LANE.blocked} ${waitText(one)}`]),
    ...folds.map((one): [RowNumber, string] => [one.row, `⋯ ${one.says}`]),
  ];
  let last = -1;
  return said
    .sort(([one], [other]) => one - other)
    .map(([row, text]) => {
      const time = row === last ? "" : (times[row] ?? "");
      last = row;
      return `${time.padEnd(TIME_WIDTH)} ${text}`;
    });
}

function signOf({ part, isLost }: Arrow): string {
  if (isLost) return "─✗";
  return part === "sent" ? "─…" : "→";
}

function linesOf(diagram: Diagram): Line[] {
  const { arrows, marks, breaks, waits, folds } = diagram;
  const lines = [
    ...breaks.map((one): Line => ({ row: one.row, draw: drawFree(one.lane, breakText(one)) })),
    ...arrows.map((one): Line => ({ row: one.row, draw: ARROWS[one.part](one) })),
    ...marks.map((one): Line => ({ row: one.row, draw: drawFree(one.lane, markText(one)) })),
    ...folds.map((one): Line => ({ row: one.row, draw: drawFold(one.says) })),
    ...[...new Set(waits.map(({ begins }) => begins))].map((row): Line => ({ row, draw: drawWaits(row, waits) })),
  ];
  return lines.sort((one, other) => one.row - other.row);
}

function laneSign(lane: string, row: RowNumber, { locks, breaks, waits }: Diagram): string {
  const last = breaks.filter((one) => one.lane === lane && one.row <= row).at(-1);
  if (last && !last.up) return LANE.down;
  if (waits.some((bar) => holds(bar, lane, row))) return LANE.blocked;
  return locks.some((bar) => holds(bar, lane, row)) ? LANE.locked : LANE.free;
}

function holds({ lane, begins, ends }: Omit<LockBar, "keys">, asked: string, row: RowNumber): boolean {
  return lane === asked && begins <= row && row < ends;
}

function drawArrow({ source, target, note }: Arrow): Line["draw"] {
  return (canvas, centre) => {
    const [from, to] = [centre(source), centre(target)];
    if (from === to) return writeFree(canvas, from, `↺ ${note}`);
    const [left, right] = [Math.min(from, to) + 1, Math.max(from, to) - 1];
    for (let x = left; x <= right; x += 1) canvas[x] = "─";
    write(canvas, left + Math.max(1, Math.floor((right - left + 1 - note.length) / 2)), note, note.length);
    if (from < to) canvas[right] = "▶";
    else canvas[left] = "◀";
  };
}

/** Half of an arrow: its sender was down when the message was taken. */
function drawTaken({ source, target, note }: Arrow): Line["draw"] {
  return (canvas, centre) => {
    const [from, to] = [centre(source), centre(target)];
    const text = from < to ? `…${note}─▶` : `◀─${note}…`;
    write(canvas, from < to ? to - text.length : to + 1, text, text.length);
  };
}

/** The message is lost, or was not taken yet when its sender went down or the trace ends. Its words stand beside the sender. */
function drawSent({ source, target, note, isLost }: Arrow): Line["draw"] {
  return (canvas, centre) => {
    const [from, to] = [centre(source), centre(target)];
    const [left, right] = [Math.min(from, to) + 1, Math.max(from, to) - 1];
    canvas.fill("╌", left, right + 1);
    write(canvas, from < to ? left + 1 : right - note.length, note, note.length);
    canvas[from < to ? right : left] = isLost ? "✗" : "…";
  };
}

const ARROWS = { whole: drawArrow, sent: drawSent, taken: drawTaken };

function drawFree(lane: string, text: string): Line["draw"] {
  return (canvas, centre) => writeFree(canvas, centre(lane), text);
}

function drawFold(says: string): Line["draw"] {
  return (canvas) => {
    canvas.fill("⋯", TIME_WIDTH);
    write(canvas, TIME_WIDTH + 2, ` ${says} `, says.length + 2);
  };
}

function drawWaits(row: RowNumber, waits: readonly WaitBar[]): Line["draw"] {
  return (canvas, centre) => {
    for (const { lane, begins } of waits) if (begins === row) write(canvas, centre(lane), `${LANE.blocked} BLOCKED`, 9);
  };
}

function markText({ note, forced }: Mark): string {
  return `${forced ? "■" : "□"} ${note}`;
}

function breakText({ up, note }: Break): string {
  return `${up ? "●" : "✖"} ${note}`;
}

function waitText({ missing }: WaitBar): string {
  return `BLOCKED until ${missing} is back`;
}

/** Writes over the lanes to the right, which go on in the next line. */
function writeFree(canvas: string[], at: number, text: string): void {
  for (const [index, sign] of [...text].entries()) canvas[at + index] = sign;
  const after = at + [...text].length;
  if (canvas[after] !== undefined) canvas[after] = " ";
}

function write(canvas: string[], at: number, text: string, most: number): void {
  for (const [index, sign] of [...text].slice(0, most).entries()) if (at + index >= 0) canvas[at + index] = sign;
}

function cut(text: string, most: number): string {
  return text.length > most ? `${text.slice(0, Math.max(0, most - 1))}…` : text;
}
