/** Lays out a scene: a card for each participant, and a label for each message on its way from card to card. */

import { REGISTER } from "../../actors/two-phase/variants/register.js";
import { CLIENT } from "./causality.js";
import type { Diagram } from "./diagram.js";
import type { Flight } from "./film.js";
import { fitted, widthOf } from "./fitting.js";
import type { Scene } from "./scene.js";
import { ALL_TO_ALL, messageLabel } from "./terms.js";

type Spot = { x: number; y: number };
export type Box = Spot & { width: number; height: number };

export type Pair = readonly [string, string];

/** Which cards stand where, and which lines connect them. */
export type Seating = {
  /** A row of low cards at the top, for clients that have no room next to their coordinators. */
  front?: readonly string[];
  above: readonly string[];
  /** The nodes that vote. */
  below: readonly string[];
  ways: readonly Pair[];
  /** The links that have a button. Messages between voters then travel below the cards, where their links are drawn. */
  links?: readonly Pair[];
  /** Replaces the usual height or least width of a card. */
  card?: { high?: number; least?: number };
  /** Replaces the height of the cards above the voters. */
  aboveHigh?: number;
  /** Replaces the usual space above the voters. */
  sky?: number;
};

/** A link with the place of its button. */
export type Handle = { between: Pair; way: Way; box: Box };

/** Pixels. The voters begin at `votersY`, and `isStacked` says that they need several rows. */
export type Stage = {
  width: number;
  height: number;
  boxes: ReadonlyMap<string, Box>;
  isNarrow: boolean;
  votersY: number;
  isStacked: boolean;
  ways: readonly Pair[];
  handles: readonly Handle[] | undefined;
};

/** Messages from one participant to another that travel together. `share` says how far they are. Empty `text` means no label. */
export type Parcel = {
  id: string;
  text: string;
  width: number;
  flights: readonly Flight[];
  way: Way;
  share: number;
};

/** A curve from card to card; `bend` is the point that it is drawn to. */
export type Way = { from: Spot; to: Spot; bend: Spot };

export const NARROW = 640;
export const WIDE = 900;
/** Between two cards for what one tells the other. */
const SPACE = 150;
const CARD = { high: 116, most: 270, least: 150 };
const NARROW_CARD = { high: 132, most: 112, least: 88 };
const GAP = 10;
/** Between the rows, where messages travel. */
const SKY = 116;
/** Two coordinators send twice as many messages at once. */
const CROWDED_SKY = 150;
const FRONT = { high: 76, gap: 40 };
/** Below the voters, for the links between them. */
const CELLAR = 74;
const HANDLE = 24;
const VALUE_LINE = 20;
export const LABEL = { high: 22, size: 12, most: 140, narrowMost: 110 };

type Seated = Pick<Diagram, "lanes" | "coordinator"> & Partial<Pick<Diagram, "costs">>;

/** Makes room on the voters' cards for the line with the value. */
export function withValueLine(seating: Seating, width: number): Seating {
  const high = seating.card?.high ?? (width < NARROW ? NARROW_CARD : CARD).high;
  return { ...seating, aboveHigh: high, card: { ...seating.card, high: high + VALUE_LINE } };
}

export function stageOf(diagram: Seated, width: number): Stage {
  return stageFor(seatingOf(diagram), width);
}

/** The client and the coordinator stand above those who vote. */
export function seatingOf({ lanes, coordinator, costs }: Seated): Seating {
  const hub = costs?.way === "counted" ? CLIENT : (coordinator ?? CLIENT);
  const isAbove = (id: string, isClient: boolean) => isClient || id === coordinator || id === REGISTER;
  return {
    above: lanes.filter(({ id, isClient }) => isAbove(id, isClient)).map(({ id }) => id),
    below: lanes.filter(({ id, isClient }) => !isAbove(id, isClient)).map(({ id }) => id),
    ways: lanes.flatMap(({ id }): Pair[] => (id === hub ? [] : [[hub, id]])),
  };
}

export function stageFor(
  { front = [], above, below, ways, links, card: own, aboveHigh, sky = SKY }: Seating,
  width: number,
): Stage {
  const isNarrow = width < NARROW;
  const card = { ...(isNarrow ? NARROW_CARD : CARD), ...own };
  const boxes = new Map<string, Box>();
  const line = { width, high: card.high, most: CARD.most, isWhole: false };
  const inRow = Math.max(1, Math.floor((width + GAP) / (card.least + GAP)));
  const upper = aboveHigh ?? card.high;
  const fill = (ids: readonly string[], top: number, high = card.high) => {
    const rows = Math.max(1, Math.ceil(ids.length / inRow));
    const each = Math.ceil(ids.length / rows);
    for (let row = 0; row < rows; row += 1) {
      spread(ids.slice(row * each, (row + 1) * each), { ...line, high, y: top + row * (high + GAP) }, boxes);
    }
    return top + rows * (high + GAP) - GAP;
  };
  let bottom = upper;
  if (front.length === 0) placeSideBySide(above, { ...line, y: 0, high: upper, most: card.most }, boxes);
  else {
    spread(front, { ...line, y: 0, high: FRONT.high }, boxes);
    bottom = above.length === 0 ? FRONT.high : fill(above, FRONT.high + FRONT.gap, upper);
  }
  const votersY = bottom + ((links?.length ?? 0) > 2 * below.length ? CROWDED_SKY : sky);
  const end = below.length === 0 ? bottom : fill(below, votersY);
  const height = end + (links ? CELLAR : 0);
  const stage = {
    width,
    height,
    boxes,
    isNarrow,
    votersY,
    isStacked: below.length > inRow,
    ways,
    handles: links && [],
  };
  return { ...stage, handles: links?.flatMap((between) => handleOf(between, stage)) };
}

/** These cards leave room between them for their messages. The coordinator stands in the middle, if the stage is wide. */
function placeSideBySide(ids: readonly string[], line: Line, boxes: Map<string, Box>): void {
  const isWide = line.width >= WIDE;
  const places = ids.length === 2 && isWide ? [...ids, ""] : ids;
  const most = isWide
    ? Math.min(line.most, line.width / places.length - (places.length > 3 ? SPACE - 40 : SPACE))
    : line.most;
  spread(places, { ...line, most, isWhole: !isWide || places.length > 3 }, boxes);
}

/** The button of a coordinator's link lies near the voter, because labels rest in the middle. */
function handleOf(between: Pair, stage: Stage): Handle[] {
  const way = wayBetween(...between, stage);
  if (!way) return [];
  const { x, y } = spotOn(way, way.from.y === way.to.y ? 0.5 : 0.84);
  return [{ between, way, box: { x: x - HANDLE / 2, y: y - HANDLE / 2, width: HANDLE, height: HANDLE } }];
}

type Line = { y: number; width: number; high: number; most: number; isWhole: boolean };

/** Side by side, with the same space around each, or with all of it between them. */
function spread(ids: readonly string[], { y, width, high, most, isWhole }: Line, boxes: Map<string, Box>): void {
  const column = (width + GAP) / ids.length;
  const own = Math.min(most, column - GAP);
  for (const [index, id] of ids.entries()) {
    const isApart = isWhole && ids.length > 1;
    const x = isApart ? (index * (width - own)) / (ids.length - 1) : index * column + (column - GAP - own) / 2;
    if (id !== "") boxes.set(id, { x, y, width: own, height: high });
  }
}

export function wayBetween(source: string, target: string, stage: Stage): Way | undefined {
  const { boxes, isNarrow, votersY } = stage;
  const [from, to] = [boxes.get(source), boxes.get(target)];
  if (!from || !to) return undefined;
  if (from.y === to.y && from.y < votersY) return across(from, to);
  if (from.y === to.y) return stage.handles ? under(from, to) : over(from, to, isNarrow ? 0.6 : 0.35);
  const [upper, lower] = from.y < to.y ? [from, to] : [to, from];
  // Ways of a card to several others leave it side by side.
  const lean = Math.max(-1, Math.min(1, (centre(lower) - centre(upper)) / upper.width)) * (upper.width / 4);
  const top = { x: centre(upper) + lean, y: upper.y + upper.height };
  // A way to a voter in a lower row ends above its column, so that it crosses no card.
  const foot = { x: centre(lower), y: upper.y < votersY ? Math.min(lower.y, votersY) : lower.y };
  return from === upper ? straight(top, foot) : straight(foot, top);
}

/** From side to side. */
function across(from: Box, to: Box): Way {
  const y = from.y + from.height / 2;
  const isRight = from.x < to.x;
  return straight({ x: isRight ? from.x + from.width : from.x, y }, { x: isRight ? to.x : to.x + to.width, y });
}

/** A bow above the cards of a row, the higher the wider. */
function over(from: Box, to: Box, steepness: number): Way {
  const shift = from.x < to.x ? from.width / 5 : -from.width / 5;
  const [begin, end] = [centre(from) + shift, centre(to) - shift];
  const rise = Math.min(SKY * 1.5, 50 + Math.abs(end - begin) * steepness);
  return { from: { x: begin, y: from.y }, to: { x: end, y: to.y }, bend: { x: (begin + end) / 2, y: from.y - rise } };
}

/** A bow below the cards of a row. It is deeper if it passes another card. */
function under(from: Box, to: Box): Way {
  const isNext = Math.abs(from.x - to.x) < 2 * from.width;
  const shift = isNext ? Math.sign(to.x - from.x) * (from.width / 5) : 0;
  const [begin, end, y] = [centre(from) + shift, centre(to) - shift, from.y + from.height];
  return { from: { x: begin, y }, to: { x: end, y }, bend: { x: (begin + end) / 2, y: y + (isNext ? 52 : 120) } };
}

function centre({ x, width }: Box): number {
  return x + width / 2;
}

function straight(from: Spot, to: Spot): Way {
  return { from, to, bend: { x: (from.x + to.x) / 2, y: (from.y + to.y) / 2 } };
}

/** A point of a way, from 0 at its beginning to 1 at its end. */
export function spotOn({ from, to, bend }: Way, share: number): Spot {
  const [first, second, third] = [(1 - share) ** 2, 2 * share * (1 - share), share ** 2];
  return { x: first * from.x + second * bend.x + third * to.x, y: first * from.y + second * bend.y + third * to.y };
}

/** Where labels may rest, from the middle outwards. */
const RESTS = [0.5, 0.34, 0.66, 0.42, 0.58, 0.26, 0.74, 0.18, 0.82];

/** The messages of a scene at rest. Labels keep clear of cards and of each other as far as there is room. */
export function parcelsOf({ underWay, number }: Pick<Scene, "underWay" | "number">, stage: Stage): Parcel[] {
  const groups = new Map<string, Flight[]>();
  for (const flight of underWay) {
    const id = parcelIdOf(flight, stage);
    groups.set(id, [...(groups.get(id) ?? []), flight]);
  }
  const placed: Box[] = [...stage.boxes.values(), ...(stage.handles ?? []).map(({ box }) => box)];
  const fixed = placed.length;
  const isLost = (flights: readonly Flight[]) => flights.every(({ arrow }) => arrow.isLost);
  const isMinor = (flights: readonly Flight[]) =>
    isLost(flights) || flights.every(({ arrow }) => ALL_TO_ALL.has(arrow.body.kind));
  const rank = (flights: readonly Flight[]) => Number(isLost(flights)) + Number(isMinor(flights));
  const ordered = [...groups].sort(([, one], [, other]) => rank(one) - rank(other));
  return ordered.flatMap(([id, flights]): Parcel[] => {
    const [first] = flights;
    const way = first && wayBetween(first.arrow.source, first.arrow.target, stage);
    if (!way) return [];
    const text = labelOf(flights, stage);
    const width = widthOf(text, LABEL.size) + 14;
    const share = restOn(way, middleOf(first, number), { width, placed, stage });
    const box = labelBox(way, share, width, stage);
    // A lost message, or one of many questions, keeps only its arrow if its label would cover another label.
    const isCovering = placed.slice(fixed).some((other) => common(box, other) > 0);
    if (isMinor(flights) && isCovering) return [{ id, text: "", width: 0, flights, way, share }];
    placed.push(box);
    return [{ id, text, width, flights, way, share }];
  });
}

/** Equal messages for the voters of one column share a way, and therefore a label. */
function parcelIdOf({ arrow: { source, target, body }, leaves, arrives, owner }: Flight, stage: Stage): string {
  const ends = stage.isStacked ? [wayBetween(source, target, stage), messageLabel(body)] : [source, target];
  return JSON.stringify([...ends, leaves, arrives, owner]);
}

function labelOf(flights: readonly Flight[], { isNarrow }: Stage): string {
  const notes = [...new Set(flights.map(({ arrow }) => messageLabel(arrow.body, arrow.target)))];
  const links = new Set(flights.map(({ arrow }) => `${arrow.source} ${arrow.target}`)).size;
  if (links > 1) return `${notes[0]} ×${links}`;
  const [{ owner, arrow } = {}] = flights;
  if (owner !== undefined && owner !== arrow?.source && owner !== arrow?.target) {
    return `${isNarrow ? owner[0] : owner}: ${notes.join(", ")}`;
  }
  const room = isNarrow ? LABEL.narrowMost : LABEL.most;
  const all = notes.join(", ");
  if (notes.length < 2 || widthOf(all, LABEL.size) <= room) return fitted(all, room, LABEL.size);
  return `${fitted(notes[0] ?? "", room, LABEL.size)} +${notes.length - 1}`;
}

/** What is under way for several moments goes on with each. */
function middleOf({ leaves, arrives }: Flight, number: number): number {
  return Number.isFinite(arrives) ? (number - leaves + 0.5) / (arrives - leaves) : 0.5;
}

function restOn(
  way: Way,
  middle: number,
  { width, placed, stage }: { width: number; placed: readonly Box[]; stage: Stage },
) {
  const shares = RESTS.map((rest) => Math.max(0.12, Math.min(0.88, middle + rest - 0.5)));
  const crossing = shares.map((share) => {
    const box = labelBox(way, share, width, stage);
    return placed.reduce((sum, other) => sum + common(box, other), 0);
  });
  return shares[crossing.indexOf(Math.min(...crossing))] ?? middle;
}

/** A label keeps within the stage. */
export function labelBox(way: Way, share: number, width: number, stage: Stage): Box {
  const { x, y } = spotOn(way, share);
  const left = Math.max(0, Math.min(stage.width - width, x - width / 2));
  return { x: left, y: y - LABEL.high / 2, width, height: LABEL.high };
}

/** The area that two boxes share, with a little air between them. */
function common(one: Box, other: Box): number {
  const wide = Math.min(one.x + one.width, other.x + other.width) - Math.max(one.x, other.x) + 4;
  const high = Math.min(one.y + one.height, other.y + other.height) - Math.max(one.y, other.y) + 3;
  return Math.max(0, wide) * Math.max(0, high);
}
