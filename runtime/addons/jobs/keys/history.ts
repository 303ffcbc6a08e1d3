/** The records of done and cancelled jobs. They are keys with a time to live, so the engine removes them. */

import type { Value as Encoded } from "../../../../actors/transaction.js";
import { newId } from "../../../encoding/ids.js";
import type { JobRecord } from "../job-store.js";
import { isSmall, type KeyReader, readEncoded } from "../key-requests.js";
import { type FinishedState, finishedKey, finishedPartKey, type IndexEntry, indexKey, type JobRow } from "./layout.js";
import { del, type KeyWrite, plainRow, put, putEncoded, recordOf, type StoredJob } from "./rows.js";

/** `data` and `result` are JSON text. `true` stands for a value at `finishedPartKey`. */
export type FinishedRow = {
  id: string;
  row: JobRow;
  finishedAt: number;
  keptUntil: number;
  data: string | true;
  result?: string | true | undefined;
};

export type Outcome = { state: FinishedState; keepMs: number; data: Encoded; result?: Encoded | undefined };
type Stamp = { serial: string; finishedAt: number; keptUntil: number };
export type Finished = { state: FinishedState; serial: string; finished: FinishedRow };

/** Records a job that has ended, and points its index entry to the record. With a `keepMs` of zero it only deletes that entry. */
export function historyWrites(job: StoredJob, outcome: Outcome, stamp?: Stamp): KeyWrite[] {
  const { queue, id } = job;
  const { state, keepMs } = outcome;
  const { data, ...row } = plainRow(job.row);
  const isIndexed = row.isIndexed || data === undefined;
  if (keepMs === 0) return isIndexed ? [del(indexKey(queue, id))] : [];
  const { serial, ...times } = stamp ?? stampNow(isIndexed ? newId() : id, keepMs);
  const writes = isIndexed ? [put(indexKey(queue, id), { state, serial } satisfies IndexEntry, keepMs)] : [];
  const store = (part: "data" | "result", value: Encoded): string | true => {
    if (isSmall(value)) return value;
    writes.push(putEncoded(finishedPartKey(queue, serial, part), value, keepMs));
    return true;
  };
  const result = outcome.result === undefined ? undefined : store("result", outcome.result);
  const finished: FinishedRow = { id, row, ...times, data: store("data", outcome.data), result };
  return [put(finishedKey(queue, state, serial), finished, keepMs), ...writes];
}

function stampNow(serial: string, keepMs: number): Stamp {
  const finishedAt = Date.now();
  return { serial, finishedAt, keptUntil: finishedAt + keepMs };
}

export function forgettingWrites(queue: string, { state, serial, finished }: Finished): KeyWrite[] {
  const parts = (["data", "result"] as const).map((part) => finishedPartKey(queue, serial, part));
  return [finishedKey(queue, state, serial), indexKey(queue, finished.id), ...parts].map(del);
}

/** Undefined if the job's large parts have expired since its record was read. */
export async function finishedRecord(keys: KeyReader, queue: string, found: Finished): Promise<JobRecord | undefined> {
  const { id, row, finishedAt, keptUntil, ...parts } = found.finished;
  const [data, result] = await Promise.all(
    (["data", "result"] as const).map(async (part) => {
      const stored = parts[part];
      return stored === true ? (await readEncoded(keys, [finishedPartKey(queue, found.serial, part)]))[0] : stored;
    }),
  );
  if (data === undefined) return undefined;
  return { ...recordOf({ queue, id, row }, found.state, data), result, finishedAt, keptUntil };
}
