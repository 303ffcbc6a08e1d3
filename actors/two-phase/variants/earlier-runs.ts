/**
 * An id that has run before by another way or with another coordinator: a participant answers by what it has on disk, and a
 * coordinator that has no record of it can ask (ONE3, ONE4, VOTE3, VOTE6).
 */

import type { Claim, Prepare } from "../../message.js";
import { type Env, type Event, still } from "../../protocol.js";
import { type Concluded, isLed } from "../../record.js";
import type { NodeId } from "../../transaction.js";
import { expired, no, type ParticipantState, REPEATED, type Step } from "../participant-state.js";
import { decided, onlyReplica, standingAt } from "./alone.js";
import { promiseOf } from "./by-votes.js";

/** The answer of a participant. Undefined if the way of the transaction has one. */
export function answerAgain(state: ParticipantState, event: Event, env: Env): Step | undefined {
  if (event.kind !== "message") return undefined;
  const { source, body } = event;
  if (body.kind === "claim") return onClaim(state, source, body, env);
  return body.kind === "prepare" && state.phase !== "working" ? onPrepare(state, source, body, env) : undefined;
}

/** ONE4, VOTE6. Tells a coordinator that does not know of it. */
function onPrepare(state: ParticipantState, coordinator: NodeId, prepare: Prepare, env: Env): Step | undefined {
  const { phase, way, attempt } = state;
  if (isAtStore(state)) return still(state);
  // What it has promised to a client may be a commit.
  if (phase === "prepared" && way === "counted") return still(state, promiseOf(state, coordinator));
  const isAlone = prepare.way === "alone" || (state.fingerprint !== undefined && !isLed(way));
  // A coordinator that does not know of this commit has not led it, or has lost its log. A no would deny it.
  const isUnknown = prepare.attempt !== attempt && phase === "committed" && env.register === undefined;
  if (isAlone || isUnknown) return tellStanding(state, coordinator);
  if (onlyReplica(env) === undefined || (prepare.attempt === attempt && phase !== "aborted")) return undefined;
  // The record of an abort may not be on disk yet. If it were lost, an earlier request could still commit alone.
  const { why = { ...REPEATED, node: env.self } } = prepare.attempt === attempt ? state : {};
  return still(state, { ...no(coordinator, prepare, why), rests: true });
}

/** ONE3, VOTE3. Rules a transaction out for its coordinator, unless it has decided it or its vote counts. */
function onClaim(state: ParticipantState, coordinator: NodeId, claim: Claim, env: Env): Step {
  const { txn, attempt, why } = claim;
  if (isAtStore(state)) return still(state);
  const isCounted = state.way === "counted" || onlyReplica(env) === undefined;
  if (state.phase === "prepared" && isCounted) return still(state, promiseOf(state, coordinator));
  if (state.phase !== "working") return tellStanding(state, coordinator);
  if (state.memory !== "unseen") return still(state, expired(coordinator, claim, env));
  const record: Concluded = { kind: "concluded", txn, attempt, outcome: "aborted", ...(why && { why }) };
  return decided(state, coordinator, record);
}

/** STORE1. A coordinator waits until the store has decided. A no would deny its commit, and a promise would be taken for one. */
function isAtStore({ phase, way }: ParticipantState): boolean {
  return phase === "prepared" && way === "store";
}

/** ONE3. One that has promised in two phases says nothing: it asks itself, and its coordinator has no record. */
function tellStanding(state: ParticipantState, coordinator: NodeId): Step {
  const { phase } = state;
  if (phase !== "committed" && phase !== "aborted") return still(state);
  return still(state, standingAt(coordinator, { ...state, outcome: phase }));
}
