/** Reads and writes the logs from which a coordinator is rebuilt. `actors/changes/rebuilt-log.ts` has the procedure. */

import { recordsOf } from "../../../actors/changes/rebuilt-log.js";
import type { Orphan, Remembered, Steps } from "../../../actors/changes/steps.js";
import { FORGOTTEN_ROWS } from "../../../actors/outcomes/forgotten-ids.js";
import type { NodeId } from "../../../actors/transaction.js";
import { encodeRecords, encodeStored } from "../../../storage/codec.js";
import { pages, StoreDraft } from "../../../storage/maintenance/store-draft.js";
import type { Shape } from "../../api/cluster/shape.js";
import { DAMAGES } from "../../api/error-codes.js";
import { AyesError, asAyesError } from "../../api/errors.js";
import type { Doubts } from "../../api/in-doubt.js";
import { type NodeSpec, targetOf } from "../../nodes/node-spec.js";
import type { Child } from "../../nodes/supervisor/child.js";
import type { Supervisor } from "../../nodes/supervisor/supervisor.js";
import { isDecision } from "../decisions/decision-log.js";
import type { Examiner } from "../examiner/examiner.js";
import { draftOf } from "./placement.js";

const RECORDS_IN_ROW = 256;

/** Rejects with `invalid` when the node has its log: a new one would forget what only this one knows. */
export async function requireLost({ spec, state }: Child, start: () => Examiner): Promise<void> {
  const node = spec.self;
  const whole = (more: string, about = {}) =>
    new AyesError("invalid", `the log of ${node} is intact${more}, so it needs no repair`, { node, ...about });
  if (state === "up") throw whole(" and the node is up");
  const examiner = start();
  try {
    await examiner.open(targetOf(spec));
    if ((await examiner.examine()).damages.length > 0) return;
  } catch (error) {
    if (DAMAGES.has(asAyesError(error).code)) return;
    throw error;
  } finally {
    examiner.close();
  }
  throw whole("", { next: `start the node with \`ayes restart ${node}\`` });
}

/** A database that takes part in a transaction may not have prepared it. */
export async function orphansOf(node: NodeId, doubt: Pick<Doubts, "list">, supervisor: Supervisor): Promise<Orphan[]> {
  const listed = await doubt.list();
  const open = listed.filter(({ state, waitingFor }) => state === "undecided" && waitingFor.includes(node));
  if (open.length === 0) return [];
  const asked = supervisor.children().map(({ host }) => host?.control.call((control) => control.doubts()));
  const prepared = (await Promise.all(asked)).flatMap((doubts) => doubts?.inDoubt ?? []);
  return open.map(({ txn, objections }) => ({
    txn,
    isSettling: objections.commit !== undefined,
    hasDatabases: prepared.some((one) => one.txn === txn && one.writes.some(isDecision)),
  }));
}

export function readLog(
  spec: NodeSpec,
  reader: Examiner,
  withHashes: boolean,
): Promise<ReturnType<Steps["readLogs"]>[number]> {
  return reader.closeAfter(async (examiner) => {
    await examiner.ready;
    await examiner.open(targetOf(spec));
    const log = await examiner.past({ rows: false, changes: [] });
    const parts = [log];
    // All hashes can exceed a frame between machines, so they are read by the first digit of their row.
    for (const digit of withHashes ? "0123456789" : "")
      parts.push(await examiner.past({ rows: false, changes: [], prefix: `${FORGOTTEN_ROWS}${digit}` }));
    const [damage] = parts.flatMap(({ damages }) => damages);
    if (damage) throw new AyesError(damage.code, `${spec.self}: ${damage.message}`, { node: spec.self });
    const hashes = parts.flatMap(({ rows }) =>
      rows.map(([key, value, version]) => ({ key, stored: { value, version } })),
    );
    return { records: log.records, clock: log.progress.reach.clock, hashes };
  });
}

export function draftLog(
  spec: NodeSpec,
  shape: Shape,
  { epoch, clock, hashes, ...known }: Parameters<Steps["draftLog"]>[1],
): void {
  const { folder, identity } = targetOf(spec);
  const draft = new StoreDraft(draftOf(folder));
  try {
    const rows = hashes.map(({ key, stored }) => ({ key: Buffer.from(key), value: encodeStored(key, stored) }));
    for (const page of pages(rows)) draft.putData(page);
    draft.put("log", logOf(spec.self, shape, known));
    draft.finish(identity, { epoch, reach: { clock, begin: 0 }, left: clock, placed: 0 });
  } catch (error) {
    draft.abandon();
    throw error;
  }
}

/** The rows of the log of a node whose storage is made anew. */
export function logOf(node: NodeId, shape: Shape, remembered: Remembered): { key: number; value: Buffer }[] {
  const records = recordsOf(node, shape, remembered);
  const rows: { key: number; value: Buffer }[] = [];
  for (let start = 0; start < records.length; start += RECORDS_IN_ROW) {
    const key = rows.length + 1;
    rows.push({ key, value: encodeRecords(String(key), records.slice(start, start + RECORDS_IN_ROW)) });
  }
  return rows;
}
