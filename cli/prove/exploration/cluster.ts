/** Two-phase commit as a transition system: every event at any node, in any order, and crashes within a bound. */

import type { Begin } from "../../../actors/message.js";
import type { NodeId, TxnId } from "../../../actors/transaction.js";
import type { Roles } from "../../../actors/transactions.js";
import { REGISTER } from "../../../actors/two-phase/variants/register.js";
import { type Actor, CELL, type Happening, VETO } from "./actor.js";
import { Cast, CLIENT, type Consequence, letter, TOLD } from "./cast.js";
import { emptyRegister } from "./explored-register.js";
import { Symmetry } from "./symmetry.js";
import type { Invariant, Transition, TransitionSystem } from "./transition-system.js";
import { type ClientDeed, deedsOf, requests } from "./voting-client.js";

export type ClusterOptions = {
  participants: number;
  /** How often nodes may crash, all together. They may restart at any time. */
  crashes: number;
  /** Transactions that write the same key (default 1). */
  transactions?: number;
  /** Whether a register keeps the decisions (default false). */
  register?: boolean;
  /** STORE1. Whether a store decides, which others may ask at any time (default false). */
  decider?: boolean;
  /**
   * Whether the only participant may decide (default: never). `mixed`: clients ask for one phase and for two, in any order.
   * With several transactions that needs the mailbox, which is not explored: a no in two phases leaves no record, and a
   * request of an earlier incarnation must not come after it.
   */
  onePhase?: "always" | "mixed";
  /** PA10. Whether clients ask only for the votes (default: never). `mixed`: and for the decision, before or after. */
  firstPhase?: "always" | "mixed";
  /** Other rules than the shipped ones. */
  roles?: Partial<Roles>;
  /** Whether states are kept apart that cannot make a difference (default false): to see that they make none. */
  plain?: boolean;
};

/** Actors and happenings by their number in the cast. */
export type ClusterState = {
  /** The coordinator, then the participants, then the register if there is one. */
  actors: readonly number[];
  /** Happenings that are possible from here on, any number of times: sorted, and the list only grows. */
  possible: readonly number[];
  /** Answers to clients. */
  told: number;
  /** An assumption that broke on the way here. */
  flaw?: string;
};

/** An event, and the node that it happens to (an index of `actors`). */
export type Deed =
  | { on: number; does: "turn"; happening: number }
  /** With `kept`, some other commit had made everything durable before. */
  | { on: number; does: "crash"; kept: boolean }
  | { on: number; does: "restart" }
  | ClientDeed;

export const COORDINATOR = "c1";
/** The beginning of an id under which a client may have counted votes (VOTE6). */
export const ULID = "0".repeat(25);
const DECIDER = "orders/scope";
/** The key that every transaction writes. */
export const KEY = "a";
export const DEMAND: Pick<Begin, "operations" | "checks"> = {
  operations: [{ op: "put", key: KEY, value: "1" }],
  checks: [{ key: VETO, is: "absent" }],
};

export class Cluster implements TransitionSystem<ClusterState, Deed> {
  readonly cast: Cast;
  readonly nodes: readonly NodeId[];
  readonly txns: readonly TxnId[];
  readonly invariants: readonly Invariant<ClusterState>[];
  /** The detector's good news for the coordinator. */
  readonly upWords: readonly number[];
  readonly #options: ClusterOptions;
  readonly #symmetry: Symmetry;

  constructor(options: ClusterOptions, invariants: (cluster: Cluster) => readonly Invariant<ClusterState>[]) {
    const { participants, transactions = 1, register, decider, roles, plain = false } = options;
    const replicas = Array.from({ length: participants }, (_, index) => `n${index + 1}`);
    this.#options = options;
    this.nodes = [COORDINATOR, ...replicas];
    const beginning = decider ? ULID : "t";
    this.txns = Array.from({ length: transactions }, (_, index) => `${beginning}${index + 1}`);
    this.cast = new Cast(
      { nodes: this.nodes, replicas, roles, register: register || decider ? REGISTER : undefined, decides: decider },
      this.txns,
      plain ? undefined : (actor) => this.#essence(actor),
    );
    this.upWords = replicas.map((node) => this.cast.happeningNumber(word(node, true)));
    this.#symmetry = new Symmetry(this.cast, replicas, !plain);
    this.invariants = invariants(this);
  }

  /** There is a start for each number of participants that vote no. */
  *initial(): Iterable<ClusterState> {
    const { cast, nodes, txns } = this;
    const replicas = nodes.slice(1);
    const { onePhase, firstPhase, decider } = this.#options;
    const begins = (txn: TxnId) => [
      ...(onePhase === "always" || firstPhase === "always" ? [] : [begin(txn)]),
      ...(onePhase === undefined ? [] : [begin(txn, { onePhase: true })]),
      ...(firstPhase === undefined ? [] : [begin(txn, { firstPhase: true })]),
    ];
    const counts = (txn: TxnId) => requests({ txn, ...DEMAND, deadlineMs: 0, decider: DECIDER }, replicas, COORDINATOR);
    const asked = txns.flatMap((txn) => [...(decider ? [...counts(txn), ruleOut(txn)] : begins(txn)), ask(txn, false)]);
    const possible = [...asked.map((happening) => cast.happeningNumber(happening)), ...cast.rings.flat()];
    const alone = cast.first(COORDINATOR, { epoch: 0, log: [], data: [] });
    const coordinator = this.upWords.reduce((actor, up) => cast.turn(actor, up).actor, alone);
    for (let refusing = 0; refusing <= replicas.length; refusing += 1) {
      const participants = replicas.map((node, index) => this.#participant(node, index < refusing));
      const register = cast.play.register === undefined ? [] : [cast.actorNumber(emptyRegister())];
      const actors = [coordinator, ...participants, ...register];
      yield this.#saturate({ actors, possible: sorted(possible), told: 0 }, possible);
    }
  }

  #participant(node: NodeId, refuses: boolean): number {
    return this.cast.first(node, { epoch: 0, log: [], data: refuses ? [CELL] : [] });
  }

  *next(state: ClusterState): Iterable<Transition<ClusterState, Deed>> {
    for (const [on, actor] of state.actors.entries()) {
      if (this.cast.isUp(actor)) {
        yield* this.#turns(state, on, actor);
        if (on < this.nodes.length && this.cast.crashesOf(state.actors) < this.#options.crashes)
          yield* this.#crashes(state, on, actor);
      } else {
        yield this.#happen(state, { on, does: "restart" }, this.cast.restart(actor));
      }
    }
    if (this.#options.decider) yield* this.#clientDeeds(state);
  }

  *#clientDeeds(state: ClusterState): Iterable<Transition<ClusterState, Deed>> {
    for (const txn of this.txns) {
      for (const { deed, bit, letters } of deedsOf(this.cast, state, txn, COORDINATOR)) {
        const told = state.told | this.cast.toldBit(txn, bit);
        const sent = letters.map((letter) => this.cast.happeningNumber(letter));
        const after = { ...state, told, possible: union(state.possible, sent) };
        if (told === state.told && after.possible === state.possible) continue;
        yield { label: deed, state: this.#options.plain ? after : this.#saturate(after, sent) };
      }
    }
  }

  key({ actors, possible, told, flaw }: ClusterState): string {
    return `${told}${flaw ?? ""}:${this.#symmetry.least(actors, possible)}`;
  }

  *#turns(state: ClusterState, on: number, actor: number): Iterable<Transition<ClusterState, Deed>> {
    for (const happening of state.possible) {
      if (this.cast.place(happening) !== on) continue;
      const consequence = this.cast.turn(actor, happening);
      const after = this.#follow(state, on, consequence);
      if (after === state) continue;
      yield { label: { on, does: "turn", happening }, state: this.#become(after, on, consequence.sent) };
    }
  }

  *#crashes(state: ClusterState, on: number, actor: number): Iterable<Transition<ClusterState, Deed>> {
    const lost = this.cast.crash(actor, false);
    const kept = this.cast.crash(actor, true);
    yield this.#happen(state, { on, does: "crash", kept: false }, lost);
    if (kept !== lost) yield this.#happen(state, { on, does: "crash", kept: true }, kept);
  }

  #happen(
    state: ClusterState,
    label: Extract<Deed, { does: "crash" | "restart" }>,
    actor: number,
  ): Transition<ClusterState, Deed> {
    const actors = state.actors.with(label.on, actor);
    const up = actors.map((number) => this.cast.isUp(number));
    const words = this.wordsAfter(label.does, label.on, up).map((word) => this.cast.happeningNumber(word));
    return { label, state: this.#become({ ...state, actors }, label.on, words) };
  }

  /**
   * The detector reports to the coordinator which nodes are up. For a participant a report is the same as an alarm.
   * The client asks a coordinator that is back, and rules out what it does not know.
   */
  wordsAfter(does: "crash" | "restart", on: number, up: readonly boolean[]): Happening[] {
    const node = this.nodes[on] ?? "";
    if (on > 0) return [word(node, does === "restart")];
    if (does === "crash") return [];
    const others = this.nodes.filter((_, index) => index > 0 && up[index]);
    const asked = this.txns.map((txn) => ask(txn, true));
    return [...others.map((other) => word(other, true)), ...asked];
  }

  /** A node has changed, and more is possible. */
  #become(state: ClusterState, on: number, more: readonly number[]): ClusterState {
    const after = { ...state, possible: union(state.possible, more) };
    if (this.#options.plain) return after;
    return this.#saturate(after, [...after.possible.filter((happening) => this.cast.place(happening) === on), ...more]);
  }

  /**
   * A turn that changes no node, but only sends or answers, is taken at once: since letters stay, to send earlier only makes
   * more possible. It begins with what was not possible before.
   */
  #saturate(state: ClusterState, fresh: readonly number[]): ClusterState {
    let settled = state;
    const waiting = [...fresh];
    for (let happening = waiting.pop(); happening !== undefined; happening = waiting.pop()) {
      const on = this.cast.place(happening);
      const consequence = this.cast.turn(settled.actors[on] ?? 0, happening);
      if (consequence.actor !== settled.actors[on] || consequence.flaw !== undefined) continue;
      const after = this.#follow(settled, on, consequence);
      if (after.flaw !== undefined) return after;
      if (after.possible.length > settled.possible.length) {
        waiting.push(...consequence.sent.filter((letter) => !settled.possible.includes(letter)));
      }
      settled = after;
    }
    return settled;
  }

  /** The state after a consequence for one node; the same object when there was none. */
  #follow(state: ClusterState, on: number, { actor, sent, told, flaw }: Consequence): ClusterState {
    const found = flaw ?? this.#takenBack(state.told, told);
    const possible = union(state.possible, sent);
    const toldNow = state.told | this.cast.lasting(told);
    const same = actor === state.actors[on] && possible === state.possible && toldNow === state.told;
    if (same && found === undefined) return state;
    const actors = actor === state.actors[on] ? state.actors : state.actors.with(on, actor);
    return { actors, possible, told: toldNow, ...(found !== undefined && { flaw: found }) };
  }

  /** Reports of the detector matter only to a coordinator that may yet begin a transaction. */
  #essence(actor: Actor): unknown {
    const { running } = actor;
    if (!running) return actor;
    const { onePhase } = this.#options;
    const { open, finished } = running.core.coordinating;
    const known = open.length + finished.length === this.txns.length && !onePhase;
    const peers = known ? [] : running.core.peers.filter(([, { up }]) => up);
    return { ...actor, running: { ...running, core: { ...running.core, peers } } };
  }

  #takenBack(before: number, told: number): string | undefined {
    if (told === 0 || before === 0) return undefined;
    // ONE3. Where one replica decides, clients ask that one next.
    if (this.nodes.length === 2 && this.#options.register !== true) return undefined;
    // STORE2. The same where a client has told itself.
    if (this.#options.decider) return undefined;
    const was = (told: number, txn: TxnId, bits: number) => this.cast.wasTold(told, txn, bits);
    const back = this.txns.find(
      (txn) => was(told, txn, TOLD.nothing) && was(before, txn, TOLD.committed | TOLD.aborted),
    );
    return back === undefined ? undefined : `the client of ${back} knows more than its coordinator`;
  }
}

function union(numbers: readonly number[], more: readonly number[]): readonly number[] {
  const added = more.filter((number) => !numbers.includes(number));
  return added.length === 0 ? numbers : sorted([...numbers, ...new Set(added)]);
}

function word(node: NodeId, up: boolean): Happening {
  return { kind: "word", target: COORDINATOR, node, up };
}

function begin(txn: TxnId, how: Pick<Begin, "onePhase" | "firstPhase"> = {}): Happening {
  return letter(CLIENT, COORDINATOR, {
    kind: "begin",
    request: 1,
    txn,
    protocol: "2pc",
    ...DEMAND,
    deadlineMs: 0,
    ...how,
  });
}

/** Another program with the store takes the first one for dead. */
function ruleOut(txn: TxnId): Happening {
  return letter(CLIENT, REGISTER, { kind: "claim", txn, attempt: 0, coordinator: COORDINATOR, outcome: "aborted" });
}

function ask(txn: TxnId, settle: boolean): Happening {
  return letter(CLIENT, COORDINATOR, { kind: "ask", request: 2, txn, protocol: "2pc", settle });
}

function sorted(numbers: readonly number[]): number[] {
  return [...numbers].sort((left, right) => left - right);
}
