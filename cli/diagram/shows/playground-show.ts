/** Joins the films of the playground's transactions and the changes of its links into one show, action by action. */

import { listed } from "../../../runtime/support/text.js";
import { type Caption, captionOf } from "../captions.js";
import type { PlayedTrace } from "../causality.js";
import { diagramOf } from "../diagram.js";
import { type Film, type Flight, filmOf } from "../film.js";
import { LONG_MS } from "../folding.js";
import { type Scene, sceneAt } from "../scene.js";
import { type Pair, type Seating, seatingOf, withValueLine } from "../stage.js";
import { inTextbookTerms } from "../terms.js";
import { changeCaption, cutLossMeaning, cutsAfter, isAmong, type LinkChange, withBlocked } from "./links.js";
import { raceCaption, raceFlight, raceMembers, raceSeating, type Told } from "./race.js";
import type { Show } from "./show.js";
import { NO_VALUE, withValues } from "./values.js";

/** `rival` is the transaction of the second client in a race. */
export type Recorded = {
  trace: PlayedTrace;
  rival?: PlayedTrace;
  links: readonly LinkChange[];
  timeoutMeansDead?: boolean;
};

/** `numbers` says how many moments of each film are over, and `changes` lists the changes of links so far. */
type Frame = { numbers: readonly number[]; changes: readonly LinkChange[] };

export class PlaygroundShow implements Show {
  readonly films: readonly [Film, ...Film[]];
  readonly #frames: readonly Frame[];
  readonly #trustsSupervisor: boolean;

  constructor({ trace, rival, links, timeoutMeansDead }: Recorded) {
    const filmed = (one: PlayedTrace) => filmOf(inTextbookTerms(diagramOf(one)));
    this.films = rival ? [filmed(trace), filmed(rival)] : [filmed(trace)];
    this.#frames = framesOf(this.films, links);
    this.#trustsSupervisor = this.films[0].diagram.costs.protocol === "3pc" && !timeoutMeansDead;
  }

  get length(): number {
    return this.#frames.length - 1;
  }

  get #isRace(): boolean {
    return this.films.length > 1;
  }

  /** How many moments of each film are over after this frame. */
  numbersAt(number: number): readonly number[] {
    return this.#frameAt(number).numbers;
  }

  seatingFor(width: number): Seating {
    const seating = this.#isRace ? raceSeating(this.films, width) : seatingOf(this.films[0].diagram);
    const { below } = seating;
    const links = [
      ...this.films.flatMap(({ diagram }) => below.map((voter): Pair => [diagram.coordinator ?? "", voter])),
      ...below.flatMap((one, index) => below.slice(index + 1).map((other): Pair => [one, other])),
    ];
    return { ...withValueLine(seating, width), links, ways: seating.ways.filter((way) => !isAmong(links, ...way)) };
  }

  sceneAt(number: number): Scene {
    const { numbers, changes } = this.#frameAt(number);
    const cuts = cutsAfter(changes);
    const parts = this.films.map((film, index) => {
      const scene = sceneAt(film, numbers[index] ?? 0);
      const members = withBlocked(scene.members, cuts, film.diagram);
      const shown = this.#hasMoved(index, number) ? members : members.map((member) => ({ ...member, fresh: 0 }));
      return {
        name: film.diagram.txn,
        film,
        members: shown,
        flights: scene.underWay.map((one) => this.#flight(one, index)),
      };
    });
    const cards = this.#isRace ? raceMembers(parts) : parts.flatMap((part) => part.members);
    // A playground starts on an empty cluster.
    const members = withValues(cards, parts, NO_VALUE);
    const underWay = parts.flatMap(({ flights }) => flights).filter(({ arrives }) => number < arrives);
    return { number, atMs: 0, members, underWay, cuts };
  }

  captionAt(number: number): Caption {
    const { changes } = this.#frameAt(number);
    const [change] = changes.slice(this.#frameAt(number - 1).changes.length);
    if (change) return changeCaption(change, this.sceneAt(number).members);
    const told = this.films.flatMap((film, index) =>
      number === 0 || this.#hasMoved(index, number) ? this.#told(film, index, number) : [],
    );
    const { says, means } = this.#isRace ? raceCaption(told) : (told[0] as Told);
    return { says, means };
  }

  /** Undefined unless a transaction has committed at one node and aborted at another by this frame. */
  splitTextAt(number: number): string | undefined {
    for (const [index, film] of this.films.entries()) {
      if (!film.diagram.end.isSplit) continue;
      const nodes = sceneAt(film, this.numbersAt(number)[index] ?? 0).members.filter(({ role }) => role !== "client");
      const named = (outcome: string): string =>
        listed(nodes.flatMap(({ lane, phase }) => (phase === outcome ? lane : [])));
      if (named("committed") && named("aborted"))
        return `Atomicity is broken: ${named("committed")} committed, but ${named("aborted")} aborted. A timeout cannot tell a cut link from a crash.`;
    }
    return undefined;
  }

  /** Says how the playground stands when more steps would change nothing. */
  settledText(): string {
    const { members, cuts } = this.sceneAt(this.length);
    const nodes = members.filter(({ role }) => role !== "client");
    const down = nodes.flatMap(({ state, lane }) => (state === "down" ? [lane] : []));
    const running = nodes.filter(({ state }) => state !== "down");
    const waiting = running.flatMap(({ lane, locked }) => (locked.length > 0 ? [lane] : []));
    if (cuts.length > 0 && waiting.length > 0) return partitionText(waiting, down, this.films[0]);
    if (down.length === 0) return this.#isRace ? raceEndText(this.films) : endText(cuts);
    const isDecided = running.some(({ phase }) => phase === "committed" || phase === "aborted" || phase === "ended");
    const how =
      isDecided && waiting.length === 0
        ? `The survivors finished without ${listed(down)}`
        : `Nothing more happens while ${listed(down)} ${down.length > 1 ? "are" : "is"} down`;
    return `${how}. Click ${down[0]} to restart it.`;
  }

  #frameAt(number: number): Frame {
    return this.#frames[Math.max(0, Math.min(number, this.length))] as Frame;
  }

  #hasMoved(index: number, number: number): boolean {
    return this.#frameAt(number).numbers[index] !== this.#frameAt(number - 1).numbers[index];
  }

  /** Renumbers a flight from the moments of its film to the frames of the show. */
  #flight(flight: Flight, index: number): Flight {
    const frameOf = (moment: number) => this.#frames.findIndex(({ numbers }) => (numbers[index] ?? 0) >= moment);
    const [leaves, found] = [frameOf(flight.leaves), frameOf(flight.arrives)];
    const arrives = found >= 0 ? found : Number.isFinite(flight.arrives) ? leaves + 1 : flight.arrives;
    const renumbered = { ...flight, leaves, arrives };
    return this.#isRace ? raceFlight(renumbered, this.films[index]?.diagram.txn ?? "") : renumbered;
  }

  #told(film: Film, index: number, number: number): Told {
    const { diagram, flights, moments } = film;
    const { numbers, changes } = this.#frameAt(number);
    const own = numbers[index] ?? 0;
    const { says, means } = captionOf(film, own);
    const { first = 0, last = -1 } = moments[own - 1] ?? {};
    const isLostOnCut = flights.some(({ arrow: { source, target, droppedAt }, arrives }) => {
      return droppedAt !== undefined && arrives === own && isAmong(cutsAfter(changes), source, target);
    });
    return {
      says,
      means: isLostOnCut ? cutLossMeaning(this.sceneAt(number).members, this.#trustsSupervisor) : means,
      name: diagram.txn,
      isShared: diagram.breaks.some(({ row }) => first <= row && row <= last),
      isRefusal: flights.some(
        ({ arrow: { body }, leaves }) => leaves === own && body.kind === "vote" && body.vote === "no",
      ),
    };
  }
}

/** The moments that one action has caused in both films are shown together, because either can depend on the other. */
function framesOf(films: readonly Film[], links: readonly LinkChange[]): Frame[] {
  const events = [
    ...films.flatMap(({ diagram, moments }, film) =>
      moments.map(({ turns }) => ({ at: diagram.startedAt + (turns[0]?.ms ?? 0), film })),
    ),
    ...links.map(({ at }) => ({ at, film: undefined })),
  ].sort((one, other) => one.at - other.at);
  const frames: Frame[] = [{ numbers: films.map(() => 0), changes: [] }];
  for (let begin = 0, end = 0; begin < events.length; begin = end) {
    while ((events[end]?.at ?? Number.POSITIVE_INFINITY) - (events[begin]?.at ?? 0) <= LONG_MS) end += 1;
    const countOf = (index: number | undefined) => events.slice(begin, end).filter(({ film }) => film === index).length;
    for (let change = 0; change < countOf(undefined); change += 1) {
      const { numbers, changes } = frames.at(-1) as Frame;
      frames.push({ numbers, changes: links.slice(0, changes.length + 1) });
    }
    const { numbers, changes } = frames.at(-1) as Frame;
    const counts = films.map((_, index) => countOf(index));
    for (let step = 1; step <= Math.max(...counts); step += 1) {
      frames.push({ numbers: numbers.map((number, index) => number + Math.min(step, counts[index] ?? 0)), changes });
    }
  }
  return frames;
}

function partitionText(waiting: readonly string[], down: readonly string[], { diagram }: Film): string {
  const who = `${listed(waiting)} ${waiting.length > 1 ? "wait with their" : "waits with its"} locks, and no two nodes disagree.`;
  const next = down.length > 0 ? `Mend a link, or restart ${down[0]}.` : "Mend a link to go on.";
  if (diagram.costs.protocol === "2pc" || down.length > 0) return `${who} ${next}`;
  return `${who} The supervisor knows that no node has crashed, so nobody takes over. Mend a link, or turn on “A timeout means dead”.`;
}

function endText(cuts: readonly Pair[]): string {
  return `${cuts.length > 0 ? "No participant is in doubt" : "The transaction is over"}. Start over to try another failure.`;
}

function raceEndText(films: readonly Film[]): string {
  const losers = films.flatMap(({ diagram: { txn, end } }) =>
    end.outcome === "aborted" && end.winner !== undefined ? [txn] : [],
  );
  const winner = films.find(({ diagram }) => diagram.end.outcome === "committed")?.diagram.txn;
  if (losers.length === 2)
    return "Each request came first at some replica, so both aborted. Nobody waited, so there is no deadlock.";
  if (losers.length === 0 || winner === undefined)
    return "Both transactions are over. Start over to try another order.";
  return `${winner} came first and committed, and ${losers[0]} aborted. Start over, and let each request win one replica.`;
}
