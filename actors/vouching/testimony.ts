/**
 * The evidence by which a node finds out that its storage has gone back in time: what a witness names, and when that
 * contradicts the node which has asked.
 *
 * A witness only names commits. The node judges them by its own state at that later moment, so a transaction that commits
 * while the question is in flight accuses no node.
 */

import { isChangeId } from "../membership/view.js";
import { isNeverForgotten, isTimeOrdered } from "../outcomes/forgotten-ids.js";
import type { AnyParticipant } from "../participation.js";
import type { World } from "../protocol.js";
import { COPIED } from "../reads/positions.js";
import { type Concluded, type LogRecord, wayOf } from "../record.js";
import { processesOf } from "../three-phase/recovery.js";
import { homeOf, type NodeId, type Position, type TxnId } from "../transaction.js";
import type { Transactions } from "../transactions.js";
import type { Attempt, Commit, Testimony, VouchRequest } from "./messages.js";

/** What a node remembers of its transactions. */
export type Recollection = Pick<Transactions, "ledgers" | "positions" | "evidenceOf">;

type History = Pick<World, "changes">;
type Claim = Pick<VouchRequest, "clock" | "open">;

const PAGE = { limit: 1000, bytes: 1 << 20 };
/** How many of its newest commits a witness considers. Few commits can follow a transaction that a replica has in doubt. */
const NEWEST = 64;

/** VOUCH1. The node has every commit up to its clock, or has the commit open. */
export function claimOf(node: Recollection): Claim {
  return { clock: node.positions.clock, open: [...openIn(node)] };
}

/** VOUCH2. Every commit needs the yes vote of every replica, so a replica must know each commit of its witness. */
export function testifyForReplica(witness: Recollection, history: History, claim: Claim): Testimony {
  const open = new Set(claim.open);
  const { participating, coordinating } = witness.ledgers;
  const decided = coordinating.open().filter(({ phase }) => phase === "committed");
  const concluded = commitsIn(participating.ends()).filter(({ txn }) => !open.has(txn));
  const led = [...commitsIn(coordinating.ends()), ...decided].filter(({ txn }) => !open.has(txn));
  const isAbove = ({ position }: Commit): boolean => position > claim.clock;
  const above = concluded.find(isAbove) ?? led.find(isAbove) ?? forgottenCommit(witness, history, claim.clock, open);
  // A replica that catches up is not sent the changes of the view, or the transactions that wrote nothing.
  const isCopied = (commit: Commit): boolean => !isChangeId(commit.txn) && isInHistory(history, commit) === true;
  const newest = concluded.slice(-NEWEST).findLast(isCopied);
  return { ...(above && { above: commitOf(above) }), ...(newest && { newest: commitOf(newest) }) };
}

/** VOUCH3. A coordinator forces the position of each two-phase commit that it leads, before any replica learns of the commit. */
export function testifyForCoordinator(
  witness: Recollection,
  { node, coordinators }: { node: NodeId; coordinators: readonly NodeId[] },
  { clock }: Claim,
): Testimony {
  const isLed = (end: Concluded): boolean =>
    !end.membership && ["led", "register"].includes(wayOf(end)) && homeOf(end.txn, coordinators) === node;
  const above = concludedAbove(witness, clock).find(isLed);
  return above ? { above: commitOf(above) } : {};
}

/**
 * VOUCH3. Any node may lead a three-phase commit, and an in-sync replica may miss one. Only a prepare record names the nodes
 * that take part, so one witness reports the commit, and another witness reports that it is in doubt.
 */
export function testifyOfThreePhase(witness: Recollection, node: NodeId, { clock }: Claim): Testimony {
  const commits = concludedAbove(witness, clock).filter(({ membership }) => membership !== undefined);
  const threePhase = commits.slice(-NEWEST).map(({ txn, attempt, position }) => ({ txn, attempt, position }));
  const inDoubt = witness.ledgers.participating
    .open()
    .filter((state) => state.protocol === "3pc" && processesOf(state).includes(node))
    .map(({ txn, attempt }) => ({ txn, attempt }));
  return { ...(threePhase.length > 0 && { threePhase }), ...(inDoubt.length > 0 && { inDoubt }) };
}

/**
 * VOUCH2. The commit of this testimony that the node lacks. Its clock hides a lost commit if the node has run on while its
 * witnesses were down, so it also looks for the newest commit in its log and its history.
 */
export function lackedCommit(
  node: Recollection,
  history: History,
  clock: Position,
  { above, newest }: Testimony,
): Commit | undefined {
  const open = openIn(node);
  const isMissing = (commit: Commit): boolean =>
    commit === newest && node.evidenceOf(commit.txn).says === "unseen" && isInHistory(history, commit) === false;
  return [above, newest].find(
    (commit) => commit !== undefined && !open.has(commit.txn) && (commit.position > clock || isMissing(commit)),
  );
}

/** VOUCH3. The three-phase commit of this testimony that the node lacks, among those that other witnesses have in doubt. */
export function lackedInDoubt(
  node: Recollection,
  data: Pick<World, "read">,
  { threePhase = [] }: Testimony,
  inDoubt: readonly Attempt[],
): Commit | undefined {
  // An in-sync replica that awaits a copy may have discarded a transaction (UP6), but it then remembers that the id is used.
  const isLacked = ({ txn, position }: Commit): boolean =>
    node.positions.begin === COPIED ? hasNeverSeen(node, data, txn) : position > node.positions.clock;
  const open = openIn(node);
  const isAwaited = ({ txn, attempt }: Attempt): boolean =>
    inDoubt.some((other) => other.txn === txn && other.attempt === attempt);
  return threePhase.find((one) => isAwaited(one) && !open.has(one.txn) && isLacked(one));
}

/** Whether the node would rule this transaction out, if a process in doubt asked for it. */
function hasNeverSeen(node: Recollection, data: Pick<World, "read">, txn: TxnId): boolean {
  const { says } = node.evidenceOf(txn);
  return says === "unseen" || (says === "forgotten" && !isTimeOrdered(txn) && isNeverForgotten(txn, data));
}

function concludedAbove({ ledgers }: Recollection, clock: Position): (Concluded & Commit)[] {
  return commitsIn(ledgers.participating.ends()).filter(
    (end): end is Concluded & Commit => end.kind === "concluded" && end.position > clock,
  );
}

/** The transactions whose outcome a replica has not logged, with the parts of batches and with heuristic decisions. */
function openIn({ ledgers }: Recollection): Set<TxnId> {
  const idsOf = (state: AnyParticipant): TxnId[] => {
    if (state.protocol === "forced") return idsOf(state.free);
    return state.protocol === "2pc" ? [state.txn, ...state.parts.map(({ txn }) => txn)] : [state.txn];
  };
  return new Set(ledgers.participating.open().flatMap(idsOf));
}

function commitsIn<End extends LogRecord>(ends: readonly End[]): (End & Commit)[] {
  return ends.filter(
    (end): end is End & Commit => "outcome" in end && end.outcome === "committed" && (end.position ?? 0) > 0,
  );
}

function commitOf({ txn, position }: Commit): Commit {
  return { txn, position };
}

/**
 * Searches the history for a commit whose outcome the witness has forgotten. The history also has the writes of heuristic
 * decisions, which prove nothing. Those transactions are still open, or are remembered as aborted.
 */
function forgottenCommit(
  witness: Recollection,
  history: History,
  clock: Position,
  open: ReadonlySet<TxnId>,
): Commit | undefined {
  const undecided = openIn(witness);
  const counts = ({ txn }: Commit): boolean =>
    !open.has(txn) && !undecided.has(txn) && witness.evidenceOf(txn).says === "forgotten";
  for (let since = clock; since < witness.positions.clock;) {
    const found = history.changes({ since, upTo: witness.positions.clock, ...PAGE });
    const commit = "changes" in found ? found.changes.find(counts) : undefined;
    if (commit) return commit;
    since = "begin" in found ? found.begin : found.upTo;
  }
  return undefined;
}

/** Undefined if the history does not reach back to the position. */
function isInHistory(history: History, { txn, position }: Commit): boolean | undefined {
  const found = history.changes({ since: position - 1, upTo: position, ...PAGE });
  return "begin" in found ? undefined : found.changes.some((change) => change.txn === txn);
}
