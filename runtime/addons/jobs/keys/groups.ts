/**
 * The order within groups. Each job takes the next sequence number of its group in the commit that sends it. Only the first job of a
 * group is among the waiting jobs, and the commit that removes it makes the next job wait.
 */

import type { ScanPage, ScanQuery } from "../../../api/reads.js";
import type { JobTransaction } from "../job-store.js";
import {
  groupKey,
  type JobRow,
  lineBehind,
  lineKey,
  type Placed,
  type ReplacementRow,
  replacementKey,
  waitingKey,
  withSender,
} from "./layout.js";

export type KeyTransaction = Pick<JobTransaction, "get" | "read" | "scan" | "put" | "del" | "hasRoomFor" | "snapshot">;

/** Appends a job to its group, if it has one. Returns its row with the sequence number, and whether no job is before it. */
export async function enterGroup(
  t: KeyTransaction,
  queue: string,
  job: Placed,
): Promise<{ row: JobRow; isFirst: boolean }> {
  const { group } = job.row;
  if (group === undefined) return { row: job.row, isFirst: true };
  const last = (await t.get<number>(groupKey(queue, group))).value;
  const row = { ...job.row, place: (last ?? 0) + 1 };
  t.put(groupKey(queue, group), row.place);
  updateInGroup(t, queue, { ...job, row });
  return { row, isFirst: last === undefined };
}

export function updateInGroup(t: KeyTransaction, queue: string, job: Placed): void {
  const { group, place } = job.row;
  if (group !== undefined && place !== undefined) t.put<Placed>(lineKey(queue, group, place), job);
}

/** Removes a job from its group, if it has one. */
export async function leaveGroup(t: KeyTransaction, queue: string, row: JobRow, isFirst: boolean): Promise<void> {
  const { group, place } = row;
  if (group === undefined || place === undefined) return;
  t.del(lineKey(queue, group, place));
  if (!isFirst) return;
  const next = await nextInGroup(t, queue, group, place);
  if (!next) t.del(groupKey(queue, group));
  else if (next.isReplacement) t.put<ReplacementRow>(replacementKey(queue, next.id), { ...next.row, isFirst: true });
  else t.put<JobRow>(waitingKey(queue, next.id, next.row), next.row);
}

async function nextInGroup(
  t: KeyTransaction,
  queue: string,
  group: string,
  place: number,
): Promise<Placed | undefined> {
  const adjacent = placedIn(await t.get(lineKey(queue, group, place + 1)));
  if (adjacent || (await t.get(groupKey(queue, group))).value === place) return adjacent;
  // Cancelled jobs leave gaps. A page is empty if this transaction has deleted its job.
  for (let query: ScanQuery | undefined = { ...lineBehind(queue, group, place), limit: 1 }; query;) {
    const page: ScanPage = await t.scan(query);
    if (page.entries[0]) return placedIn(page.entries[0]);
    query = page.next;
  }
  return undefined;
}

export function placedIn({ value, version }: { value: unknown; version?: string | undefined }): Placed | undefined {
  const placed = value as Placed | undefined;
  return placed && { ...placed, row: withSender(placed.row, version) };
}
