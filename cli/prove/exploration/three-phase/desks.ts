/** Caches the turns of a process together with the letters that may reach it: its desk. */

import { isEnd } from "../../../../actors/record.js";
import type { NodeId, Outcome } from "../../../../actors/transaction.js";
import { once } from "../../cached.js";
import type { Actor, DetectorReport } from "../actor.js";
import { type Cast, CLIENT, TOLD } from "../cast.js";
import { TooManyStates } from "../transition-system.js";
import { hasFinished } from "./essence.js";

/** A number of an actor, and of the letters that may reach it in this life of it, sorted. */
export type Desk = { actor: number; inbox: readonly number[] };

/** The desk after an event, and the letters that leave it. */
export type Change = { happening: number; desk: number; sent: readonly number[]; flaw?: string | undefined };

const MOST = 0xffffff;
const NONE: readonly never[] = [];
/** A desk has few changes, and there are many desks. */
type Changes = readonly Change[];

export class Desks {
  readonly #cast: Cast;
  readonly #numbers = new Map<string, number>();
  readonly #desks: Desk[] = [];
  /** The last report that a running process got of each other one, by its actor. */
  readonly heard: (actor: number) => readonly (Required<DetectorReport> | undefined)[];
  readonly #happens: Changes[] = [];
  readonly #receives: Changes[] = [];
  /** Many changes send the same. */
  readonly #lists = new Map<string, readonly number[]>();

  constructor(cast: Cast) {
    this.#cast = cast;
    this.heard = once((actor) => this.#wordsOf(actor));
  }

  /** The same number for an equal desk. */
  number(actor: number, inbox: readonly number[] = NONE): number {
    const key = String.fromCharCode(actor, ...inbox);
    const known = this.#numbers.get(key);
    if (known !== undefined) return known;
    const number = this.#desks.push({ actor, inbox }) - 1;
    if (number > MOST) throw new TooManyStates(MOST, "distinct process states");
    this.#numbers.set(key, number);
    return number;
  }

  actor(desk: number): number {
    return this.#desk(desk).actor;
  }

  /** Changes that are possible: by a letter, by the alarm, or by the commit of records that were not forced. */
  readonly changes: (desk: number) => Changes = once((desk) => this.#changesOf(desk));

  /** Letters that a process can send without changing. */
  readonly says: (desk: number) => readonly number[] = once((desk) => this.#saysOf(desk));

  /** Applies a happening. Letters that the process can then send without changing again are sent too. */
  happen(desk: number, happening: number): Change {
    const known = this.#happens[desk] ?? NONE;
    const found = known.find((change) => change.happening === happening);
    if (found) return found;
    const change = this.#happen(desk, happening);
    this.#happens[desk] = [...known, change];
    return change;
  }

  /** Adds a letter to the inbox. An answer that does not change the process is sent at once. */
  receive(desk: number, letter: number): Change {
    const known = this.#receives[desk] ?? NONE;
    const found = known.find((change) => change.happening === letter);
    if (found) return found;
    const change = this.#receive(desk, letter);
    this.#receives[desk] = [...known, change];
    return change;
  }

  isFinished(actor: number): boolean {
    return hasFinished(this.#cast.actor(actor));
  }

  #desk(number: number): Desk {
    return this.#desks[number] as Desk;
  }

  #happen(desk: number, happening: number): Change {
    const { actor, inbox } = this.#desk(desk);
    const { actor: after, sent, told, flaw } = this.#cast.turn(actor, happening);
    const letters = inbox.filter((letter) => !(letter === happening && this.#isOnce(letter)));
    const became = this.#keep(after, letters);
    return {
      happening,
      desk: became.desk,
      sent: this.#list([...sent, ...became.sent]),
      flaw: flaw ?? hasty(told, this.#cast.actor(after)),
    };
  }

  /** A process that has changed keeps the letters that may still reach it. One that has finished answers them all. */
  #keep(actor: number, letters: readonly number[]): { desk: number; sent: readonly number[] } {
    if (this.isFinished(actor)) {
      const answers = letters.flatMap((letter) => this.#cast.turn(actor, letter).sent);
      return { desk: this.number(actor), sent: answers };
    }
    const words = this.heard(actor);
    const desk = this.number(
      actor,
      letters.filter((letter) => !this.#isOver(words, letter)),
    );
    return { desk, sent: this.says(desk) };
  }

  #receive(desk: number, letter: number): Change {
    const { actor, inbox } = this.#desk(desk);
    const ignored = { happening: letter, desk, sent: NONE };
    if (!this.#cast.isUp(actor) || inbox.includes(letter)) return ignored;
    if (this.isFinished(actor)) return { ...ignored, sent: this.#list(this.#cast.turn(actor, letter).sent) };
    const words = this.heard(actor);
    if (this.#isOver(words, letter)) return ignored;
    const { actor: after, sent } = this.#cast.turn(actor, letter);
    const answers = after === actor && this.#isDue(words, letter) ? this.#list(sent) : NONE;
    const filled = [...inbox, letter].sort((left, right) => left - right);
    return { ...ignored, desk: this.number(actor, filled), sent: answers };
  }

  #changesOf(desk: number): Change[] {
    const { actor } = this.#desk(desk);
    return this.#possible(desk)
      .map((happening) => ({ happening, consequence: this.#cast.turn(actor, happening) }))
      .filter(({ consequence }) => consequence.actor !== actor || consequence.flaw !== undefined)
      .map(({ happening }) => this.happen(desk, happening));
  }

  #saysOf(desk: number): readonly number[] {
    const { actor } = this.#desk(desk);
    const silent = this.#possible(desk)
      .map((happening) => this.#cast.turn(actor, happening))
      .filter((consequence) => consequence.actor === actor);
    return this.#list(silent.flatMap(({ sent }) => sent));
  }

  /** Each letter once; equal lists are one. */
  #list(letters: readonly number[]): readonly number[] {
    const list = [...new Set(letters)];
    return this.#lists.getOrInsert(list.join(), list);
  }

  #possible(desk: number): number[] {
    const { actor, inbox } = this.#desk(desk);
    if (!this.#cast.isUp(actor)) return [];
    const words = this.heard(actor);
    const due = inbox.filter((letter) => this.#isDue(words, letter));
    const place = this.#cast.play.nodes.indexOf(this.#cast.actor(actor).node);
    return [...due, ...(this.#cast.rings[place] ?? [])];
  }

  /** Whether an exact mailbox refuses a letter for good: the life of its sender is said to be over. */
  #isOver(words: readonly (Required<DetectorReport> | undefined)[], number: number): boolean {
    const { epoch, place } = this.#letter(number);
    const word = words[place];
    return word !== undefined && (word.epoch > epoch || (word.epoch === epoch && !word.up));
  }

  /** Whether an exact mailbox lets it through now: its sender is said to be up, or is a client. */
  #isDue(words: readonly (Required<DetectorReport> | undefined)[], number: number): boolean {
    const { epoch, place } = this.#letter(number);
    const word = words[place];
    return place < 0 || (word?.epoch === epoch && word.up);
  }

  /** A client says it once. */
  #isOnce(number: number): boolean {
    return this.#letter(number).place < 0;
  }

  #letter(number: number): { epoch: number; place: number } {
    const letter = this.#cast.happening(number);
    if (letter.kind !== "letter") throw new Error(`${letter.kind} is no letter`);
    const { source, epoch = 0 } = letter;
    return { epoch, place: source === CLIENT ? -1 : this.#cast.play.nodes.indexOf(source) };
  }

  #wordsOf(actor: number): (Required<DetectorReport> | undefined)[] {
    const peers = this.#cast.actor(actor).running?.core.peers ?? [];
    const words = new Map<NodeId, Required<DetectorReport>>(peers.map(([node, word]) => [node, { node, ...word }]));
    return this.#cast.play.nodes.map((node) => words.get(node));
  }
}

/** A client may only be told what is on disk. */
function hasty(told: number, { disk }: Actor): string | undefined {
  if (told === 0) return undefined;
  const isOnDisk = (outcome: Outcome) => disk.log.some((record) => isEnd(record) && record.outcome === outcome);
  const early = (["committed", "aborted"] as const).find((it) => (told & TOLD[it]) !== 0 && !isOnDisk(it));
  return early && `a client is told ${early}, which is not on disk`;
}
