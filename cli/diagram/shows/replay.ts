/** What the first page replays: one transaction, or the transactions of a race as one story. */

import type { Holdings, Step, Trace } from "../../../runtime/api/cluster/tracing.js";
import { titleOf } from "../../../runtime/cluster/tracing/trace-title.js";
import { listed } from "../../../runtime/support/text.js";
import { type Caption, captionOf } from "../captions.js";
import { orderOf } from "../causality.js";
import { type Break, type Diagram, diagramOf } from "../diagram.js";
import { type Film, filmOf } from "../film.js";
import { folded, withoutPolls } from "../folding.js";
import { type Member, type Scene, sceneAt } from "../scene.js";
import { variantText } from "../terms.js";
import { sharedCard } from "./race.js";
import { withValues, writtenKeyOf, writtenValue } from "./values.js";

/** `film` is the index of the film that moves in a frame, and `numbers` says how many moments of each film are over after it. */
type Frame = { film: number; numbers: readonly number[] };

/** The steps of each moment of a film. */
type Steps = readonly (readonly Step[])[];

type ReadTrace = (txn: string) => Promise<Trace | undefined>;

/** A caption explains only what decides the outcome, so that a replay stays short. */
const DECISIVE = /commit point|is locked by|gives up|blocks|presumes/;

/** Reads the traces of these transactions, and of those that have taken a key from them. */
export async function replaysOf(txns: readonly string[], read: ReadTrace): Promise<Replay[]> {
  const diagrams = new Map<string, Diagram>();
  // A set that grows during a loop is followed to its new end.
  const wanted = new Set(txns);
  for (const txn of wanted) {
    const diagram = diagramIn(await read(txn));
    if (!diagram) continue;
    diagrams.set(diagram.txn, diagram);
    const { winner } = diagram.end;
    if (winner !== undefined && txns.includes(txn)) wanted.add(winner);
  }
  let stories: Diagram[][] = [];
  for (const diagram of [...diagrams.values()].sort((one, other) => one.startedAt - other.startedAt)) {
    const rivals = stories.filter((story) => story.some((other) => areRivals(diagram, other)));
    stories = [...stories.filter((story) => !rivals.includes(story)), [...rivals.flat(), diagram]];
  }
  return Promise.all(stories.map(async (story) => new Replay(story, await valueBefore(story, read))));
}

/** A trace has no old values. The value is known only if the commit directly before this story wrote the same key. */
async function valueBefore(story: readonly Diagram[], read: ReadTrace): Promise<string> {
  const key = writtenKeyOf(story.map((diagram) => ({ diagram })));
  const steps = story.flatMap(({ trace }) => trace.steps);
  const replica = steps.find(({ records }) => records.some(({ record }) => record.kind === "prepared"))?.node;
  const [first] = steps.filter(({ node }) => node === replica).sort(compared);
  const last = first?.holdings?.before.log.at(-1);
  if (key === undefined || last?.txn === undefined || last.outcome !== "committed") return "";
  return writtenValue(key, (await read(last.txn))?.steps.flatMap(({ records }) => records) ?? []);
}

/** The parts of a batch have the same steps, so they all get the id of the batch. */
function diagramIn(trace: Trace | undefined): Diagram | undefined {
  if (trace?.source !== "journal" || titleOf(trace.steps).internal) return undefined;
  const inputs = trace.steps.flatMap((step) => step.inputs);
  const [txn = trace.txn] = inputs.flatMap((one) =>
    one.kind === "message" && one.body.kind === "prepare" ? one.body.txn : [],
  );
  return folded(diagramOf({ ...trace, txn, steps: trace.steps.flatMap(withoutPolls) }));
}

function areRivals(one: Diagram, other: Diagram): boolean {
  return one.end.winner === other.txn || other.end.winner === one.txn;
}

export class Replay {
  readonly films: readonly Film[];
  /** Frame 0 is the state before the first step. */
  readonly frames: readonly Frame[];
  readonly #steps: readonly Steps[];
  readonly #valueBefore: string;

  constructor(diagrams: readonly Diagram[], valueBefore = "") {
    this.#valueBefore = valueBefore;
    const winnersFirst = diagrams.toSorted((one, other) => Number("winner" in one.end) - Number("winner" in other.end));
    const grouped = winnersFirst.map((diagram) => filmOf(diagram));
    // Steps that one film shows together can lie on both sides of a rival's step. Then each step gets a frame of its own.
    const isOrdered = framesOf(grouped, grouped.map(stepsOf)).isOrdered;
    this.films = isOrdered ? grouped : winnersFirst.map((diagram) => filmOf(diagram, { isStepwise: true }));
    this.#steps = this.films.map(stepsOf);
    this.frames = framesOf(this.films, this.#steps).frames;
  }

  get title(): string {
    const titles = this.films.map(({ diagram }) => titleOf(diagram.trace.steps).title ?? diagram.txn);
    return this.#isRace
      ? `a race of ${listed(titles.map((title, index) => `${nameAt(index)} (${title})`))}`
      : titles.join();
  }

  get variant(): string {
    return [...new Set(this.films.map(({ diagram }) => variantText(diagram.costs)))].join("; ");
  }

  /** Says how each transaction has ended, or what it waits for. */
  get ending(): string {
    return this.films.map(({ diagram }, index) => this.#told(diagram.end.sentence, index)).join("\n");
  }

  get #isRace(): boolean {
    return this.films.length > 1;
  }

  /** The letter of a transaction in a race. */
  nameOf(txn: string): string | undefined {
    const index = this.films.findIndex(({ diagram }) => diagram.txn === txn);
    return this.#isRace && index >= 0 ? nameAt(index) : undefined;
  }

  /** A race is twice as long as a commit, so its replay skips the frames in which messages only arrive. */
  isSkipped(number: number): boolean {
    const { film, numbers } = this.frames[number] as Frame;
    const { flights, diagram } = this.films[film] as Film;
    const hasRecord = this.#steps[film]?.[(numbers[film] ?? 0) - 1]?.some(({ records }) => records.length > 0);
    const isEventful = hasRecord || diagram.breaks.length > 0 || flights.some(({ leaves }) => leaves === numbers[film]);
    return this.#isRace && !isEventful;
  }

  captionAt(number: number): Caption {
    const { film, numbers } = this.frames[number] as Frame;
    const { says, means } = captionOf(this.films[film] as Film, numbers[film] ?? 0);
    return { says: this.#told(says, film), means: DECISIVE.test(means) ? this.#named(means) : "" };
  }

  sceneAt(number: number): Scene {
    const { film: moving, numbers } = this.frames[number] as Frame;
    const scenes = this.films.map((film, index) => sceneAt(film, numbers[index] ?? 0));
    const contenders = this.films.map((film, index) => {
      const members = scenes[index]?.members.map((one) => ({ ...one, fresh: index === moving ? one.fresh : 0 })) ?? [];
      return { name: nameAt(index), film, members };
    });
    const valued = (cards: readonly Member[]): Member[] => withValues(cards, contenders, this.#valueBefore);
    const [only] = scenes;
    if (only && !this.#isRace) return { ...only, members: valued(only.members) };
    const members = new Map(scenes.flatMap((scene) => scene.members).map((member) => [member.lane, member]));
    const frameOf = (index: number, moment: number) => {
      const found = this.frames.findIndex((frame) => (frame.numbers[index] ?? 0) >= moment);
      return found < 0 ? Number.POSITIVE_INFINITY : found;
    };
    const underWay = scenes.flatMap((scene, index) =>
      scene.underWay.map(({ arrow, leaves, arrives }) => {
        return { arrow, leaves: frameOf(index, leaves), arrives: frameOf(index, arrives), owner: nameAt(index) };
      }),
    );
    const shared = [...members.values()].map((member) => ({ ...sharedCard(member, contenders), wait: undefined }));
    return { number, atMs: 0, members: valued(shared), underWay, cuts: [] };
  }

  /** The steps of a node up to a frame, or all of them. */
  stepsAt(node: string, number = this.frames.length - 1): Step[] {
    const { numbers } = this.frames[number] as Frame;
    const steps = this.#steps.flatMap((moments, index) => moments.slice(0, numbers[index]).flat());
    return steps.filter((step) => step.node === node).sort(compared);
  }

  /** The crashes and restarts of a node up to a frame. */
  breaksAt(node: string, number: number): Break[] {
    const { numbers } = this.frames[number] as Frame;
    const shown = this.films.map(({ diagram, moments }, index) => {
      const last = moments[(numbers[index] ?? 0) - 1]?.last ?? -1;
      return diagram.breaks.filter(({ lane, row }) => lane === node && row <= last);
    });
    return shown.sort((one, other) => other.length - one.length)[0] ?? [];
  }

  /** The locks and the last log records of a node in a frame, also those of other transactions. Undefined if they are not known. */
  holdingsAt(node: string, number: number): Holdings | undefined {
    const last = this.stepsAt(node, number).at(-1);
    return last ? last.holdings?.after : this.stepsAt(node)[0]?.holdings?.before;
  }

  #told(text: string, film: number): string {
    return this.#isRace ? `Write ${nameAt(film)}: ${this.#named(text)}` : text;
  }

  #named(text: string): string {
    if (!this.#isRace) return text;
    // A short id of the caller could be any word, and can be read as it is.
    const long = this.films.map(({ diagram }) => diagram.txn).filter((txn) => txn.length > 8);
    return long.reduce((named, txn) => named.replaceAll(txn, `${this.nameOf(txn)}`), text);
  }
}

function nameAt(index: number): string {
  return String.fromCharCode("A".charCodeAt(0) + index);
}

function stepsOf({ diagram, moments }: Film): Steps {
  const { points } = orderOf(diagram.trace);
  const begins = moments.map(({ turns }, index) => (index === 0 ? 0 : turns[0]?.number));
  return begins.map((begin, index) => points.slice(begin, begins[index + 1]).flatMap(({ step }) => step ?? []));
}

/** Orders the steps of one node. Within a turn, a transaction takes a lock before another one meets it. */
function compared(one: Step, other: Step): number {
  const refuses = ({ messages }: Step) =>
    Number(messages.some(({ body }) => body.kind === "vote" && body.vote === "no"));
  return one.epoch - other.epoch || one.turn - other.turn || refuses(one) - refuses(other);
}

/** Only records and votes change or show what a node holds. */
function mustPrecede(one: Step, other: Step): boolean {
  const matters = ({ records, messages }: Step) =>
    records.length > 0 || messages.some(({ body }) => body.kind === "vote");
  return one.node === other.node && matters(one) && matters(other) && compared(one, other) < 0;
}

/** Interleaves the moments of the films by their times, so that each node keeps the order of its steps if that is possible. */
function framesOf(films: readonly Film[], steps: readonly Steps[]): { frames: Frame[]; isOrdered: boolean } {
  const frames: Frame[] = [{ film: 0, numbers: films.map(() => 0) }];
  let isOrdered = true;
  for (;;) {
    const { numbers } = frames.at(-1) as Frame;
    const next = films.flatMap(({ diagram, moments }, film) => {
      const number = numbers[film] ?? 0;
      const at = diagram.startedAt + (moments[number]?.turns[0]?.ms ?? 0);
      const rivals = steps.flatMap((own, index) => (index === film ? [] : own.slice(numbers[index]).flat()));
      const isDue = (step: Step) => !rivals.some((rival) => mustPrecede(rival, step));
      return number < moments.length ? [{ film, at, isReady: steps[film]?.[number]?.every(isDue) === true }] : [];
    });
    const [first] = next.sort((one, other) => Number(other.isReady) - Number(one.isReady) || one.at - other.at);
    if (!first) return { frames, isOrdered };
    isOrdered &&= first.isReady;
    frames.push({ film: first.film, numbers: numbers.with(first.film, (numbers[first.film] ?? 0) + 1) });
  }
}
