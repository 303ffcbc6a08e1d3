/** Brings the outcomes that a replica remembers up to date while that replica catches up (UP2, UP6, UP7). */

import type { Ends, Message, Undecided } from "../message.js";
import { forgetting, isForgotten, isTimeOrdered } from "../outcomes/forgotten-ids.js";
import type { Ledger } from "../outcomes/ledger.js";
import type { AnyParticipant } from "../participation.js";
import { both, type Env, type Output, SILENCE, say } from "../protocol.js";
import type { Positions } from "../reads/positions.js";
import type { Concluded, HandRecord, Horizon, ParticipantRecord } from "../record.js";
import type { Address } from "../transaction.js";
import { encodeView, isBeyondView, isChange, VIEW_KEY } from "./view.js";

export type Outcomes = Pick<Ends, "records" | "horizon">;

type Participating = Ledger<AnyParticipant, ParticipantRecord | HandRecord>;

/** Takes over the outcomes that this replica does not know, or of which it knows only an abandoned attempt. */
export function adopt({ records, horizon }: Outcomes, ledger: Participating, env: Env): Output {
  const forgotten = horizon ? adoptHorizon(horizon, ledger, env) : SILENCE;
  const news = records.filter(({ txn, attempt }) => {
    const known = ledger.look(txn);
    return !ledger.knows(txn) || (known.phase === "aborted" && known.attempt !== attempt);
  });
  for (const record of news) ledger.replay(record);
  return both(forgotten, { records: news.map((record) => ({ record, forced: false })), writes: [], messages: [] });
}

/** An id that the sponsor has forgotten may have committed without this replica, even after an attempt that aborted here. */
function adoptHorizon(horizon: Horizon, ledger: Participating, env: Env): Output {
  const aborts = ledger.ends().flatMap((end) => (end.kind === "concluded" && end.outcome === "aborted" ? end.txn : []));
  const outdated = aborts.filter((txn) => (isTimeOrdered(txn) && txn <= horizon.ordered) || isForgotten(txn, env));
  return forgetting([ledger.forgetNow(outdated, env.now, horizon)], env);
}

/**
 * UP6. The transaction may have committed, so no node or client may learn of the abort that releases its locks. The same commit to
 * the storage therefore forgets that abort, and the id is expired from then on.
 */
export function discard(
  { txn, obsolete: view }: Undecided,
  ledger: Participating,
  positions: Positions,
  env: Env,
): Output {
  const state = ledger.look(txn);
  if (!view || state.protocol !== "3pc" || !ledger.isOpen(txn)) return SILENCE;
  const { attempt, fingerprint } = state;
  const about = { txn, attempt, membership: { fingerprint } };
  const record: Concluded = { kind: "concluded", ...about, outcome: "aborted", why: { code: "expired" } };
  ledger.replay(record);
  positions.disown();
  // UP3. With the view from before a change that has committed, this replica could take itself for the last one to fail.
  const writes = isChange(state.writes) ? [{ key: VIEW_KEY, value: encodeView(view), version: "" }] : [];
  const released: Output = { records: [{ record, forced: true }], writes, messages: [] };
  return both(released, forgetting([ledger.forgetNow([txn], env.now)], env));
}

/** UP7. Answers a voter in doubt about a change that this replica has forgotten, if the stored view shows that it has aborted. */
export function answerFromView(target: Address, body: Message, ledger: Participating, env: Env): Output | undefined {
  const isAsked = body.kind === "state-request" || (body.kind === "consult" && !body.bystander);
  if (!isAsked || !env.isUpSet || ledger.knows(body.txn)) return undefined;
  const { txn, attempt } = body;
  if (!isBeyondView(txn, env.read(VIEW_KEY)) || !isForgotten(txn, env)) return undefined;
  return say({ target, body: { kind: "decide", txn, attempt, outcome: "aborted" }, rests: true });
}
