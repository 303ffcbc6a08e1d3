/**
 * One write with all its requests as a transition system: every order of the first send, of repeated sends and of questions, while
 * nodes crash and forget within bounds.
 */

import type { RoleName } from "../../../../actors/record.js";
import type { NodeId, TxnId } from "../../../../actors/transaction.js";
import type { Roles } from "../../../../actors/transactions.js";
import { once } from "../../cached.js";
import type { Actor, Happening } from "../actor.js";
import { Cast, lettersOf } from "../cast.js";
import { COORDINATOR } from "../cluster.js";
import type { Shape } from "../coverage.js";
import { Symmetry } from "../symmetry.js";
import type { Invariant, Transition, TransitionSystem } from "../transition-system.js";
import { Client, type ClientOptions, type ClientStep, type Known, txnsOf } from "./client.js";
import { bare, essence, flushed } from "./essence.js";
import { arrivesOnce, newsFor, reaches, reportsFor, twinsOf } from "./links.js";

export type RequestsOptions = ClientOptions & {
  participants: number;
  /** How often nodes may crash, all together. They may restart at any time. */
  crashes: number;
  /** How many nodes may forget (default 0). Each of them may do so at any time, and again later. */
  forget?: number;
  /** Other rules than the shipped ones. */
  roles?: Partial<Roles>;
};

/** `actors` are the coordinator and the replicas. */
export type RequestsState = Known & { actors: readonly number[]; flaw?: string };

/** `isSilent` marks a step that only sends. Such steps follow every other step at once. */
export type Step =
  | { does: "turn"; happening: number; isSilent?: boolean }
  | { does: "crash"; on: number; kept: boolean }
  | { does: "restart"; on: number; news: number | undefined }
  | { does: "client"; commands: string[]; gives: readonly number[]; isSilent?: boolean };

/** A state while a transition builds it. `fresh` are the happenings that may now send something new. */
type Draft = Omit<RequestsState, "actors" | "possible"> & {
  actors: number[];
  possible: number[];
  fresh: number[];
  steps: Step[];
};

export class Requests implements TransitionSystem<RequestsState, Step[]> {
  readonly cast: Cast;
  readonly nodes: readonly NodeId[];
  readonly txns: readonly TxnId[];
  readonly invariants: readonly Invariant<RequestsState>[];
  readonly options: RequestsOptions;
  readonly #client: Client;
  readonly #symmetry: Symmetry;
  readonly #forgettings: readonly (readonly number[])[];
  readonly #reactions = new Map<string, Extract<Step, { does: "client" }>[]>();

  constructor(options: RequestsOptions, invariants: (system: Requests) => readonly Invariant<RequestsState>[]) {
    const { participants, first, bothProtocols = false, roles } = options;
    const replicas = Array.from({ length: participants }, (_, index) => `n${index + 1}`);
    const exact = first === "3pc" || bothProtocols;
    this.options = options;
    this.nodes = [COORDINATOR, ...replicas];
    this.txns = txnsOf(options);
    const play = { nodes: this.nodes, replicas, roles, exact, isPrecise: true };
    this.cast = new Cast(play, this.txns, (actor) => essence(actor, play));
    this.#client = new Client(this.cast, options);
    // Three-phase commit elects the lowest id, so its replicas are not alike.
    this.#symmetry = new Symmetry(this.cast, replicas, !exact);
    this.#forgettings = this.nodes.map((target) =>
      forgettingsAt(target, options).map((happening) => this.cast.happeningNumber(happening)),
    );
    this.invariants = invariants(this);
  }

  *initial(): Iterable<RequestsState> {
    const { cast } = this;
    const started = this.nodes.map((node) => cast.first(node, { epoch: 0, log: [], data: [] }));
    const actors = started.map((actor, on) => {
      const news = this.newsAt(started, on);
      return news === undefined ? actor : cast.turn(actor, news).actor;
    });
    yield { actors, possible: cast.rings.flat(), did: 0, told: 0 };
  }

  *next(state: RequestsState): Iterable<Transition<RequestsState, Step[]>> {
    for (const choice of this.#client.choices(state)) {
      const { did, told } = choice;
      yield this.#after({ ...state, did: state.did | did, told: state.told | told }, this.#stepOf(choice));
    }
    if (state.did === 0) return;
    const { cast } = this;
    const mayCrash = this.#mayCrash(state.actors);
    for (const [on, actor] of state.actors.entries()) {
      if (!cast.isUp(actor)) {
        yield this.#after(state, { does: "restart", on, news: this.newsAt(state.actors, on) });
        continue;
      }
      for (const happening of this.#happeningsAt(state, on)) yield this.#after(state, { does: "turn", happening });
      if (!mayCrash) continue;
      yield this.#after(state, { does: "crash", on, kept: false });
      if (cast.crash(actor, true) !== cast.crash(actor, false))
        yield this.#after(state, { does: "crash", on, kept: true });
    }
  }

  key(state: RequestsState): string {
    const { nodes, letters } = this.shape(state);
    return nodes + [...letters].sort()[0];
  }

  /** A message that waits for a flush counts as a letter too. After the last crash, it no longer matters what is on disk. */
  shape({ actors, possible, did, told, flaw = "" }: RequestsState): Shape {
    const cores = actors.map(this.#mayCrash(actors) ? this.#bare : this.#flushed);
    const { nodes, letters } = this.#symmetry.shape(cores, possible.concat(...actors.map(this.#restingAt)));
    return { nodes: `${did},${told}${flaw}:${nodes}`, letters };
  }

  /** In two-phase commit, only the coordinator gets reports. For a replica, a report is the same as an alarm. */
  newsAt(actors: readonly number[], on: number): number | undefined {
    const { cast } = this;
    if (on > 0 && !cast.play.exact) return undefined;
    return cast.happeningNumber(newsFor(this.nodes[on] ?? "", this.actorsOf(actors)));
  }

  reportsAt(actors: readonly number[], on: number): number[] {
    const all = this.actorsOf(actors);
    return reportsFor(all[on] as Actor, all).map((report) => this.cast.happeningNumber(report));
  }

  actorsOf(numbers: readonly number[]): Actor[] {
    return numbers.map((number) => this.cast.actor(number));
  }

  /** What can change a running node. */
  *#happeningsAt({ actors, possible }: RequestsState, on: number): Iterable<number> {
    const { cast } = this;
    const actor = actors[on] ?? 0;
    yield* this.reportsAt(actors, on);
    for (const happening of possible)
      if (cast.place(happening) === on && this.#reaches(happening, actor) && !this.#isSilent(happening, actor))
        yield happening;
    const aged = actors.filter((number) => cast.actor(number).disk.isAged);
    if (aged.includes(actor) || aged.length < (this.options.forget ?? 0)) yield* this.#forgettings[on] ?? [];
  }

  #reaches(happening: number, actor: number): boolean {
    return reaches(this.cast.happening(happening), this.cast.actor(actor));
  }

  #mayCrash(actors: readonly number[]): boolean {
    return this.cast.crashesOf(actors) < this.options.crashes;
  }

  /** Whether a turn only sends, now or at the next flush. */
  #isSilent(happening: number, actor: number): boolean {
    const { actor: after, flaw } = this.cast.turn(actor, happening);
    if (flaw !== undefined || this.#arrivesOnce(happening)) return false;
    return after === actor || this.#bare(after) === this.#bare(actor);
  }

  readonly #arrivesOnce = once((number) => arrivesOnce(this.cast.happening(number)));

  readonly #flushed = once((number) => this.cast.actorNumber(flushed(bare(this.cast.actor(number)))));

  readonly #restingAt = once((number) => {
    const actor = this.cast.actor(number);
    const letters = lettersOf(actor, actor.running?.resting ?? [], this.cast.play);
    return letters.map((letter) => this.cast.happeningNumber({ ...letter, epoch: -1 }));
  });

  readonly #bare = once((number) => this.cast.actorNumber(bare(this.cast.actor(number))));

  readonly twinsOf = once((number) =>
    twinsOf(this.cast.happening(number)).map((letter) => this.cast.happeningNumber(letter)),
  );

  /** The state after one step, and after all silent steps that it has made possible. */
  #after(state: RequestsState, step: Step): Transition<RequestsState, Step[]> {
    const draft: Draft = { ...state, actors: [...state.actors], possible: [...state.possible], fresh: [], steps: [] };
    this.#take(draft, step);
    do {
      for (let happening = draft.fresh.pop(); happening !== undefined; happening = draft.fresh.pop())
        if (this.#addsSilently(draft, happening)) this.#take(draft, { does: "turn", happening, isSilent: true });
      if (!this.#mayCrash(draft.actors)) this.#flushAll(draft);
      for (const reaction of this.#reactionsTo(draft))
        if (reaction.gives.some((letter) => !draft.possible.includes(letter))) this.#take(draft, reaction);
    } while (draft.fresh.length > 0);
    const { fresh: _, steps, ...after } = draft;
    return { label: steps, state: after };
  }

  #addsSilently({ actors, possible, told }: Draft, happening: number): boolean {
    const actor = actors[this.cast.place(happening)];
    if (actor === undefined || !this.#reaches(happening, actor) || !this.#isSilent(happening, actor)) return false;
    const turn = this.cast.turn(actor, happening);
    const isNews = (this.cast.lasting(turn.told) & ~told) !== 0;
    return turn.actor !== actor || isNews || turn.sent.some((letter) => !possible.includes(letter));
  }

  #flushAll(draft: Draft): void {
    for (const [on, [, happening = 0]] of this.cast.rings.entries()) {
      const actor = draft.actors[on] ?? 0;
      if (this.cast.turn(actor, happening).actor !== actor)
        this.#take(draft, { does: "turn", happening, isSilent: true });
    }
  }

  #take(draft: Draft, step: Step): void {
    const { cast } = this;
    draft.steps.push(step);
    if (step.does === "client") return this.#give(draft, step.gives);
    if (step.does === "turn") return this.#turn(draft, step.happening, step.isSilent === true);
    const actor = draft.actors[step.on] ?? 0;
    draft.actors[step.on] = step.does === "crash" ? cast.crash(actor, step.kept) : cast.restart(actor);
    if (step.does === "crash") return;
    // An exact mailbox takes no letter that was meant for an earlier epoch.
    if (cast.play.exact) this.#drop(draft, (letter) => letter.target === this.nodes[step.on]);
    if (step.news !== undefined) this.#turn(draft, step.news, true);
    draft.fresh.push(...draft.possible);
  }

  #turn(draft: Draft, number: number, isSilent: boolean): void {
    const { cast } = this;
    const [on, happening] = [cast.place(number), cast.happening(number)];
    const { actor, sent, told, flaw } = cast.turn(draft.actors[on] ?? 0, number);
    draft.actors[on] = actor;
    draft.told |= cast.lasting(told);
    if (flaw !== undefined) draft.flaw = flaw;
    if (happening.kind === "letter" && arrivesOnce(happening)) {
      const { target, body } = happening;
      this.#drop(draft, (other) => arrivesOnce(other) && other.target === target && isSameTxn(other.body, body));
    }
    if (happening.kind === "forget") {
      // The rules of forgetting assume that no vote stays on a link for that long.
      this.#drop(draft, ({ source, body }) => source === happening.target && body.kind === "vote");
    }
    if (!isSilent) draft.fresh.push(...draft.possible.filter((other) => cast.place(other) === on));
    this.#give(draft, sent);
  }

  #give(draft: Draft, letters: readonly number[]): void {
    for (const letter of letters) {
      if (draft.possible.includes(letter)) continue;
      draft.possible.push(...this.twinsOf(letter));
      draft.fresh.push(...this.twinsOf(letter));
    }
  }

  #drop(draft: Draft, isLost: (letter: Extract<Happening, { kind: "letter" }>) => boolean): void {
    draft.possible = draft.possible.filter((number) => {
      const happening = this.cast.happening(number);
      return happening.kind !== "letter" || !isLost(happening);
    });
  }

  #reactionsTo({ actors, did, told, possible }: Draft): Extract<Step, { does: "client" }>[] {
    const votes = possible.filter((letter) => this.cast.place(letter) < 0);
    const isLost = this.cast.crashesOf(actors.slice(0, 1)) > 0;
    return this.#reactions.getOrInsertComputed(`${did},${told},${isLost},${votes}`, () =>
      [...this.#client.reactions({ did, told, possible: votes }, isLost)].map((own) => this.#stepOf(own, true)),
    );
  }

  #stepOf({ commands, letters }: ClientStep, isSilent = false): Extract<Step, { does: "client" }> {
    return { does: "client", commands, gives: letters.map((letter) => this.cast.happeningNumber(letter)), isSilent };
  }
}

function isSameTxn(one: object, other: object): boolean {
  return "txn" in one && "txn" in other && one.txn === other.txn;
}

/** A coordinator has a log for each protocol, and forgets in each by itself. */
function forgettingsAt(target: NodeId, { first, bothProtocols }: RequestsOptions): Happening[] {
  const roles: RoleName[] = bothProtocols
    ? ["coordinator", "participant"]
    : [first === "3pc" ? "participant" : "coordinator"];
  return (target === COORDINATOR ? roles : ["participant" as const]).map((role) => ({ kind: "forget", target, role }));
}
