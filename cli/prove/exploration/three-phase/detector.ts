/** An exact failure detector: the reports that are still due, and the processes that get them. */

import type { NodeId } from "../../../../actors/transaction.js";
import { once } from "../../cached.js";
import type { Actor, DetectorReport, Happening } from "../actor.js";
import type { Cast } from "../cast.js";
import type { Desks } from "./desks.js";

/** Counts starts and failures of a process: odd while it is up. A report tells one age, and reports come in their order. */
type Age = number;

/** No process gets so old. */
const OLDEST: Age = 32;

/** The last reports that one process got of the others, and those that are due for given ages. */
type Outlook = { target: NodeId; told: readonly { place: number; age: Age }[]; due: [bad: Words, good: Words] };
type Words = Map<number, readonly number[]>;

export class Detector {
  readonly #cast: Cast;
  readonly #ageOf: (actor: number) => Age;
  readonly #outlookOf: (actor: number) => Outlook;
  /** Many actors have the same. */
  readonly #outlooks = new Map<string, Outlook>();
  readonly #starts = new Map<string, number>();

  constructor(cast: Cast, desks: Desks) {
    this.#cast = cast;
    this.#ageOf = once((actor) => ageOf(cast.actor(actor)));
    this.#outlookOf = once((actor) => this.#outlook(actor, desks.isFinished(actor) ? [] : desks.heard(actor)));
  }

  /** The ages of all processes as one number: the detector looks at nothing else. */
  ages(actors: readonly number[]): number {
    let ages = 0;
    for (const actor of actors) ages = ages * OLDEST + this.#ageOf(actor);
    return ages;
  }

  /**
   * Words that are due: that one is down which this process believes to be up, or `up` again which it knows to have been
   * down. The words of each node come in order, and none is left out. One that has finished needs none.
   */
  news(ages: number, actor: number, up: boolean): readonly number[] {
    const outlook = this.#outlookOf(actor);
    const words = outlook.due[up ? 1 : 0];
    const known = words.get(ages);
    if (known) return known;
    const due = outlook.told.filter(({ place, age }) => isUp(age) !== up && this.#ageIn(ages, place) > age);
    const news = this.#next(outlook.target, due);
    words.set(ages, news);
    return news;
  }

  /** False reports to a process: that others are down which are up. */
  lies(ages: number, actor: number): readonly number[] {
    const { target, told } = this.#outlookOf(actor);
    const alive = told.filter(({ place, age }) => isUp(age) && this.#ageIn(ages, place) === age);
    return this.#next(target, alive);
  }

  /** Report about all other processes, for one that starts. */
  newsFor(ages: number, on: number): number {
    return this.#starts.getOrInsertComputed(`${on}:${ages}`, () => {
      const { nodes } = this.#cast.play;
      const words = nodes.map((_, place) => this.#word(place, this.#ageIn(ages, place)));
      const others = words.filter((_, place) => place !== on);
      return this.#cast.happeningNumber({ kind: "news", target: nodes[on] ?? "", words: others });
    });
  }

  #outlook(actor: number, heard: readonly (Required<DetectorReport> | undefined)[]): Outlook {
    const target = this.#cast.actor(actor).node;
    const others = heard.flatMap((word, place) => (word && word.node !== target ? [{ place, age: ageIn(word) }] : []));
    const key = `${target}:${others.map(({ place, age }) => `${place}.${age}`).join()}`;
    return this.#outlooks.getOrInsertComputed(key, () => ({ target, told: others, due: [new Map(), new Map()] }));
  }

  #ageIn(ages: number, place: number): Age {
    return Math.floor(ages / OLDEST ** (this.#cast.play.nodes.length - 1 - place)) % OLDEST;
  }

  #next(target: NodeId, told: Outlook["told"]): number[] {
    return told.map(({ place, age }) => {
      const word: Happening = { kind: "word", target, ...this.#word(place, age + 1) };
      return this.#cast.happeningNumber(word);
    });
  }

  #word(place: number, age: Age): Required<DetectorReport> {
    return { node: this.#cast.play.nodes[place] ?? "", up: isUp(age), epoch: Math.ceil(age / 2) };
  }
}

function ageOf({ disk, running }: Actor): Age {
  return disk.epoch * 2 - (running ? 1 : 0);
}

function ageIn({ up, epoch }: Required<DetectorReport>): Age {
  return epoch * 2 - (up ? 1 : 0);
}

function isUp(age: Age): boolean {
  return age % 2 === 1;
}
