/** How arguments and answers of calls cross a link: checked at both ends, with keys and values as the core has them. */

import { resolve } from "node:path";
import type { Value as CoreValue } from "../../../actors/transaction.js";
import type { Ballot } from "../../api/cluster/ballots.js";
import type { ReplaceOptions } from "../../api/cluster/nodes.js";
import { AyesError } from "../../api/errors.js";
import { LIMITS } from "../../api/limits.js";
import type { Key, TransactOptions, Value } from "../../api/operations.js";
import type { ReadResult, Snapshot, SnapshotQuery } from "../../api/reads.js";
import type { ChangesPage, ChangesQuery } from "../../api/watches.js";
import { shownKey } from "../../encoding/user-keys.js";
import { decodeValue, Encoded, encodeValue, UNDECODED } from "../../encoding/values.js";
import { compact } from "../../support/defined-properties.js";
import { checkChangeOptions, checkKinds, checkRequiredPrefix, checkRules } from "../../validation/constraints.js";
import { shownOperation } from "../../validation/file-operations.js";
import { checkResolveOptions, userName } from "../../validation/heuristic-decisions.js";
import { checkPrefix } from "../../validation/keys.js";
import { checkInteger } from "../../validation/numbers.js";
import { checkSnapshot, scanOf } from "../../validation/reads.js";
import { checkForce, checkLimit, checkNode, checkPlan, checkReadOptions } from "../../validation/requests.js";
import { checkTraceQuery } from "../../validation/traces.js";
import {
  type CheckedTransaction,
  checkId,
  checkTransaction,
  OPTION_FIELDS,
  requireObject,
} from "../../validation/transactions.js";
import { checkRule } from "../../validation/validators.js";
import { checkChanges } from "../../validation/watches.js";
import { type ArgumentKind, CALLS, type Method } from "../calls/table.js";

/** The two ends of something that crosses. What is read may be anything. */
type Crossing = { write(given: unknown): unknown; read(crossed: unknown): unknown };

const asGiven = (given: unknown): unknown => given;

/** Crosses as its check leaves it, and is checked again where it arrives. */
function checked(check: (given: unknown) => unknown): Crossing {
  return { write: (given) => check(given), read: (crossed) => check(crossed) };
}

function unlessUndefined(check: (given: unknown) => unknown): (given: unknown) => unknown {
  return (given) => (given === undefined ? undefined : check(given));
}

const ARGUMENTS: Record<ArgumentKind, Crossing> = {
  any: { write: asGiven, read: asGiven },
  id: checked((id) => checkId(id)),
  node: checked((node) => checkNode(node)),
  "node?": checked(unlessUndefined((node) => checkNode(node))),
  limit: checked(checkLimit),
  prefix: { write: checkRequiredPrefix, read: readKey },
  "prefix?": { write: checkPrefix, read: readKey },
  readOptions: checked(checkReadOptions),
  snapshot: { write: writeQuery, read: readQuery },
  snapshotOptions: { write: checkReadOptions, read: readSnapshotOptions },
  short: { write: () => true, read: requireShort },
  changesQuery: { write: writeChangesQuery, read: asGiven },
  // Limits hold for a transaction as a whole, so each end checks both together.
  operations: { write: asGiven, read: (operations) => readEntries(operations, "operations") },
  transactOptions: { write: asGiven, read: readTransactOptions },
  crashPlan: checked(checkPlan),
  rule: { write: writeRule, read: checkRule },
  constraintRules: checked((rules) => {
    checkRules(rules);
    return rules;
  }),
  "constraintKinds?": checked(unlessUndefined(checkKinds)),
  changeOptions: checked(checkChangeOptions),
  repairOptions: checked((options) => ({ force: checkForce(options) })),
  traceQuery: checked((query = {}) => checkTraceQuery(query)),
  // What a program has misspelt is no news for the log of the server.
  replaceOptions: { write: asGiven, read: (options) => compact({ at: (Object(options) as ReplaceOptions).at }) },
  // A path of the caller's, on the same computer.
  folder: { write: (dir) => (typeof dir === "string" && dir !== "" ? resolve(dir) : dir), read: asGiven },
  resolveOptions: {
    write: (options) => ({ by: userName(), ...checkResolveOptions(options) }),
    read: checkResolveOptions,
  },
};

/** Answers with values of keys; all others cross as they are. */
const ANSWERS: { readonly [Name in Method]?: Crossing } = {
  snapshot: { write: writeSnapshot, read: readSnapshot },
  changes: { write: (page) => convertChanges(page, encode), read: (page) => convertChanges(page, decode) },
  ballots: {
    write: (ballots) => convertBallots(ballots, (entry) => ("value" in entry ? encode(entry) : entry)),
    read: (ballots) => convertBallots(ballots, (entry) => readEntry(entry)),
  },
};

/** Checks what a program gave for a call. Throws `invalid` or `too-large`. */
export function writeArguments(method: Method, args: readonly unknown[]): unknown[] {
  return CALLS[method].takes.map((kind, index) => ARGUMENTS[kind].write(args[index]));
}

/** Makes arguments for a cluster of those that crossed, which may be anything. */
export function readArguments(method: Method, args: readonly unknown[]): unknown[] {
  return CALLS[method].takes.map((kind, index) => ARGUMENTS[kind].read(args[index]));
}

export function writeAnswer(method: Method, answer: unknown): unknown {
  return ANSWERS[method]?.write(answer) ?? answer;
}

export function readAnswer(method: Method, answer: unknown): unknown {
  return ANSWERS[method]?.read(answer) ?? answer;
}

function writeQuery(query: unknown): unknown {
  const { keys, ranges, held, expiries } = checkSnapshot(query);
  const written = ranges.length + held.length === 0 ? { keys } : { keys, scans: ranges.map(scanOf), held };
  return expiries ? { ...written, expiries } : written;
}

function readQuery(query: unknown): SnapshotQuery {
  const record = requireObject(query, "the query");
  if (Array.isArray(record.keys)) record.keys = record.keys.map(readKey);
  if (record.held !== undefined) record.held = readEntries(record.held, "held");
  return record;
}

/** The cluster checks these options, and leaves the values encoded for the reply. */
function readSnapshotOptions(options: unknown = {}): object {
  return Object.assign(requireObject(options, "the options"), { [UNDECODED]: true });
}

/** A client that does not ask for the short form of entries would misread them. */
export function requireShort(isShort: unknown): void {
  if (isShort === true) return;
  const detail = "this client runs a release of Ayes before 0.11.0, which the server does not support";
  throw new AyesError("invalid", detail, { next: "upgrade the client" });
}

function writeChangesQuery(query: unknown): ChangesQuery {
  const { deadlineMs } = checkChanges(query);
  return { ...(query as ChangesQuery), deadlineMs };
}

function writeRule(rule: unknown): unknown {
  if (typeof rule !== "function") return checkRule(rule);
  const detail = "a validator function can only be set by the process that opened the cluster";
  const next = "over a connection, set a built-in rule instead";
  throw new AyesError("invalid", detail, { next });
}

/** The arguments of `transact` and `foresee`. Only the cluster knows what was staged, so operations on files cross in their public form. */
export function writeTransaction(transaction: CheckedTransaction, id: string | undefined = transaction.id): unknown[] {
  const { staged, checks, protocol, deadline, retry, decision, batchSize } = transaction;
  const operations = transaction.operations.map((operation) => {
    const [ofFile, content] = [shownOperation(operation), staged?.get(operation.key)];
    return content ? { ...ofFile, content } : (ofFile ?? operation);
  });
  const how = { id, protocol, deadlineMs: deadline.deadlineMs, checks, decision, batchSize };
  return [operations, compact({ ...how, retry: retry === false ? retry : undefined })];
}

/** Checks the arguments of `transact` that have crossed. */
export function readTransaction([operations, options = {}]: readonly unknown[]): CheckedTransaction {
  const { batchSize, ...how } = requireObject(options, "the options");
  const checked = checkTransaction(readEntries(operations, "operations"), readTransactOptions(how));
  if (batchSize) checked.batchSize = checkInteger(batchSize, "batchSize", 2, LIMITS.checks);
  return checked;
}

function readTransactOptions(options: unknown = {}): TransactOptions {
  const record = requireObject(options, "the options", OPTION_FIELDS);
  return { ...record, checks: readEntries(record.checks, "checks") } as TransactOptions;
}

/** A value of a caller from the text or bytes that crossed. */
function readValue(value: unknown): Value {
  if (value instanceof Uint8Array) return value;
  if (typeof value !== "string") throw new AyesError("invalid", "a value must be sent as JSON text or bytes");
  try {
    return decodeValue(value);
  } catch {
    throw new AyesError("invalid", "the client sent a value that is not valid JSON");
  }
}

/** A key of a caller from the text that crossed; what is none is left to fail later. */
function readKey(key: unknown): Key {
  return typeof key === "string" ? shownKey(key) : (key as Key);
}

/** Operations or checks of a caller from those that crossed. What is no list is left to fail later. */
function readEntries(entries: unknown, name: string): unknown {
  if (!Array.isArray(entries)) return entries;
  // Only one value at a time is in memory in its parsed form, which can take many times the size of its text.
  const validated = (value: unknown, index: number): Encoded => {
    const encoded = encodeValue(readValue(value), `${name}[${index}].value`);
    return new Encoded(encoded === value ? (value as CoreValue) : encoded);
  };
  return entries.map((entry, index) => readEntry(entry, (value) => validated(value, index)));
}

function readEntry(entry: unknown, read: (value: unknown) => unknown = readValue): unknown {
  if (typeof entry !== "object" || entry === null || Array.isArray(entry)) return entry;
  if ("key" in entry) entry.key = readKey(entry.key);
  if ("value" in entry) entry.value = read(entry.value);
  return entry;
}

/** Converts an entry's value, if it has one. */
type Convert = <Entry extends { value: unknown }>(entry: Entry) => Entry;
/** An entry of a snapshot without the fields that only repeat the snapshot's own. */
type ShortEntry = [key: Key, value: CoreValue | undefined, version: string | undefined];

// A copy that only replaces fields is several times as fast as a copy that adds some.
const encode: Convert = (entry) => ({ ...entry, value: writeIfAny(entry.value) });
const decode: Convert = (entry) => ({ ...entry, value: readIfAny(entry.value as CoreValue | undefined) });

function writeSnapshot(answer: unknown): unknown {
  const shortened = ({ key, value, version }: ReadResult): ShortEntry => [key, writeIfAny(value), version];
  return convertSnapshot(answer as Snapshot, encode, shortened);
}

function readSnapshot(answer: unknown): unknown {
  const { replica, read, waited, position } = answer as Snapshot;
  return convertSnapshot(answer as Snapshot, decode, ([key, value, version]: ShortEntry) => {
    return { key, value: readIfAny(value), version, replica, read, waited, position };
  });
}

function convertSnapshot<Entry>(snapshot: Snapshot, ofPage: Convert, ofKey: (entry: Entry) => unknown): unknown {
  const pages = snapshot.pages.map((page) => ({ ...page, entries: page.entries.map(ofPage) }));
  return { ...snapshot, entries: (snapshot.entries as Entry[]).map(ofKey), pages };
}

function convertChanges(page: unknown, convert: Convert): ChangesPage {
  const { events, position } = page as ChangesPage;
  return { events: events.map(({ changes, ...event }) => ({ ...event, changes: changes.map(convert) })), position };
}

/** The answer to `ballots`: what people are asked about has values, too. */
function convertBallots(ballots: unknown, convert: (entry: object) => unknown): object[] {
  return (ballots as Ballot[]).map((ballot) => {
    return { ...ballot, operations: ballot.operations.map(convert), checks: ballot.checks.map(convert) };
  });
}

function readIfAny(value: CoreValue | undefined): Value | undefined {
  return value === undefined ? undefined : decodeValue(value);
}

function writeIfAny(value: unknown): CoreValue | undefined {
  return value === undefined ? undefined : encodeValue(value);
}
