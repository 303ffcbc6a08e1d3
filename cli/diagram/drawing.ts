/** Lays out a diagram as paths, boxes and texts, for the page and for files. No text reaches into a lane or a row beside. */

import type { LockBar, PhaseSpan, WaitBar } from "./bars.js";
import type { Arrow, Break, Diagram, Fold, Mark } from "./diagram.js";
import { fitted, widthOf } from "./fitting.js";
import type { RowNumber } from "./rows.js";

/** The meaning of a shape, which decides on its colours. */
export type Tone =
  | "lane"
  | "away"
  | "casing"
  | "absence"
  | "working"
  | "prepared"
  | "precommitted"
  | "committed"
  | "aborted"
  | "ended"
  | "message"
  | "head"
  /** The head of what is on its way. */
  | "open"
  | "lost"
  | "cross"
  | "forced"
  | "noted"
  | "record"
  | "down"
  | "starting"
  | "up"
  | "blocked"
  | "on-blocked"
  | "fold";

export type Shape = { tone: Tone } & (
  | { kind: "path"; d: string }
  | { kind: "box"; x: number; y: number; width: number; height: number }
  | { kind: "text"; x: number; y: number; text: string; anchor: "start" | "end" }
);

/** Something in the picture that can be pointed at. */
export type Item =
  | { is: "message"; of: Arrow }
  | { is: "record"; of: Mark }
  | { is: "phase"; of: PhaseSpan; locks?: LockBar | undefined }
  | { is: "wait"; of: WaitBar }
  | { is: "life"; of: Break }
  | { is: "fold"; of: Fold };

export type Figure = { item?: Item; shapes: Shape[] };

/** Pixels, from the upper left corner. Lanes have their names above it and rows their times to the left. */
export type Drawing = {
  width: number;
  height: number;
  figures: Figure[];
  x(lane: string): number;
  y(row: RowNumber): number;
};

export const TEXT_SIZE = 12;
export const LANE_LEAST = 92;
const ROW = 25;
/** Where messages go in a row, below their words. */
const LINE = 20;
const MIDDLE = 13;
const BASELINE = MIDDLE + 4;
const FIRST = 16;
const BAR = 8;
/** From a lane to what stands beside it. */
const BESIDE = 11;
const MARK = 10;
const HEAD = 7;
const FOOT = 8;

type Plane = Pick<Drawing, "width" | "height" | "x" | "y"> & { lane: number; bottom: number };

/** Each lane has a column to its right for its own words. */
export function drawingOf(diagram: Diagram, laneWidth: number): Drawing {
  const lane = Math.max(LANE_LEAST, Math.floor(laneWidth));
  const places = new Map(diagram.lanes.map(({ id }, index) => [id, FIRST + lane * index]));
  const height = ROW * diagram.rows + FOOT;
  const plane: Plane = {
    width: FIRST + lane * diagram.lanes.length,
    height,
    lane,
    bottom: height - FOOT / 2,
    x: (id) => places.get(id) ?? 0,
    y: (row) => ROW * row,
  };
  const drawn = [arrowsIn, lanesIn, phasesIn, absencesIn, waitsIn, marksIn, breaksIn, foldsIn];
  const { width, x, y } = plane;
  return { width, height, x, y, figures: drawn.flatMap((draw) => draw(diagram, plane)) };
}

/** An arrow passes behind the lanes that it does not go to. */
function arrowsIn({ arrows }: Diagram, plane: Plane): Figure[] {
  return arrows.map((of): Figure => ({ item: { is: "message", of }, shapes: flight(of, plane) }));
}

function flight(arrow: Arrow, plane: Plane): Shape[] {
  const { source, target, row, part, note, takenAt, isLost } = arrow;
  const { x, y, lane } = plane;
  if (source === target) return loop(arrow, plane);
  const way = x(source) < x(target) ? 1 : -1;
  const begins = part === "taken" ? x(target) - way * (lane - BESIDE) : x(source) + way * (BAR / 2 + 2);
  const ends = x(target) - way * (part === "sent" ? BESIDE : BAR / 2 + 3);
  const level = y(row) + LINE;
  const words = part === "taken" ? `${note}, sent earlier` : note;
  const text = fitted(words, lane - 2 * BESIDE, TEXT_SIZE);
  const at = (part === "taken" ? begins : x(source)) + way * BESIDE;
  return [
    { kind: "path", tone: part === "sent" ? "lost" : "message", d: `M${begins},${level}H${ends}` },
    isLost
      ? { kind: "path", tone: "cross", d: crossAt(ends, level) }
      : { kind: "path", tone: takenAt === undefined ? "open" : "head", d: headAt(ends, level, way) },
    { kind: "text", tone: "message", x: at, y: level - 5, text, anchor: way > 0 ? "start" : "end" },
  ];
}

/** A message of a node to itself. */
function loop({ source, row, note }: Arrow, { x, y, lane }: Plane): Shape[] {
  const [begins, level] = [x(source) + BAR / 2 + 2, y(row) + LINE];
  const text = fitted(note, lane - 3 * BESIDE, TEXT_SIZE);
  return [
    { kind: "path", tone: "message", d: `M${begins},${level - BESIDE}h${BESIDE}v${BESIDE}h${-BESIDE}` },
    { kind: "path", tone: "head", d: `M${begins},${level}l${HEAD},-3.5v7Z` },
    { kind: "text", tone: "message", x: x(source) + 2 * BESIDE, y: y(row) + BASELINE, text, anchor: "start" },
  ];
}

function headAt(x: number, y: number, way: number): string {
  return `M${x},${y}l${-way * HEAD},-3.5v7Z`;
}

function crossAt(x: number, y: number): string {
  return `M${x - 4},${y - 4}l8,8m0,-8l-8,8`;
}

function lanesIn({ lanes }: Diagram, { x, bottom }: Plane): Figure[] {
  return lanes.map(({ id, isClient }) => {
    const d = `M${x(id)},0V${bottom}`;
    return {
      shapes: [
        { kind: "path", tone: "casing", d },
        { kind: "path", tone: isClient ? "away" : "lane", d },
      ],
    };
  });
}

type Span = { lane: string; begins: RowNumber; ends: RowNumber };

/** What lasts to the end of the picture goes on to its edge. */
function barOf({ lane, begins, ends }: Span, width: number, rows: number, { x, y, bottom }: Plane) {
  const [top, end] = [y(begins) + MIDDLE, ends >= rows - 1 ? bottom : y(ends) + MIDDLE];
  return { kind: "box" as const, x: x(lane) - width / 2, y: top, width, height: Math.max(BAR, end - top) };
}

function phasesIn({ phases, locks, rows }: Diagram, plane: Plane): Figure[] {
  return phases.map((of) => {
    const held = locks.find(({ lane, begins, ends }) => lane === of.lane && begins <= of.begins && of.begins < ends);
    return { item: { is: "phase", of, locks: held }, shapes: [{ tone: of.phase, ...barOf(of, BAR, rows, plane) }] };
  });
}

/** Dashes a lane while its participant is down: what it had written stays on its disk. */
function absencesIn({ lanes, breaks }: Diagram, { x, y, bottom }: Plane): Figure[] {
  return lanes.flatMap(({ id }) => {
    const own = breaks.filter(({ lane }) => lane === id);
    return own.flatMap(({ row, up }, index): Figure[] => {
      const next = own[index + 1];
      const d = `M${x(id)},${y(row) + MIDDLE}V${next ? y(next.row) + MIDDLE : bottom}`;
      return up ? [] : [{ shapes: [{ kind: "path", tone: "absence", d }] }];
    });
  });
}

function waitsIn({ waits, rows }: Diagram, plane: Plane): Figure[] {
  return waits.map((of) => {
    const [x, y] = [plane.x(of.lane), plane.y(of.begins)];
    const width = widthOf("blocked", TEXT_SIZE) + BESIDE;
    return {
      item: { is: "wait", of },
      shapes: [
        { tone: "blocked", ...barOf(of, 2 * BAR, rows, plane) },
        { kind: "box", tone: "blocked", x: x - BAR, y: y + 2, width: width + BESIDE, height: ROW - 4 },
        { kind: "text", tone: "on-blocked", x: x + BAR / 2, y: y + BASELINE, text: "blocked", anchor: "start" },
      ],
    };
  });
}

function marksIn({ marks }: Diagram, { x, y, lane }: Plane): Figure[] {
  return marks.map((of): Figure => {
    const [centre, level] = [x(of.lane), y(of.row) + MIDDLE];
    const text = fitted(of.note, lane - 2 * BESIDE, TEXT_SIZE);
    const square = { x: centre - MARK / 2, y: level - MARK / 2, width: MARK, height: MARK };
    return {
      item: { is: "record", of },
      shapes: [
        { kind: "box", tone: of.forced ? "forced" : "noted", ...square },
        { kind: "text", tone: "record", x: centre + BESIDE, y: y(of.row) + BASELINE, text, anchor: "start" },
      ],
    };
  });
}

const FATES: Readonly<Record<string, string>> = {
  up: "up again",
  starting: "starts",
  "catching-up": "catches up",
  silent: "out of reach",
};

function breaksIn({ breaks }: Diagram, { x, y }: Plane): Figure[] {
  return breaks.map((of): Figure => {
    const fate = of.state === "up" || of.state === "starting" ? of.state : "down";
    const [centre, level, r] = [x(of.lane), y(of.row) + MIDDLE, HEAD];
    const d = `M${centre - r},${level}a${r},${r} 0 1 0 ${2 * r},0a${r},${r} 0 1 0 ${-2 * r},0Z`;
    const text = {
      x: centre + BESIDE,
      y: y(of.row) + BASELINE,
      text: FATES[of.state] ?? "down",
      anchor: "start" as const,
    };
    return {
      item: { is: "life", of },
      shapes: [
        { kind: "path", tone: fate, d },
        { kind: "text", tone: fate, ...text },
      ],
    };
  });
}

/** A band over all lanes: time was left out. */
function foldsIn({ folds }: Diagram, { y, width }: Plane): Figure[] {
  return folds.map((of): Figure => {
    const text = `⋯ ${of.says} ⋯`;
    return {
      item: { is: "fold", of },
      shapes: [
        { kind: "box", tone: "fold", x: 0, y: y(of.row) + 2, width, height: ROW - 3 },
        { kind: "text", tone: "fold", x: FIRST + BESIDE, y: y(of.row) + BASELINE, text, anchor: "start" },
      ],
    };
  });
}
