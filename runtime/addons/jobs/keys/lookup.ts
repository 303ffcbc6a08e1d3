/**
 * Finds a job by its id. The key of a plain job follows from its id, and other jobs have an index entry. A search is needed only for
 * a job whose index entry did not fit into its transaction, or that was stored before 0.2.0.
 */

import { LIMITS } from "../../../api/limits.js";
import type { ReadResult, SnapshotScan } from "../../../api/reads.js";
import type { KeyAccess } from "../job-store.js";
import { entriesOf, type KeyReader } from "../key-requests.js";
import { mayBeDelayed } from "./delayed-ids.js";
import { placedIn } from "./groups.js";
import type { Finished, FinishedRow } from "./history.js";
import {
  allOf,
  dataKey,
  failedKey,
  finishedKey,
  generatedAt,
  type IndexEntry,
  idIn,
  indexKey,
  type JobRow,
  laterOf,
  lineKey,
  type Placed,
  type Position,
  type ReplacementRow,
  type RunningRow,
  rankedKey,
  replacementKey,
  runningKey,
  waitingKey,
  withSender,
} from "./layout.js";
import { OLD_ID_DELAY_MS } from "./old-rows.js";
import { type LeasedJob, leasedJob } from "./rows.js";

/** A job that waits or has failed. `isBehind` is set if it waits for earlier jobs of its group, and `key` is then its `lineKey`. */
export type Queued = { state: "waiting" | "failed"; key: string; row: JobRow; isBehind?: boolean };

export type Found = {
  queued?: Queued | undefined;
  running?: LeasedJob | undefined;
  replacement?: ReplacementRow | undefined;
  /** Set only if no unfinished job has this id. */
  finished?: Finished | undefined;
};

/** The keys that `find` reads first. */
export function keysOfId(queue: string, id: string): string[] {
  const keys = [runningKey, replacementKey, failedKey, indexKey, dataKey].map((keyOf) => keyOf(queue, id));
  const sentAt = generatedAt(id);
  if (sentAt === undefined) return keys;
  return [
    ...keys,
    waitingKey(queue, id, { sentAt }),
    finishedKey(queue, "done", id),
    finishedKey(queue, "cancelled", id),
  ];
}

export class JobLookup {
  readonly #reader: KeyReader;
  readonly #keys: Pick<KeyAccess, "snapshot">;
  readonly #queue: string;
  readonly #id: string;

  /** All reads of `reader` must be consistent with each other. A search uses `keys`, and reads its result again with `reader`. */
  constructor(reader: KeyReader, keys: Pick<KeyAccess, "snapshot">, queue: string, id: string) {
    this.#reader = reader;
    this.#keys = keys;
    this.#queue = queue;
    this.#id = id;
  }

  /** Without `isThorough`, an id that has left no trace is taken to be unknown, although a job with inline data may have it. */
  async find(isThorough: boolean): Promise<Found> {
    const keys = keysOfId(this.#queue, this.#id);
    const [leased, replacement, failed, index, data, plain, ...records] = await this.#reader.read(keys);
    // A row that the reader's own transaction has written has no version, but names its lease.
    const running = leased?.value ? this.#leased(leased.value as RunningRow, leased.version ?? "") : undefined;
    const found: Found = { running, replacement: replacement?.value ? rowIn(replacement) : undefined };
    if (running && !running.row.isCancelled) return found;
    if (failed?.value)
      return { ...found, queued: { state: "failed", key: String(failed.key), row: failed.value as JobRow } };
    if (plain?.value) return { ...found, queued: { state: "waiting", key: String(plain.key), row: rowIn(plain) } };
    const entry = index?.value as IndexEntry | undefined;
    const queued = running ? undefined : await this.#queued(entry, data?.value !== undefined);
    if (queued || found.replacement) return { ...found, queued };
    const finished = await this.#finished(entry, records);
    if (finished || running || !isThorough) return { ...found, finished };
    return { queued: await this.#searchInline() };
  }

  #leased(row: RunningRow, version: string): LeasedJob {
    return leasedJob(this.#queue, this.#id, row, version);
  }

  async #queued(entry: IndexEntry | undefined, hasDataKey: boolean): Promise<Queued | undefined> {
    const queued = entry && "sentAt" in entry ? await this.#at(entry) : undefined;
    if (queued || !hasDataKey) return queued;
    return (await this.#search({ prefix: allOf("waiting", this.#queue) })) ?? this.#searchGroups();
  }

  /** A job with a priority may have been ranked since. */
  async #at(position: Position): Promise<Queued | undefined> {
    const [queue, id] = [this.#queue, this.#id];
    const { priority, group, place } = position;
    const keys = [waitingKey(queue, id, position)];
    if (priority) keys.push(rankedKey(queue, id, position));
    const waiting = await this.#waitingAt(keys);
    if (waiting || group === undefined || place === undefined) return waiting;
    const key = lineKey(queue, group, place);
    const [stored] = await this.#reader.read([key]);
    const placed = stored && placedIn(stored);
    if (placed?.id !== id) return undefined;
    // The first job of a group waits under another key than its index entry says if that entry is out of date.
    const [first] = (await this.#keys.snapshot({ scans: [{ prefix: allOf("line", queue, group), limit: 1 }] })).pages;
    if (first?.entries[0]?.key === key)
      return (await this.#search({ prefix: allOf("waiting", queue) })) ?? behind(key, placed);
    return behind(key, placed);
  }

  async #waitingAt(keys: readonly string[]): Promise<Queued | undefined> {
    const found = (await this.#reader.read([...new Set(keys)])).find(({ value }) => value !== undefined);
    return found && { state: "waiting", key: String(found.key), row: rowIn(found) };
  }

  async #finished(
    entry: IndexEntry | undefined,
    unindexed: readonly { value: unknown }[],
  ): Promise<Finished | undefined> {
    if (entry && "serial" in entry) {
      const [record] = await this.#reader.read([finishedKey(this.#queue, entry.state, entry.serial)]);
      return record?.value === undefined ? undefined : { ...entry, finished: record.value as FinishedRow };
    }
    const [done, cancelled] = unindexed.map(({ value }) => value as FinishedRow | undefined);
    const finished = done ?? cancelled;
    return finished && { state: done ? "done" : "cancelled", serial: this.#id, finished };
  }

  async #searchInline(): Promise<Queued | undefined> {
    const time = generatedAt(this.#id);
    if (time === undefined) return undefined;
    const [start, end] = [time - OLD_ID_DELAY_MS, time + 1].map((at) => allOf("waiting", this.#queue, "now", at));
    const ready = await this.#search({ start, end, reverse: true });
    if (ready || !(await mayBeDelayed(this.#keys, this.#queue, this.#id))) return ready;
    return this.#search(laterOf(this.#queue));
  }

  async #search(range: SnapshotScan): Promise<Queued | undefined> {
    for await (const { key } of entriesOf(this.#keys, { ...range, limit: LIMITS.pageEntries, values: false })) {
      if (String(key).includes(this.#id) && idIn(key) === this.#id) return this.#waitingAt([String(key)]);
    }
    return undefined;
  }

  async #searchGroups(): Promise<Queued | undefined> {
    for await (const { value } of entriesOf<Placed>(this.#keys, { prefix: allOf("line", this.#queue) })) {
      if (value.id === this.#id) return this.#at(value.row);
    }
    return undefined;
  }
}

function rowIn({ value, version }: ReadResult): JobRow {
  return withSender(value as JobRow, version);
}

function behind(key: string, { row }: Placed): Queued {
  return { state: "waiting", key, row, isBehind: true };
}
