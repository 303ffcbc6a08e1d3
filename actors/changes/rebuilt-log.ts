/**
 * Gives a coordinator whose log is lost a new one, made of what all replicas remember (MEM8).
 *
 * 1. All replicas are up, and the coordinator is kept down, so no transaction begins under its ids.
 * 2. A transaction that one replica has not prepared cannot have committed, and the others abort it (CT2). A replica that has
 *    concluded a transaction reports the outcome to the others (CT1).
 * 3. A transaction that all have prepared may have been reported as committed or as aborted (VOTE2), and only the lost log knew.
 *    So an operator decides each one (HEU1), or commits all in which no database takes part.
 * 4. New transactions wait until the new log is in its place. It has each outcome that any replica remembers. All older ids are
 *    expired, and its first epoch is above every attempt that a replica knows.
 */

import { isChangeId } from "../membership/view.js";
import { beginningAt } from "../outcomes/forgotten-ids.js";
import type { Concluded, Decided, Forgotten, LogRecord, Prepared, RoleName } from "../record.js";
import { homeOf, type NodeId, type TxnId } from "../transaction.js";
import { epochOfNewStorage } from "./new-epoch.js";
import { endTransactionsOf } from "./outliving.js";
import { inStandstill } from "./standstill.js";
import { type Layout, listed, type Orphan, type Procedure, Refusal, type Remembered, step } from "./steps.js";

/** How long replicas may take to settle among themselves what one of them has not prepared, or knows. */
const SETTLED_WITHIN_MS = 15_000;
const POLL_MS = 50;
/** Sorts behind all ids of one instant. */
const LAST_OF_INSTANT = "Z".repeat(16);
/** The fingerprint of an id whose operations are not known. */
const UNKNOWN = 0;

/** Returns the number of outcomes in the new log. */
export function* rebuildLog(node: NodeId, { replicas }: Layout, force: boolean): Procedure<number> {
  const lacks = yield* step("lacksOf", replicas);
  const away = lacks.findIndex((lack) => lack !== undefined);
  if (away >= 0) {
    const detail = `rebuilding the log of ${node} requires all replicas, but ${lacks[away]}`;
    const replica = replicas[away] as NodeId;
    throw new Refusal("unavailable", detail, { next: `start or repair ${replica} first`, node: replica });
  }
  yield* step("stop", node, "being repaired");
  try {
    yield* endTransactionsOf(node, false);
    yield* settle(node, force);
    let outcomes = 0;
    yield* inStandstill(function* () {
      outcomes = yield* draft(node, replicas);
      yield* step("place", node, "damaged");
    });
    yield* step("restart", node);
    return outcomes;
  } catch (error) {
    yield* step("release", node);
    throw error;
  }
}

/** Returns when no transaction waits for this coordinator. */
function* settle(node: NodeId, force: boolean): Procedure {
  for (const end = (yield* step("now")) + SETTLED_WITHIN_MS; ; yield* step("sleep", POLL_MS)) {
    const orphans = yield* step("orphansOf", node);
    if (orphans.length === 0) return;
    if (orphans.some(({ isSettling }) => isSettling) && (yield* step("now")) < end) continue;
    const plain = force ? orphans.filter(({ hasDatabases }) => !hasDatabases) : [];
    if (plain.length === 0) throw undecided(node, orphans);
    const reason = `the log of ${node} is lost, and all replicas had prepared the transaction`;
    for (const { txn } of plain) yield* step("force", txn, reason);
  }
}

function undecided(node: NodeId, orphans: readonly Orphan[]): Refusal {
  const names = orphans.map(({ txn, hasDatabases }) => (hasDatabases ? `${txn} (includes databases)` : txn));
  const detail = `all replicas have prepared these transactions, and only the lost log of ${node} had their outcomes: ${listed(names, ", ")}. A client may have been told that they committed`;
  const ways = [
    `run \`ayes repair ${node} force\` to commit those that include no database`,
    "To decide them one by one, inspect them with `ayes doubt` and run `ayes doubt resolve ID commit|abort --reason TEXT`. Then run the repair again",
    "If a transaction includes databases, choose the outcome that it had in those databases",
  ];
  return new Refusal("in-doubt", detail, { node, next: ways.join(". ") });
}

function* draft(node: NodeId, replicas: readonly NodeId[]): Procedure<number> {
  const ends = new Map<TxnId, Concluded>();
  // The replicas remember which ids from fast clocks were used.
  const horizon = { ordered: `${beginningAt(yield* step("date"))}${LAST_OF_INSTANT}`, other: true };
  let [epoch, clock] = [0, 0];
  const logs = yield* step("readLogs", replicas);
  for (const log of logs) {
    for (const end of endsIn(log.records)) if (isNews(end, ends.get(end.txn))) ends.set(end.txn, end);
    epoch = log.records.reduce((most, record) => ("attempt" in record ? Math.max(most, record.attempt) : most), epoch);
    clock = Math.max(clock, log.clock);
  }
  epoch = yield* epochOfNewStorage(node, epoch);
  // Every replica has taken part in each commit, so the log and the hashes of one replica cover all committed ids.
  const hashes = logs[0]?.hashes ?? [];
  yield* step("draftLog", node, { ends: [...ends.values()], horizon, epoch, clock, hashes });
  return ends.size;
}

/** The outcomes in one log. A heuristic decision counts, because the data follows it. */
function endsIn(records: readonly LogRecord[]): Concluded[] {
  const prepared = new Map<TxnId, Prepared>();
  const ends = new Map<TxnId, Concluded>();
  for (const record of records) {
    if (record.kind === "prepared") prepared.set(record.txn, record);
    else if (record.kind === "concluded") ends.set(record.txn, record);
    else if (record.kind === "forced") {
      const { txn, attempt, outcome, position } = record;
      const { fingerprint, membership } = prepared.get(txn) ?? {};
      const about = { ...(position !== undefined && { position }), ...(fingerprint !== undefined && { fingerprint }) };
      const threePhase = membership && { membership: { fingerprint: membership.fingerprint } };
      ends.set(txn, { kind: "concluded", txn, attempt, outcome, ...about, ...threePhase });
    }
  }
  return [...ends.values()];
}

/** A replica may know only an attempt that was given up, and another one the commit. */
function isNews({ outcome }: Concluded, before: Concluded | undefined): boolean {
  return before === undefined || (before.outcome === "aborted" && outcome === "committed");
}

/** The log of a node whose storage is made anew. An id that has run before does not run again, and gets the same answer. */
export function recordsOf(
  node: NodeId,
  { coordinators, replicas, membership: voters }: Omit<Layout, "isRemote">,
  { ends, horizon }: Remembered,
): LogRecord[] {
  const all = ends.filter(({ txn }) => !isChangeId(txn));
  // In an up-set the leader answers for every id, as in three-phase commit.
  const own = voters === "all" ? all : all.map((end) => ({ membership: { fingerprint: UNKNOWN }, ...end }));
  // In three-phase commit a coordinator is a participant too. In two-phase commit it has records of its own.
  const taken = own.filter(({ membership }) => replicas.includes(node) || membership !== undefined);
  const led = own.filter(({ txn, membership }) => !membership && homeOf(txn, coordinators) === node);
  const forgotten = (role: RoleName): Forgotten[] => (horizon ? [{ kind: "forgotten", role, txns: [], horizon }] : []);
  return [...forgotten("participant"), ...forgotten("coordinator"), ...taken, ...led.map(decided)];
}

function decided({ txn, attempt, outcome, position, why, fingerprint = UNKNOWN }: Concluded): LogRecord {
  if (outcome === "committed") {
    return { kind: "ended", txn, attempt, outcome, ...(position !== undefined && { position }), fingerprint };
  }
  const record: Decided = { kind: "decided", txn, attempt, outcome, participants: [], fingerprint, at: 0 };
  return why ? { ...record, why } : record;
}
