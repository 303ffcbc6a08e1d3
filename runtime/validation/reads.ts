/** Checks questions about one moment of a replica, and turns its answers into those that programs see. */

import { afterKey, prefixRange, type RangeQuery } from "../../actors/data/key-order.js";
import type { Page, Read } from "../../actors/message.js";
import type { Check as CoreCheck, KeyRange, NodeId } from "../../actors/transaction.js";
import { AyesError } from "../api/errors.js";
import { DEFAULT_ENTRIES, LIMITS } from "../api/limits.js";
import type { Reading, ReadResult, ScanPage, ScanQuery, Snapshot, SnapshotScan } from "../api/reads.js";
import { positionText } from "../encoding/positions.js";
import type { ReadAnswer } from "../encoding/results.js";
import { shownKey, shownRange } from "../encoding/user-keys.js";
import { decodeValue, Encoded } from "../encoding/values.js";
import { mustBe } from "./expectations.js";
import { checkPrefix, checkReadableKey } from "./keys.js";
import { checkInteger } from "./numbers.js";
import { checkFlag } from "./requests.js";
import { checkChecks, checkRange, requireObject } from "./transactions.js";

const QUERY_FIELDS = ["keys", "scans", "held", "expiries"];
const SCAN_FIELDS = ["prefix", "start", "end", "limit", "reverse", "values"];

/** A question that was checked. */
export type CheckedSnapshot = { keys: string[]; ranges: RangeQuery[]; held: CoreCheck[]; expiries?: true };

export function checkSnapshot(query: unknown): CheckedSnapshot {
  const record = requireObject(query, "the query", QUERY_FIELDS);
  if (record.keys === undefined && record.scans === undefined) {
    throw new AyesError("invalid", "the query must have keys or scans");
  }
  const keys = listOf(record.keys, LIMITS.readKeys, "keys").map((key, index) =>
    checkReadableKey(key, `keys[${index}]`),
  );
  const ranges = listOf(record.scans, LIMITS.readScans, "scans").map((scan, index) =>
    checkScan(scan, `scans[${index}]`),
  );
  const checked = { keys, ranges, held: checkChecks(record.held, "held") };
  return checkFlag(record.expiries ?? false, "expiries") ? { ...checked, expiries: true } : checked;
}

/** The disjoint prefixes of a token, in order. A cluster's `count` and `keys` take them as a prefix, and read one snapshot. */
export class Prefixes {
  readonly all: readonly unknown[];

  constructor(all: readonly unknown[]) {
    this.all = all;
  }
}

export function checkPrefixes(asked: unknown): KeyRange[] {
  return (asked instanceof Prefixes ? asked.all : [asked ?? ""]).map((prefix) => checkScan({ prefix }).range);
}

/** Checks a scan. */
export function checkScan(query: unknown = {}, place = ""): RangeQuery {
  const name = place || "the scan";
  const at = place && `${place}.`;
  const record = requireObject(query, name, SCAN_FIELDS);
  const { prefix, start, end, limit = DEFAULT_ENTRIES, reverse = false, values = true } = record;
  if (prefix !== undefined && (start !== undefined || end !== undefined)) {
    throw new AyesError("invalid", `${name} has both a prefix and start or end`, {
      next: "give either a prefix, or start and end",
    });
  }
  const entries = checkInteger(limit, `${at}limit`, 1, LIMITS.pageEntries);
  const bounds = prefix === undefined ? { start, end } : prefixRange(checkPrefix(prefix));
  const checked = { range: checkRange(bounds, place), limit: entries, reverse: checkFlag(reverse, `${at}reverse`) };
  return checkFlag(values, `${at}values`) ? checked : { ...checked, bare: true };
}

/** The scan that was checked, for another check elsewhere. */
export function scanOf({ range, limit, reverse, bare }: RangeQuery): SnapshotScan {
  return { ...range, limit, reverse, ...(bare && { values: false }) };
}

/** The question for a replica. */
export function questionOf(
  { keys, ranges, held }: CheckedSnapshot,
  { consistency, replica, deadlineMs }: Pick<ReadQuestion, "consistency" | "replica" | "deadlineMs">,
): ReadQuestion {
  const question: ReadQuestion = { keys, consistency, replica, deadlineMs };
  if (ranges.length > 0) question.ranges = ranges;
  if (held.length > 0) question.held = held;
  return question;
}

/** The answer of a replica, in the order of the question. */
export function snapshotOf(
  { keys, ranges, expiries }: CheckedSnapshot,
  answer: ReadAnswer,
  { read, cluster, undecoded }: { read: Reading["read"]; cluster: string; undecoded?: true | undefined },
): Snapshot {
  const decode: typeof decodeValue = undecoded ? (value) => new Encoded(value) as never : decodeValue;
  const { replica, waited, values } = answer;
  const position = positionText(cluster, answer.position);
  const reading = { replica, read, waited, position };
  const entries = keys.map((key, index): ReadResult => {
    const stored = values[index];
    const value = stored && decode(stored.value);
    // Every field is named, because copying an object takes long at hundreds of thousands of reads a second.
    return { key: shownKey(key), value, version: stored?.version, replica, read, waited, position };
  });
  const pages = answer.pages.map((page, index) => pageOf(page, ranges[index], reading, decode));
  const snapshot = { entries, pages, replica, read, waited, position };
  return expiries ? { ...snapshot, expiries: keys.map((_, index) => values[index]?.expiresAt ?? null) } : snapshot;
}

function pageOf(page: Page, query: RangeQuery | undefined, reading: Reading, decode: typeof decodeValue): ScanPage {
  const { entries, covered, version, more } = page;
  const last = more ? entries.at(-1) : undefined;
  return {
    entries: entries.map(({ key, stored }) => ({
      key: shownKey(key),
      value: decode(stored.value),
      version: stored.version,
    })),
    range: shownRange(covered),
    version,
    ...(query && last && { next: nextAfter(query, last.key) }),
    ...reading,
  };
}

/** The scan of the next page, after this key. */
export function nextAfter({ range, limit, reverse }: RangeQuery, key: string): ScanQuery {
  const rest: KeyRange = reverse ? { ...range, end: key } : { ...range, start: afterKey(key) };
  // A bound between two keys can only be a text, so all of them stay texts.
  return { ...rest, limit, ...(reverse && { reverse }) };
}

function listOf(list: unknown, limit: number, name: string): readonly unknown[] {
  if (list === undefined) return [];
  if (!Array.isArray(list)) throw mustBe(name, "an array", list);
  if (list.length > limit)
    throw new AyesError("too-large", `the query has ${list.length} ${name}, but the limit is ${limit}`);
  return [...list];
}

/** Question to one replica, or to any if `replica` is undefined. */
export type ReadQuestion = Omit<Read, "kind" | "request"> & { replica: NodeId | undefined };
