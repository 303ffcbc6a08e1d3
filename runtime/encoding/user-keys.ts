/** Turns keys of the core into those of users, and back, wherever an answer names one. */

import { pathIn } from "../../actors/data/file.js";
import { isOwnKey, withoutOwn } from "../../actors/data/key-order.js";
import type { Message } from "../../actors/message.js";
import type { LogRecord } from "../../actors/record.js";
import type { Why as CoreWhy, KeyRange } from "../../actors/transaction.js";
import { COMPOSITE_MARK, decodeComposite, encodeComposite, type Key } from "../api/composite-keys.js";
import type { Why } from "../api/errors.js";
import { AyesError } from "../api/errors.js";
import type { Range } from "../api/operations.js";
import { compact } from "../support/defined-properties.js";

/** A key as its user gave it. */
export function shownKey(key: string): Key {
  return key.startsWith(COMPOSITE_MARK) ? (decodeComposite(key) ?? key) : key;
}

/** A key as the core has it. */
export function coreKey(key: Key): string {
  return typeof key === "string" ? key : encodeComposite(key);
}

export function coreRange({ start, end }: Range): KeyRange {
  return compact({ start: start && coreKey(start), end: end && coreKey(end) });
}

/** The key or file that an answer is about; neither for a key of the cluster's own. */
export function shownSubject(key: string | undefined): { key?: Key; file?: string } {
  if (key === undefined) return {};
  const file = pathIn(key);
  if (file !== undefined) return { file };
  return isOwnKey(key) ? {} : { key: shownKey(key) };
}

/** Keys and files among core keys. */
export function shownLocks(keys: readonly string[]): { keys: Key[]; files: string[] } {
  return { keys: withoutOwn(keys).map(shownKey), files: keys.flatMap((key) => pathIn(key) ?? []) };
}

type Shown<Entry> = Entry extends unknown ? Omit<Entry, "key"> & { key: Key } : never;

/** An operation, a check or anything else with a key, with that key as its user gave it. */
export function shownEntry<Entry extends { key: string }>(entry: Entry): Shown<Entry> {
  return { ...entry, key: shownKey(entry.key) } as unknown as Shown<Entry>;
}

/** A range with its bounds as their user gave them. No key comes before the first composite one. */
export function shownRange({ start, end }: KeyRange): Range {
  return {
    ...(start !== undefined && start !== COMPOSITE_MARK && { start: shownKey(start) }),
    ...(end !== undefined && { end: shownKey(end) }),
  };
}

/** A reason, with all keys in it as users give them. */
export function shownWhy({ key, range, constraint, detail, ...why }: CoreWhy): Why {
  return {
    ...why,
    ...shownSubject(key),
    ...(range !== undefined && { range: shownRange(range) }),
    ...(constraint !== undefined && { constraint: shownText(constraint) }),
    ...(detail !== undefined && { detail: shownText(detail) }),
  };
}

/** A text in which the core or the storage names keys, as JSON. */
export function shownText(text: string): string {
  return text.replace(/"\\u0001(?:[^"\\]|\\.)*"/g, (quoted) => JSON.stringify(shownKey(JSON.parse(quoted) as string)));
}

/** A log record with its keys. */
export function shownRecord(record: LogRecord): object {
  return {
    ...record,
    ...("writes" in record && { writes: record.writes.map(shownEntry) }),
    ...("reads" in record && { reads: record.reads.map(shownKey) }),
    ...("ranges" in record && { ranges: record.ranges?.map(shownRange) }),
    ...("why" in record && record.why && { why: shownWhy(record.why) }),
  };
}

/** Whether an answer refuses a transaction before it has begun. No log tells of that, and nothing of it will be written. */
export function isTurnedAway(body: Message): boolean {
  if (body.kind !== "outcome" || body.standing.state !== "unseen" || !body.refused) return false;
  // Another node takes it over, or it may have run long ago.
  return body.refused.code !== "not-leader" && body.refused.code !== "expired";
}

export function refusal(core: Parameters<typeof shownWhy>[0]): AyesError {
  const { code, detail, ...about }: Why = shownWhy(core);
  return new AyesError(code, detail, about);
}
