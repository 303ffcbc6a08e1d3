/**
 * Gives a coordinator whose log is lost a new one, made of what all replicas remember.
 *
 * 1. All replicas are up, and the coordinator is kept down: nothing begins under its ids.
 * 2. What one replica has not promised cannot have committed, and the others abort it (CT2). What one has concluded, it tells
 *    them (CT1).
 * 3. What all have promised may be a commit that a program was told, or an abort (VOTE2): only the lost log knew. So it is never
 *    presumed. A person decides, by an order for each (HEU1), or by `force`, which commits all in which no database takes part.
 * 4. New transactions wait until the new log is in its place. It knows each end that any replica remembers, so it also tells the
 *    real outcome to those that were forced. All older ids are expired, and it begins above every attempt that replicas know.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { beginningAt } from "../../../../actors/forgotten-ids.js";
import type { Concluded, Horizon, LogRecord, Prepared } from "../../../../actors/record.js";
import type { NodeId, Position, TxnId } from "../../../../actors/transaction.js";
import { StoreDraft } from "../../../../storage/maintenance/store-draft.js";
import type { Repaired } from "../../../api/cluster/repair.js";
import type { Shape } from "../../../api/cluster/shape.js";
import { DAMAGES } from "../../../api/error-codes.js";
import { AyesError, asAyesError } from "../../../api/errors.js";
import type { Doubt, Doubts } from "../../../api/in-doubt.js";
import { targetOf } from "../../../nodes/node-spec.js";
import type { Supervisor } from "../../../nodes/supervisor/supervisor.js";
import { requireDisk } from "../data-folder/own-disk.js";
import { isDecision } from "../decisions/decision-log.js";
import type { Examiner } from "../examiner/examiner.js";
import type { Barrier } from "../routing/barrier.js";
import { logOf } from "./node-log.js";
import { draftOf, place } from "./placement.js";
import { inStandstill } from "./standstill.js";

export type CoordinatorLogParts = {
  shape: Shape;
  supervisor: Supervisor;
  /** Holds transactions back meanwhile. */
  barrier: Barrier;
  doubt: Pick<Doubts, "list" | "resolve">;
  /** Starts an examiner where the store of a node is. */
  examinerOf(node: NodeId): Examiner;
};

/** How long replicas may take to settle among themselves what one of them has not promised, or knows. */
const SETTLED_WITHIN_MS = 15_000;
const LOOK_EVERY_MS = 50;
const NAMED_MOST = 5;
/** Sorts behind all ids of one instant. */
const LAST_OF_INSTANT = "Z".repeat(16);

export async function renewLog(node: NodeId, force: boolean, parts: CoordinatorLogParts): Promise<Repaired> {
  const { shape, supervisor, barrier } = parts;
  await requireLost(node, parts);
  requireDisk(supervisor.child(node).spec.folder);
  const away = shape.replicas.find((replica) => supervisor.host(replica) === undefined);
  if (away !== undefined) {
    const detail = `rebuilding the log of ${node} requires all replicas, but ${away} is not up (its state is ${supervisor.child(away).state})`;
    const next = `start or repair ${away} first`;
    throw new AyesError("unavailable", detail, { next, node: away });
  }
  const { logRecords, kept } = await supervisor.replaceStorage(node, "being repaired", async () => {
    await settle(node, force, parts);
    return inStandstill(supervisor, barrier, () => build(node, parts));
  });
  return { node, keys: 0, logRecords, contents: 0, ...(kept !== undefined && { kept }) };
}

/** Rejects with `invalid` when the node has its log: a new one would forget what only this one knows. */
async function requireLost(node: NodeId, { supervisor, examinerOf }: CoordinatorLogParts): Promise<void> {
  const whole = (state: string, about = {}) =>
    new AyesError("invalid", `the log of ${node} is intact${state}, so it needs no repair`, { node, ...about });
  if (supervisor.host(node) !== undefined) throw whole(" and the node is up");
  const examiner = examinerOf(node);
  try {
    await examiner.open(targetOf(supervisor.child(node).spec));
    if ((await examiner.examine()).damages.length > 0) return;
  } catch (error) {
    if (DAMAGES.has(asAyesError(error).code)) return;
    throw error;
  } finally {
    examiner.close();
  }
  throw whole("", { next: `start the node with \`ayes restart ${node}\`` });
}

/** Resolves when no transaction waits for this coordinator. Rejects with `in-doubt` when a person has to decide one. */
async function settle(node: NodeId, force: boolean, { doubt, supervisor }: CoordinatorLogParts): Promise<void> {
  const end = performance.now() + SETTLED_WITHIN_MS;
  for (; ; await sleep(LOOK_EVERY_MS)) {
    const listed = await doubt.list();
    const open = listed.filter(({ state, waitingFor }) => state === "undecided" && waitingFor.includes(node));
    if (open.length === 0) return;
    const isSettling = open.some(({ objections }) => objections.commit !== undefined);
    if (isSettling && performance.now() < end) continue;
    const joined = await withDatabases(supervisor);
    const plain = force ? open.filter(({ txn }) => !joined.has(txn)) : [];
    if (plain.length === 0) throw undecided(node, open, joined);
    const reason = `the log of ${node} is lost, and all replicas had prepared the transaction`;
    for (const { txn } of plain) await doubt.resolve(txn, "commit", { reason });
  }
}

/** Transactions in which databases take part: one of these may have promised nothing. */
async function withDatabases(supervisor: Supervisor): Promise<Set<TxnId>> {
  const asked = supervisor.children().map(({ host }) => host?.control.call((control) => control.doubts()));
  const open = (await Promise.all(asked)).flatMap((doubts) => doubts?.inDoubt ?? []);
  return new Set(open.flatMap(({ txn, writes }) => (writes.some(isDecision) ? [txn] : [])));
}

function undecided(node: NodeId, open: readonly Doubt[], joined: ReadonlySet<TxnId>): AyesError {
  const names = open.map(({ txn }) => (joined.has(txn) ? `${txn} (includes databases)` : txn));
  const more = names.length > NAMED_MOST ? `, and ${names.length - NAMED_MOST} more` : "";
  const detail = `all replicas have prepared these transactions, and only the lost log of ${node} had their outcomes: ${names.slice(0, NAMED_MOST).join(", ")}${more}. A client may have been told that they committed`;
  const ways = [
    `run \`ayes repair ${node} force\` to commit those that include no database`,
    "To decide them one by one, inspect them with `ayes doubt` and run `ayes doubt resolve ID commit|abort --reason TEXT`",
    "If a transaction includes databases, choose the outcome that it had in those databases",
  ];
  return new AyesError("in-doubt", detail, { node, next: ways.join(". ") });
}

/** What the logs of all replicas say together. */
type Knowledge = { ends: Concluded[]; horizon: Horizon; epoch: number; clock: Position };

async function build(node: NodeId, parts: CoordinatorLogParts): Promise<Pick<Repaired, "kept" | "logRecords">> {
  const { shape, supervisor } = parts;
  const { folder, identity, sinceEpoch } = targetOf(supervisor.child(node).spec);
  const { ends, horizon, epoch, clock } = await askAll(parts);
  const rows = logOf(node, shape, { ends, horizon });
  const draft = new StoreDraft(draftOf(folder));
  try {
    draft.put("log", rows);
    const come = { epoch: Math.max(epoch, sinceEpoch), reach: { clock, begin: 0 }, left: clock, placed: 0 };
    draft.finish(identity, come);
  } catch (error) {
    draft.abandon();
    throw error;
  }
  const kept = place(folder, "damaged");
  return { logRecords: ends.length, ...(kept !== undefined && { kept }) };
}

async function askAll({ shape, supervisor, examinerOf }: CoordinatorLogParts): Promise<Knowledge> {
  const ends = new Map<TxnId, Concluded>();
  // Of ids that carry no time, and of those from fast clocks, the replicas remember which were used.
  const known = { ends: [], horizon: { ordered: `${beginningAt(Date.now())}${LAST_OF_INSTANT}`, other: true } };
  let [epoch, clock] = [0, 0];
  for (const replica of shape.replicas) {
    await examinerOf(replica).closeAfter(async (examiner) => {
      await examiner.open(targetOf(supervisor.child(replica).spec));
      const { records, damages, progress } = await examiner.past({ rows: false, changes: [] });
      const [damage] = damages;
      if (damage) throw new AyesError(damage.code, `${replica}: ${damage.message}`, { node: replica });
      for (const end of endsIn(records)) if (isNews(end, ends.get(end.txn))) ends.set(end.txn, end);
      epoch = records.reduce((most, record) => ("attempt" in record ? Math.max(most, record.attempt) : most), epoch);
      clock = Math.max(clock, progress.reach.clock);
    });
  }
  return { ...known, ends: [...ends.values()], epoch, clock };
}

/** The ends in one log. A forced outcome counts, since the data follow it. */
function endsIn(records: readonly LogRecord[]): Concluded[] {
  const promises = new Map<TxnId, Prepared>();
  const ends = new Map<TxnId, Concluded>();
  for (const record of records) {
    if (record.kind === "prepared") promises.set(record.txn, record);
    else if (record.kind === "concluded") ends.set(record.txn, record);
    else if (record.kind === "forced") {
      const { txn, attempt, outcome, position } = record;
      const { fingerprint, membership } = promises.get(txn) ?? {};
      const about = { ...(position !== undefined && { position }), ...(fingerprint !== undefined && { fingerprint }) };
      const process = membership && { membership: { fingerprint: membership.fingerprint } };
      ends.set(txn, { kind: "concluded", txn, attempt, outcome, ...about, ...process });
    }
  }
  return [...ends.values()];
}

/** A replica may know only an attempt that was given up, and another one the commit. */
function isNews({ outcome }: Concluded, before: Concluded | undefined): boolean {
  return before === undefined || (before.outcome === "aborted" && outcome === "committed");
}
