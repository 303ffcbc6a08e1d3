/**
 * The ways of a two-phase commit, by who decides. `led`: the coordinator, as in the textbook (`../coordinator.ts`,
 * `../participant.ts`). Each other way says what it changes.
 *
 * | way | decided by | file |
 * | `counted` | the promises of all, which the client counts | `by-votes.ts` |
 * | `alone` | the only replica | `alone.ts` |
 * | `register` | what stands at a register | `register.ts` |
 * | `store` | a row in a database | `by-store.ts` |
 */

import type { Env, Event, Outgoing, Role } from "../../protocol.js";
import type { Concluded, CoordinatorRecord, Prepared } from "../../record.js";
import type { Way } from "../../transaction.js";
import type { Coordinator } from "../coordinator.js";
import type { CoordinatorState } from "../coordinator-state.js";
import * as coordinating from "../coordinator-state.js";
import { Participant } from "../participant.js";
import type { ParticipantState } from "../participant-state.js";
import * as participating from "../participant-state.js";
import { CoordinatorOfOne, DecidingParticipant, onlyReplica } from "./alone.js";
import { StoreParticipant } from "./by-store.js";
import { CountedParticipant, SettlingCoordinator } from "./by-votes.js";
import { answerAgain } from "./earlier-runs.js";
import { ClaimingCoordinator, ClaimingParticipant } from "./register.js";
import { COUNTED } from "./vote-count.js";

const LEADING = { many: new SettlingCoordinator(), one: new CoordinatorOfOne(), register: new ClaimingCoordinator() };

const PARTICIPANTS: { readonly [way in Way]: Participant } = {
  led: new Participant(),
  counted: new CountedParticipant(),
  alone: new DecidingParticipant(),
  register: new ClaimingParticipant(),
  store: new StoreParticipant(),
};

export const coordinator: Role<CoordinatorState, CoordinatorRecord> = {
  blank: coordinating.blank,
  stage: coordinating.stage,
  apply: coordinating.apply,
  step: (state, event, env) => coordinatorOf(state, event, env).step(state, event, env),
  deadline: ({ alarmAt }) => alarmAt,
};

export const participant: Role<ParticipantState, Prepared | Concluded> = {
  blank: participating.blank,
  stage: participating.stage,
  apply: participating.apply,
  step(state, event, env) {
    return answerAgain(state, event, env) ?? PARTICIPANTS[wayAt(state, event, env)].step(state, event, env);
  },
  deadline: ({ inquireAt }) => inquireAt,
};

/** The questions of a participant in doubt. */
export function inquiries(state: ParticipantState, env: Env): Outgoing[] {
  return PARTICIPANTS[state.way].inquiries(state, env);
}

/** MEM1. The members may have become fewer since a client counted their votes, or since the coordinator began to ask them. */
function coordinatorOf({ phase }: CoordinatorState, event: Event, env: Env): Coordinator {
  if (env.register !== undefined) return LEADING.register;
  return phase === "gathering" || onlyReplica(env) === undefined || isCountedDoubt(event) ? LEADING.many : LEADING.one;
}

/** Whether a replica reports that it has prepared a transaction for a client that counts the votes. */
function isCountedDoubt(event: Event): boolean {
  if (event.kind !== "message") return false;
  const { body } = event;
  return (body.kind === "inquire" || body.kind === "vote") && body.attempt === COUNTED;
}

/** The way of a transaction: as its promise says, or a message that names it. */
function wayAt(state: ParticipantState, event: Event, { register }: Env): Way {
  if (register !== undefined) return "register";
  if (state.phase !== "working" || event.kind !== "message" || !("way" in event.body)) return state.way;
  return event.body.way ?? "led";
}
