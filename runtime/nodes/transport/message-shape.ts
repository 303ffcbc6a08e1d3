/** Checks that what came over a stream is a message with all fields of its kind: the core takes nothing else. */

import type { RangeQuery } from "../../../actors/data/key-order.js";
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
} from "../../../actors/data/shape.js";
import type { Envelope, Message, Page, Part, Unfit } from "../../../actors/message.js";
import type { Concluded } from "../../../actors/record.js";
import type {
  Change,
  Check,
  Incarnation,
  KeyRange,
  Operation,
  Stored,
  TransactionStatus,
  Why,
} from "../../../actors/transaction.js";
import type { Attempt, Commit, Testimony } from "../../../actors/vouching/messages.js";

/** The fields of each kind of message. */
type Kinds = { readonly [K in Message["kind"]]: Fields<Omit<Extract<Message, { kind: K }>, "kind">> };
/** The fields of each kind of operation. */
type Operations = { readonly [K in Operation["op"]]: Fields<Omit<Extract<Operation, { op: K }>, "op">> };

const isValue: Shape = (value) => typeof value === "string" || value instanceof Uint8Array;
const isStored = record<Stored>({ value: isValue, version: isText, expiresAt: optional(isNumber) });
const isRange = record<KeyRange>({ start: optional(isText), end: optional(isText) });
const isProtocol = isOne("2pc", "3pc");
const isOutcome = isOne("committed", "aborted");
const isWay = optional(isOne("led", "counted", "alone", "register", "store"));
const isPosition = optional(isCount);
const isMark = optional(isOne(true));
const texts = listOf(isText);
const incarnations = listOf(record<Incarnation>({ node: isText, epoch: isCount }));

const OPERATIONS: Operations = {
  put: { key: isText, value: isValue, ttlMs: optional(isNumber), expiresAt: optional(isNumber) },
  del: { key: isText },
  add: { key: isText, delta: isNumber, ttlMs: optional(isNumber), expiresAt: optional(isNumber) },
  copy: { key: isText, source: isText },
  expire: { key: isText, at: isNumber },
};
const isPresence = record({ key: isText });
const CHECKS: Record<Check["is"], Shape> = {
  exists: isPresence,
  absent: isPresence,
  equals: record({ key: isText, value: isValue }),
  version: record({ key: isText, version: isText }),
  rangeUnchanged: record({ range: isRange, version: isText }),
};
const isCheck = variants("is", CHECKS);
const isWhy = optional(
  record<Why>({
    code: isText,
    node: optional(isText),
    key: optional(isText),
    file: optional(isText),
    range: optional(isRange),
    winner: optional(isText),
    after: optional(isText),
    constraint: optional(isText),
    detail: optional(isText),
  }),
);
const STANDINGS: Record<TransactionStatus["state"], Shape> = {
  committed: record({ position: isPosition }),
  aborted: record({ why: record({ code: isText }) }),
  undecided: record({}),
  expired: record({}),
  unseen: record({}),
};
const isStanding = variants("state", STANDINGS);
const isConcluded = record<Concluded>({
  kind: isOne("concluded"),
  txn: isText,
  attempt: isCount,
  outcome: isOutcome,
  position: isPosition,
  why: isWhy,
  membership: optional(record({ fingerprint: isNumber })),
  fingerprint: optional(isNumber),
  way: isWay,
});
const isPage = record<Page>({
  entries: listOf(record({ key: isText, stored: isStored })),
  covered: isRange,
  version: isText,
  more: isFlag,
});
const isRangeQuery = record<RangeQuery>({
  range: isRange,
  limit: isCount,
  reverse: isFlag,
  counted: optional(isFlag),
  whole: optional(isFlag),
  bare: optional(isFlag),
});
const isChange = record<Change>({
  position: isCount,
  txn: isText,
  writes: listOf(record({ key: isText, value: optional(isValue) })),
});
const isCommit = record<Commit>({ txn: isText, position: isCount });
const isTestimony = record<Testimony>({
  above: optional(isCommit),
  newest: optional(isCommit),
  threePhase: optional(listOf(record<Commit & Attempt>({ txn: isText, attempt: isCount, position: isCount }))),
  inDoubt: optional(listOf(record<Attempt>({ txn: isText, attempt: isCount }))),
});
/** A key in an `offer`, with its version or `null`. */
const isOffered: Shape = (value) =>
  Array.isArray(value) && isText(value[0]) && (value[1] === null || isText(value[1])) && value.length === 2;

const attempt = { txn: isText, attempt: isCount };
const decision = {
  ...attempt,
  outcome: isOutcome,
  position: isPosition,
  why: isWhy,
  role: optional(isOne("coordinator")),
};
const parts = listOf(record<Part>({ txn: isText, operations: isCount, checks: isCount, fingerprint: isNumber }));
const forgetRequest = { role: isOne("coordinator", "participant"), txns: texts, upTo: isText };
const demand = {
  operations: listOf(variants("op", recordsOf(OPERATIONS))),
  checks: listOf(isCheck),
  deadlineMs: isNumber,
};

const KINDS: Kinds = {
  begin: {
    request: isCount,
    txn: isText,
    protocol: isProtocol,
    ...demand,
    electorate: optional(texts),
    onePhase: isMark,
    fresh: isMark,
    firstPhase: isMark,
    after: optional(texts),
    date: optional(isNumber),
  },
  ask: { request: isCount, txn: isText, protocol: isProtocol, settle: isFlag, gaveUp: isWhy, epoch: optional(isCount) },
  outcome: { request: isCount, txn: isText, standing: isStanding, refused: isWhy, tentative: isMark },
  read: {
    request: isCount,
    keys: texts,
    ranges: optional(listOf(isRangeQuery)),
    held: optional(listOf(isCheck)),
    consistency: isOne("linearizable", "committed"),
    deadlineMs: isNumber,
    date: optional(isNumber),
  },
  values: {
    request: isCount,
    values: optional(listOf(optional(isStored))),
    pages: optional(listOf(isPage)),
    waited: isFlag,
    position: isCount,
    blocked: optional(record({ key: isText, txn: isText })),
    changed: optional(record({ key: optional(isText), range: optional(isRange), detail: optional(isText) })),
    isTooLarge: optional(isFlag),
    expiredUpTo: optional(isNumber),
    refused: isWhy,
  },
  follow: {
    request: isCount,
    since: isPosition,
    limit: isCount,
    prefix: optional(isText),
    eager: isMark,
    deadlineMs: isNumber,
  },
  changes: { request: isCount, changes: optional(listOf(isChange)), upTo: isPosition, begin: isPosition },
  prepare: {
    ...attempt,
    ...demand,
    protocol: isProtocol,
    participants: texts,
    view: optional(isText),
    processes: optional(incarnations),
    way: isWay,
    alone: optional(isNumber),
    settler: optional(isText),
    fingerprint: optional(isNumber),
    parts: optional(parts),
    after: optional(texts),
    date: optional(isNumber),
  },
  vote: {
    ...attempt,
    protocol: isProtocol,
    vote: isOne("yes", "no", "read"),
    position: isPosition,
    why: isWhy,
    known: optional(isOne("committed", "undecided")),
    fingerprint: optional(isNumber),
    unfit: optional(listOf(record<Unfit>({ txn: isText, why: isWhy }))),
  },
  decide: { ...decision, presumed: isMark, fingerprint: optional(isNumber), way: optional(isOne("store")) },
  claim: { ...decision, coordinator: isText },
  undecided: {
    txn: isText,
    round: optional(isCount),
    position: isPosition,
    obsolete: optional(record({ number: isCount, members: texts, leader: isText })),
    forgotten: isMark,
  },
  ack: { txn: isText },
  inquire: {
    ...attempt,
    role: isOne("coordinator", "participant"),
    position: isPosition,
    early: isMark,
    decider: optional(isText),
  },
  precommit: { ...attempt, round: isCount, position: isCount },
  "precommit-ack": { ...attempt, round: isCount },
  "state-request": { ...attempt, group: incarnations, round: isCount },
  "state-report": { ...attempt, round: isCount, group: texts, precommitted: isFlag, position: isPosition },
  consult: { ...attempt, round: isCount, recovering: isFlag, bystander: isMark, bound: isMark },
  recovering: { ...attempt, group: texts, round: isCount, bound: isMark },
  join: { number: isCount, up: texts, inDoubt: isMark, since: isCount },
  offer: { step: isCount, versions: listOf(isOffered), exact: isFlag, start: optional(isText), end: optional(isText) },
  want: { step: isCount, keys: texts },
  rows: { step: isCount, entries: listOf(record({ key: isText, stored: optional(isStored) })) },
  past: { step: isCount, since: isCount, upTo: isCount, changes: listOf(isChange) },
  ends: {
    step: isCount,
    records: listOf(isConcluded),
    horizon: optional(record({ ordered: isText, ahead: optional(isText), other: isFlag })),
  },
  "forget-request": forgetRequest,
  "forget-reply": { ...forgetRequest, open: texts },
  search: { ...attempt, from: isCount, probe: optional(record({ key: isText, version: isText, deletes: isMark })) },
  found: { ...attempt, clock: isCount, position: isPosition, begin: isPosition, isApplied: optional(isFlag) },
  "vouch-request": { epoch: isCount, request: isCount, clock: isCount, open: texts },
  vouch: { epoch: isCount, request: isCount, testimony: isTestimony },
  consider: { ...attempt, ...demand, coordinator: isText },
  verdict: { ...attempt, yes: isFlag, detail: isText },
  lapsed: {},
  force: { ...attempt, outcome: isOutcome, position: isCount, reason: isText, by: isText },
  forget: { txn: isText },
  outlive: { nodes: texts, txn: optional(isText) },
  enroll: { nodes: texts, replicas: texts, wasAlone: isMark, floor: isPosition },
};

export const isMessage = variants("kind", recordsOf(KINDS)) as (body: unknown) => body is Message;

function recordsOf(kinds: Readonly<Record<string, Fields<object>>>): Record<string, Shape> {
  return Object.fromEntries(Object.entries(kinds).map(([kind, fields]) => [kind, record(fields)]));
}

const FIELDS: Fields<Envelope> = {
  source: isText,
  target: isText,
  epoch: isCount,
  seq: isCount,
  bodies: listOf(isMessage),
  flushMs: optional(isNumber),
};

/** Checks an envelope and every message in it. */
export const isEnvelope = record(FIELDS) as (frame: unknown) => frame is Envelope;
