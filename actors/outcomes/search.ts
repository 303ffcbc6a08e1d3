/**
 * Ends a transaction whose outcome the other nodes have forgotten, from the data of a replica (FORGET4, FORGET5).
 *
 * The replica searches its history of changes. If that is too short, one key decides: the asker still holds the lock on that key, and
 * every commit needs the asker's vote, so no other transaction has written the key since.
 */

import type { Decide } from "../message.js";
import type { AnyParticipant } from "../participation.js";
import { both, type Env, type Output, SILENCE, say } from "../protocol.js";
import { COPIED, type Positions } from "../reads/positions.js";
import type { HandRecord, ParticipantRecord } from "../record.js";
import type { Address, Position, TxnId, Why, Write } from "../transaction.js";
import { forgetting } from "./forgotten-ids.js";
import type { Ledger } from "./ledger.js";
import type { Found, Search } from "./messages.js";

/** The participant's side of a node. `isOpen` also knows the parts of batches. */
export type Searcher = {
  ledger: Ledger<AnyParticipant, ParticipantRecord | HandRecord>;
  positions: Positions;
  isOpen(txn: TxnId): boolean;
};

const PAGE = { upTo: Number.MAX_SAFE_INTEGER, limit: 1000, bytes: 1 << 20 };
const NOT_FOUND: Why = {
  code: "abandoned",
  detail: "the data of another replica shows that the transaction did not commit",
};

/** Asks the replicas, after a node has answered that it may have forgotten the outcome. */
export function beginSearch(txn: TxnId, { ledger, isOpen }: Searcher, env: Env): Output {
  const state = ledger.look(txn);
  const free = state.protocol === "forced" ? state.free : state;
  // In the other variants, the node or database that decides keeps a commit until all replicas have acknowledged it.
  if (!isOpen(txn) || (free.protocol === "2pc" && free.way !== "counted")) return SILENCE;
  // A heuristic decision has released the locks, and its state has no writes.
  const probe = probeOf(state.writes, env);
  const body: Search = { kind: "search", txn, attempt: free.attempt, from: free.position, ...(probe && { probe }) };
  // A replica that has joined since is a copy of a participant. An in-sync replica may have missed the transaction.
  const others = (env.isUpSet ? free.participants : env.replicas).filter((node) => node !== env.self);
  return say(...others.map((target) => ({ target, body })));
}

/** A key whose version the transaction changes. There is none if it only reads, or deletes keys that are absent. */
function probeOf(writes: readonly Write[], env: Env): Search["probe"] {
  for (const { key, value, version } of new Map(writes.map((write) => [write.key, write])).values()) {
    const before = env.read(key)?.version;
    if (value !== undefined && version !== before) return { key, version };
    if (value === undefined && before !== undefined) return { key, version: before, deletes: true };
  }
  return undefined;
}

export function onSearch(source: Address, search: Search, searcher: Searcher, env: Env): Output {
  const { ledger, positions, isOpen } = searcher;
  const { txn, attempt } = search;
  const state = ledger.look(txn, env);
  if (state.protocol === "forced" || isOpen(txn)) return SILENCE;
  const answer = (found: Partial<Found>): Output =>
    say({ target: source, body: { kind: "found", txn, attempt, clock: positions.clock, ...found }, rests: true });
  if (ledger.knows(txn)) return answer({ position: state.attempt === attempt ? state.position : 0 });
  // UP6. In-sync replicas commit without an asker that has left them, and a replica that awaits a copy may lack commits.
  const isComparable = positions.begin !== COPIED && (!env.isUpSet || env.replicas.includes(source));
  if (state.memory === "unseen" || !isComparable) return SILENCE;
  // The answer must stay true, so this replica must never vote on the id.
  const records = state.memory === "unsure" ? [ledger.forgetNow([txn], env.now)] : [];
  return both(forgetting(records, env), answer(findInData(search, searcher, env)));
}

function findInData({ txn, from, probe }: Search, { positions, isOpen }: Searcher, env: Env): Partial<Found> {
  const { position, begin } = findInHistory(txn, Math.max(from - 1, positions.begin), env);
  if (position > 0 || begin < from) return { position };
  if (!probe) return { begin };
  const version = env.read(probe.key)?.version;
  // A key is also absent while the transaction that creates it is still prepared here.
  return {
    begin,
    isApplied: probe.deletes ? version === undefined && !isOpen(probe.version) : version === probe.version,
  };
}

/** The position of a commit, or 0 if it is not among the changes after `begin`. That is `after`, unless the history is shorter. */
export function findInHistory(
  txn: TxnId,
  after: Position,
  env: Pick<Env, "changes">,
): { position: Position; begin: Position } {
  for (let [begin, since] = [after, after]; ;) {
    const found = env.changes({ since, ...PAGE });
    if ("begin" in found) [begin, since] = [found.begin, found.begin];
    else {
      const change = found.changes.find((one) => one.txn === txn);
      if (change || found.changes.length === 0) return { position: change?.position ?? 0, begin };
      since = found.upTo;
    }
  }
}

/** Only the asker knows whether it has held its lock until the answer, so only the asker draws the conclusion. */
export function onFound(source: Address, found: Found, { ledger, positions, isOpen }: Searcher, env: Env): Output {
  const { txn, attempt, position, isApplied, begin = 0, clock } = found;
  const state = ledger.look(txn);
  if (!isOpen(txn) || state.attempt !== attempt) return SILENCE;
  const decide = (how: Pick<Decide, "outcome" | "position" | "why">): Output =>
    ledger.step(txn, { kind: "message", source, body: { kind: "decide", txn, attempt, ...how } }, env);
  if (position) return decide({ outcome: "committed", position });
  const { writes } = state.protocol === "forced" ? state.free : state;
  // A commit without writes is in no history.
  if (position === 0 && writes.length > 0) return decide({ outcome: "aborted", why: NOT_FOUND });
  if (state.protocol === "forced") return SILENCE;
  if (isApplied === false) return decide({ outcome: "aborted", why: NOT_FOUND });
  // FORGET5. The position of the commit is lost, or the outcome itself. So no node and no client may learn of these records.
  const ended = decide(
    isApplied ? { outcome: "committed", position: state.position } : { outcome: "aborted", why: { code: "expired" } },
  );
  if (state.participants.includes(env.self)) positions.skip(writes.length > 0 ? begin : 0, clock);
  const txns = ended.records.flatMap(({ record }) => ("txn" in record ? [record.txn] : []));
  const records = ended.records.map(({ record }) => ({ record, forced: true }));
  return both({ records, writes: ended.writes, messages: [] }, forgetting([ledger.forgetNow(txns, env.now)], env));
}
