/** Invariants of one write with all its requests, which hold in every state. */

import { partsIn } from "../../../../actors/record.js";
import type { Outcome } from "../../../../actors/transaction.js";
import { once } from "../../cached.js";
import type { Actor } from "../actor.js";
import { TOLD } from "../cast.js";
import { KEY } from "../cluster.js";
import { locksFollowPromises, RECOVERY } from "../invariants.js";
import { isSettled } from "../settling.js";
import type { Invariant } from "../transition-system.js";
import { endsIn } from "./essence.js";
import { reaches } from "./links.js";
import type { Requests, RequestsState } from "./requests.js";

const ROUNDS_MOST = 12;
const LETTERS_MOST = 1000;

/** The invariants, the cheap ones first. */
export function invariantsOf(system: Requests): readonly Invariant<RequestsState>[] {
  const { cast, txns } = system;
  const [txn = ""] = txns;
  const logged = once((number) =>
    endsAt(cast.actor(number)).reduce((bits, end) => bits | cast.toldBit(end.txn, TOLD[end.outcome]), 0),
  );
  /** Whether a log or the client has this outcome for one of these ids. */
  const has = ({ actors, told }: RequestsState, outcome: Outcome, ids: readonly string[]): boolean => {
    const known = actors.reduce((bits, number) => bits | logged(number), told);
    return ids.some((id) => cast.wasTold(known, id, TOLD[outcome]));
  };
  const atReplicas = (holds: (actor: Actor) => boolean): ((state: RequestsState) => boolean) => {
    const known = once((number) => holds(cast.actor(number)));
    return ({ actors }) => actors.every((number, on) => on === 0 || known(number));
  };
  const isPrepared = atReplicas(({ disk }) =>
    disk.log.some((record) => record.kind === "prepared" && [record.txn, ...partsIn(record)].includes(txn)),
  );
  const healed = new Map<string, Outcome | "stuck">();
  return [
    { name: "no assertion fails", holds: ({ flaw }) => flaw === undefined },
    {
      name: "agreement: no two nodes, and no two answers, ever differ about an outcome",
      // A batch commits its part, but the part can commit without the batch.
      holds: (state) =>
        txns.every((id, at) => !has(state, "aborted", [id]) || !has(state, "committed", txns.slice(at))),
    },
    {
      name: "validity: a commit requires every replica to be durably prepared",
      holds: (state) => !has(state, "committed", txns) || isPrepared(state),
    },
    {
      name: "idempotency: a write commits at most once",
      holds: atReplicas(
        (own) => endsAt(own).filter((end) => end.txn === txn && end.outcome === "committed").length < 2,
      ),
    },
    { name: "locks: exactly the keys of prepared transactions are locked", holds: atReplicas(locksFollowPromises) },
    {
      name: RECOVERY,
      holds: (state) => {
        const end = healed.getOrInsertComputed(state.actors.join(), () =>
          outcomeOf(system, heal(system, state.actors)),
        );
        return end === "committed" ? !has(state, "aborted", [txn]) : end !== "stuck" && !has(state, "committed", txns);
      },
    },
  ];
}

function endsAt({ disk, running }: Actor): ReturnType<typeof endsIn> {
  return endsIn([...disk.log, ...(running?.lazy ?? [])]);
}

/** What the data of all replicas shows. It is `stuck` if they differ, or if a node has a transaction open. */
function outcomeOf(system: Requests, actors: readonly number[]): Outcome | "stuck" {
  const [, ...replicas] = system.actorsOf(actors);
  const written = replicas.filter(({ disk }) => disk.data.some(({ key }) => key === KEY));
  if (!isSettled(system.cast, actors)) return "stuck";
  if (written.length === 0) return "aborted";
  return written.length === replicas.length ? "committed" : "stuck";
}

/**
 * Loses every letter and the client, starts the nodes that are down, and then delivers each new letter once.
 * A search meets a short history, which is the harder case.
 */
export function heal(system: Requests, before: readonly number[]): number[] {
  const { cast } = system;
  const actors = before.map((actor) => (cast.isUp(actor) ? actor : cast.restart(actor)));
  const hardest = (letter: number): number =>
    system.twinsOf(letter).find((twin) => Object(cast.happening(twin)).meets === "short history") ?? letter;
  const run = (first: readonly number[]): void => {
    const queue = [...first];
    for (const [count, happening] of queue.entries()) {
      const on = cast.place(happening);
      const actor = actors[on];
      if (count > LETTERS_MOST) return;
      if (actor === undefined || !reaches(cast.happening(happening), cast.actor(actor))) continue;
      const { actor: after, sent } = cast.turn(actor, happening);
      actors[on] = after;
      queue.push(...sent.map(hardest));
    }
  };
  const isAtRest = (): boolean =>
    isSettled(cast, actors) && actors.every((actor) => cast.actor(actor).running?.taken.length === 0);
  run(before.flatMap((actor, on) => (cast.isUp(actor) ? [] : (system.newsAt(actors, on) ?? []))));
  for (let round = 0; round < ROUNDS_MOST && !isAtRest(); round += 1) {
    run(actors.flatMap((_, on) => system.reportsAt(actors, on)));
    run(cast.rings.map(([alarm = 0]) => alarm));
    run(cast.rings.map(([, flush = 0]) => flush));
  }
  return actors;
}
