/** Checks that what was read from a log is a record with all fields of its kind: replay takes nothing else. */

import {
  type Fields,
  isCount,
  isFlag,
  isNumber,
  isOne,
  isText,
  listOf,
  optional,
  record,
  type Shape,
  variants,
} from "../actors/data/shape.js";
import type { LogRecord, Membership } from "../actors/record.js";
import type { KeyRange, Why, Write } from "../actors/transaction.js";

/** The fields of each kind of record. */
type Kinds = { readonly [K in LogRecord["kind"]]: Fields<Omit<Extract<LogRecord, { kind: K }>, "kind">> };

const texts = listOf(isText);
const isValue: Shape = (value) => value === undefined || typeof value === "string" || value instanceof Uint8Array;
const isWay = optional(isOne("led", "counted", "alone", "register", "store"));
const isOutcome = isOne("committed", "aborted");
const isPosition = optional(isCount);
const isRange = record<KeyRange>({ start: optional(isText), end: optional(isText) });
const isWhy = optional(record<Pick<Why, "code">>({ code: isText }));
const isMembership = record<Membership>({ group: texts, fingerprint: isNumber });
const attempt = { txn: isText, attempt: isCount };

const concluded: Kinds["concluded"] = {
  ...attempt,
  outcome: isOutcome,
  position: isPosition,
  why: isWhy,
  way: isWay,
  membership: optional(record<Pick<Membership, "fingerprint">>({ fingerprint: isNumber })),
  fingerprint: optional(isNumber),
};
const KINDS: Kinds = {
  prepared: {
    ...attempt,
    coordinator: isText,
    participants: texts,
    writes: listOf(record<Write>({ key: isText, value: isValue, version: isText, expiresAt: optional(isNumber) })),
    reads: texts,
    ranges: optional(listOf(isRange)),
    position: isCount,
    at: isNumber,
    until: optional(isNumber),
    way: isWay,
    fingerprint: optional(isNumber),
    membership: optional(isMembership),
  },
  precommitted: {
    ...attempt,
    coordinator: isText,
    participants: texts,
    position: isCount,
    at: isNumber,
    membership: isMembership,
  },
  regrouped: { ...attempt, group: texts, round: isCount },
  concluded,
  forced: { ...attempt, outcome: isOutcome, position: isPosition, reason: isText, by: isText, at: isNumber },
  mismatched: { ...attempt, real: record(concluded) },
  claimed: {
    ...attempt,
    position: isCount,
    participants: texts,
    fingerprint: isNumber,
    at: isNumber,
  },
  decided: {
    ...attempt,
    outcome: isOutcome,
    position: isPosition,
    why: isWhy,
    participants: texts,
    fingerprint: isNumber,
    at: isNumber,
  },
  ended: { ...attempt, outcome: isOutcome, position: isPosition, fingerprint: isNumber },
  forgotten: {
    role: isOne("coordinator", "participant"),
    txns: texts,
    horizon: record({ ordered: isText, ahead: optional(isText), other: isFlag, except: optional(texts) }),
  },
  survived: { number: isCount, up: texts },
};

export const areRecords = listOf(
  variants("kind", Object.fromEntries(Object.entries(KINDS).map(([kind, fields]) => [kind, record<object>(fields)]))),
) as (found: unknown) => found is LogRecord[];
