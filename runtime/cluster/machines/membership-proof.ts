/**
 * Confirms that a participant is still a member before it answers a linearizable read. A participant that was removed behind a
 * partition would otherwise serve old values. Like Raft's ReadIndex, the proof is a round trip, and needs no clock.
 *
 * The coordinator closes its connection before it removes or replaces a replica, so its answer is enough. Without the coordinator,
 * all other participants must answer. One of them survives the first change that this participant misses, and closes its
 * connections before it votes again. A single peer proves nothing, because it may have been removed too.
 */

import type { Millis, NodeId } from "../../../actors/transaction.js";
import { AyesError } from "../../api/errors.js";
import { Deadline, within } from "../../async/deadline.js";
import { poll } from "../../async/polling.js";
import type { Line } from "../../network/connection.js";

/** The groups of connections of which each can give the proof. */
export type Witnesses = () => (readonly Pick<Line, "roundTrip">[])[];

export const UNCONFIRMED =
  "it reaches neither its coordinator nor all other participants, so it may have been removed or replaced";

/** A connection that has stalled must not hide a newer one for long. */
const ATTEMPT_MS = 2000;

export async function isMember(witnesses: Witnesses, withinMs: Millis = ATTEMPT_MS): Promise<boolean> {
  const proofs = witnesses().map(async (lines) => {
    const answers = await Promise.all(lines.map((line) => line.roundTrip()));
    return answers.every(Boolean) || Promise.reject();
  });
  return (await within(withinMs, Promise.any(proofs)).catch(() => false)) === true;
}

/** Resolves with the time that is left of `deadlineMs`. Rejects with `unavailable`. */
export async function requireMember(node: NodeId, witnesses: Witnesses, deadlineMs: Millis): Promise<Millis> {
  const deadline = new Deadline(deadlineMs);
  const attempt = (): Promise<boolean> => isMember(witnesses, Math.min(ATTEMPT_MS, deadline.patienceMs()));
  if (await poll(attempt, Boolean, deadline.patienceMs())) return deadline.deadlineMs;
  throw new AyesError("unavailable", `${node} cannot confirm that its data is current: ${UNCONFIRMED}`, {
    node,
    next: "send the request to the coordinator. To get this data although it may be old, use a `committed` read or `ayes backup`",
  });
}
