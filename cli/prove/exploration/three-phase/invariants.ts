/** Invariants of three-phase commit, which hold in every state. */

import { isEnd } from "../../../../actors/record.js";
import { once } from "../../cached.js";
import type { Actor } from "../actor.js";
import { canonicalText } from "../canonical.js";
import { KEY } from "../cluster.js";
import { dataFollowsLog, locksFollowPromises } from "../invariants.js";
import { Numbering } from "../numbering.js";
import type { Invariant } from "../transition-system.js";
import { heal, settle } from "./company.js";
import type { Processes, ProcessesState } from "./processes.js";

const NON_BLOCKING = "non-blocking: as long as one node has never failed, all running nodes reach a decision";
export const RECOVERY = "recovery: once all nodes are up again, every transaction is resolved and the replicas agree";

/** The invariants, the cheap ones first. */
export function invariantsOf(system: Processes): readonly Invariant<ProcessesState>[] {
  const { cast } = system;
  const all = (name: string, holds: (actor: Actor) => boolean) => {
    const known = once((number) => holds(cast.actor(number)));
    return { name, holds: (state: ProcessesState) => state.desks.every((desk) => known(system.desks.actor(desk))) };
  };
  const promised = ["validity: a commit requires every process to be durably prepared", everybodyPromised] as const;
  const reliable = [
    ["leadership: at most one process acts as coordinator in a round", oneActs],
    [NON_BLOCKING, comesToDecision],
    [RECOVERY, recovers],
  ] as const;
  // While the detector may be wrong, nothing can be asked but that it is safe.
  const { partition = false, safety = partition } = system.options;
  const together = new Together(system, safety ? [promised] : [promised, ...reliable]);
  return [
    { name: "no assertion fails", holds: ({ flaw }) => flaw === undefined },
    agreement(system),
    all("locks: exactly the keys of prepared transactions are locked", locksFollowPromises),
    all("data: exactly the committed writes are stored", dataFollowsLog),
    ...together.invariants,
  ];
}

type Condition = (system: Processes, actors: readonly number[]) => boolean;

/** Caches results that depend on all processes, but not on letters: many states share them. */
class Together {
  readonly #system: Processes;
  readonly #named: readonly (readonly [name: string, holds: Condition])[];
  readonly #known = new Numbering();
  /** The first that does not hold, by the number of what was looked at. */
  readonly #broken = new Map<number, number>();
  #last: { state: ProcessesState | undefined; verdict: number | undefined } = { state: undefined, verdict: undefined };

  constructor(system: Processes, named: readonly (readonly [string, Condition])[]) {
    this.#system = system;
    this.#named = named;
  }

  get invariants(): Invariant<ProcessesState>[] {
    return this.#named.map(([name], index) => ({ name, holds: (state) => this.#verdict(state) !== index }));
  }

  /** All are asked about a state one after the other. */
  #verdict(state: ProcessesState): number | undefined {
    if (this.#last.state !== state) this.#last = { state, verdict: this.#find(this.#system.actors(state)) };
    return this.#last.verdict;
  }

  #find(actors: readonly number[]): number | undefined {
    const next = this.#known.size;
    const number = this.#known.number(String.fromCharCode(...actors));
    if (number === next) {
      const broken = this.#named.findIndex(([, holds]) => !holds(this.#system, actors));
      if (broken >= 0) this.#broken.set(number, broken);
    }
    return this.#broken.get(number);
  }
}

const COMMITTED = 1;
const ABORTED = 2;

/** Agreement holds also among processes that are down, and with decisions that are not on disk yet. */
function agreement({ cast, desks }: Processes): Invariant<ProcessesState> {
  const outcomes = once((number) => outcomesOf(cast.actor(number)));
  return {
    name: "agreement: no two nodes ever decide differently",
    holds: (state) => {
      let found = 0;
      for (const desk of state.desks) found |= outcomes(desks.actor(desk));
      return found !== (COMMITTED | ABORTED);
    },
  };
}

function outcomesOf({ disk, running }: Actor): number {
  const ends = [...disk.log, ...(running?.lazy ?? [])].filter(isEnd);
  return ends.reduce((bits, { outcome }) => bits | (outcome === "committed" ? COMMITTED : ABORTED), 0);
}

function everybodyPromised({ cast }: Processes, numbers: readonly number[]): boolean {
  const actors = numbers.map((number) => cast.actor(number));
  const isCommitted = actors.some((actor) => (outcomesOf(actor) & COMMITTED) !== 0);
  return !isCommitted || actors.every(({ disk }) => disk.log.some(({ kind }) => kind === "prepared"));
}

/** Only processes that are up act, and only from their duty. */
function oneActs({ cast }: Processes, numbers: readonly number[]): boolean {
  const rounds = numbers.flatMap((number) => {
    const [open] = cast.actor(number).running?.core.participating.open ?? [];
    if (open?.[1].protocol !== "3pc") return [];
    const { duty, round } = open[1];
    return duty.is === "voting" || duty.is === "precommitting" || duty.is === "polling" ? [round] : [];
  });
  return new Set(rounds).size === rounds.length;
}

/** The transaction began when all were in their first life. */
function comesToDecision(system: Processes, actors: readonly number[]): boolean {
  const { cast } = system;
  const isUpSinceTheBegin = actors.some((number) => cast.isUp(number) && cast.actor(number).disk.epoch === 1);
  if (!isUpSinceTheBegin) return true;
  const settled = settle(system, actors);
  return settled?.every((number) => isDecided(cast.actor(number))) ?? false;
}

function isDecided({ running }: Actor): boolean {
  return !running || running.core.participating.open.length === 0;
}

/** Termination: whatever was lost or down, in the end no process has a duty left, and all have the same. */
function recovers(system: Processes, actors: readonly number[]): boolean {
  const healed = heal(system, actors)?.map((number) => system.cast.actor(number));
  if (!healed) return false;
  const contents = healed.map(({ disk }) => canonicalText(disk.data.filter(({ key }) => key === KEY)));
  return healed.every(isAtRest) && new Set(contents).size === 1;
}

function isAtRest(actor: Actor): boolean {
  const { running } = actor;
  return running !== undefined && isDecided(actor) && running.core.locks.length === 0 && running.resting.length === 0;
}
