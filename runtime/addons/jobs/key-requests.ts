/** Reads and commits of hidden keys, for the key store, sagas and schedules. */

import type { Value as Encoded } from "../../../actors/transaction.js";
import { AyesError, type Why } from "../../api/errors.js";
import { LIMITS } from "../../api/limits.js";
import type { Entry, ReadResult, SnapshotScan } from "../../api/reads.js";
import type { StoreFunction } from "../../api/store.js";
import { encodeValue } from "../../encoding/values.js";
import { NESTING_LIMIT } from "../../support/json-shape.js";
import type { JobTransaction, KeyAccess } from "./job-store.js";

/** The most jobs that share a commit. */
export const BATCH_SIZE = 100;

/** Data and results of up to this many characters of JSON are stored in the row of their job. */
const INLINE_CHARACTERS = 1000;

const SMALLER_MAY_PASS: readonly string[] = ["too-large", "conflict", "check-failed"];

const CHANGED_MEANWHILE: Why = {
  code: "check-failed",
  detail: "another process changed the job or its queue at the same time",
  next: "try again",
};

/** The store, or a transaction function. */
export type KeyReader = { read(keys: readonly string[]): Promise<ReadResult[]> };

export function isTooLarge(error: unknown): boolean {
  return error instanceof AyesError && error.code === "too-large";
}

export function mayPassIfSmaller(error: unknown): boolean {
  return error instanceof AyesError && SMALLER_MAY_PASS.includes(error.code);
}

/** Reads any number of keys, in as many requests as their number and size require. */
export async function readAll(reader: KeyReader, keys: readonly string[]): Promise<ReadResult[]> {
  if (keys.length === 0) return [];
  try {
    if (keys.length <= LIMITS.readKeys) return await reader.read(keys);
  } catch (error) {
    if (keys.length === 1 || !isTooLarge(error)) throw error;
  }
  const half = keys.length >> 1;
  return [...(await readAll(reader, keys.slice(0, half))), ...(await readAll(reader, keys.slice(half)))];
}

export async function readEncoded(reader: KeyReader, keys: readonly string[]): Promise<(Encoded | undefined)[]> {
  return (await readAll(reader, keys)).map(({ value }) => (value === undefined ? undefined : encodeValue(value)));
}

/** Iterates over a range. Unlike `scanAll`, it can leave out the values. */
export async function* entriesOf<T>(keys: Pick<KeyAccess, "snapshot">, scan: SnapshotScan): AsyncGenerator<Entry<T>> {
  const { limit = LIMITS.readKeys, values = true } = scan;
  for (let next: SnapshotScan | undefined = scan; next;) {
    const query: SnapshotScan = { ...next, limit, values };
    const [page] = (await keys.snapshot({ scans: [query] })).pages;
    yield* (page?.entries ?? []) as Entry<T>[];
    next = page?.next;
  }
}

export async function countOf(keys: Pick<KeyAccess, "snapshot" | "count">, prefix: string): Promise<number> {
  if (keys.count) return keys.count(prefix);
  let count = 0;
  for await (const _ of entriesOf(keys, { prefix, limit: LIMITS.pageEntries, values: false })) count += 1;
  return count;
}

/**
 * Runs a transaction function, and rejects unless it has committed. The function has no preconditions of its own, so a failed check
 * means that another process was faster and no retry was left.
 */
export async function commit<T>(keys: Pick<KeyAccess, "transaction">, work: StoreFunction<T>): Promise<T> {
  const result = await keys.transaction(work);
  if (result.outcome === "committed") return result.value;
  throw AyesError.ofResult(result.why.code === "check-failed" ? { ...result, why: CHANGED_MEANWHILE } : result);
}

/** Works on `size` items at a time. If a batch is too large for the engine or meets a conflict, it and the following batches are halved. */
export async function inBatches<T>(
  items: readonly T[],
  size: number,
  work: (batch: readonly T[]) => Promise<unknown>,
): Promise<void> {
  for (let [start, count] = [0, size]; start < items.length;) {
    const batch = items.slice(start, start + count);
    try {
      await work(batch);
      start += batch.length;
    } catch (error) {
      if (batch.length === 1 || !mayPassIfSmaller(error)) throw error;
      count = batch.length >> 1;
    }
  }
}

export function chunksOf<T>(items: readonly T[], size: number): T[][] {
  return Array.from({ length: Math.ceil(items.length / size) }, (_, n) => items.slice(n * size, (n + 1) * size));
}

/** A transaction function that holds a connection must not wait for another one. A cluster is read without that connection anyway. */
export function scannerOf(
  t: Pick<JobTransaction, "snapshot">,
  keys: Pick<KeyAccess, "snapshot" | "isCluster">,
): Pick<KeyAccess, "snapshot"> {
  return t.snapshot && !keys.isCluster ? { snapshot: t.snapshot } : keys;
}

/** A row adds a level of nesting, so data that may be close to that limit does not count as small. */
export function isSmall(data: Encoded): data is string {
  if (typeof data !== "string" || data.length > INLINE_CHARACTERS) return false;
  return data.length < NESTING_LIMIT || data.split(/[[{]/).length < NESTING_LIMIT;
}
