/** Checks transactions and options for the core, and copies them. */

import { compareKeys, FIRST_KEY } from "../../actors/data/key-order.js";
import type { Lifetime } from "../../actors/data/operations.js";
import type {
  Check as CoreCheck,
  ClientOperation as CoreOperation,
  KeyRange,
  ProtocolName,
} from "../../actors/transaction.js";
import { AyesError } from "../api/errors.js";
import type { StagedContent } from "../api/files.js";
import { DEFAULT_DEADLINE_MS, LIMITS } from "../api/limits.js";
import type { Check, DecisionOptions, Operation, Result } from "../api/operations.js";
import type { Signal } from "../api/signal.js";
import { checkSignal } from "../async/abort-signals.js";
import { Deadline } from "../async/deadline.js";
import { isRecordKey } from "../encoding/hidden-keys.js";
import { didYouMean } from "../encoding/text/nearest.js";
import { shownSubject } from "../encoding/user-keys.js";
import { encodeValue } from "../encoding/values.js";
import { compact } from "../support/defined-properties.js";
import { describe } from "../support/json-shape.js";
import { mustBe } from "./expectations.js";
import {
  type ContentOf,
  checkCheckedPath,
  checkFileOperation,
  FILE_OPERATION_FIELDS,
  isFileOperation,
  isFileOperationName,
  type OnStaged,
  withContent,
} from "./file-operations.js";
import { checkBound, checkKey, checkReadableKey } from "./keys.js";
import { checkName, ULID } from "./names.js";
import { checkMs, refuseSeconds } from "./numbers.js";
import { TransactionSize } from "./transaction-size.js";

const PROTOCOLS = ["2pc", "3pc"] as const satisfies readonly ProtocolName[];
const OPERATION_FIELDS: Record<Operation["op"], readonly string[]> = {
  put: ["op", "key", "value", "ttlMs", "expiresAt"],
  del: ["op", "key"],
  add: ["op", "key", "delta", "ttlMs"],
  ...FILE_OPERATION_FIELDS,
};
const CHECK_FIELDS: Record<Check["is"], readonly string[]> = {
  exists: ["key", "is"],
  absent: ["key", "is"],
  equals: ["key", "is", "value"],
  version: ["key", "is", "version"],
  rangeUnchanged: ["range", "is", "version"],
};
/** The fields of transaction options. */
export const OPTION_FIELDS = ["id", "protocol", "checks", "deadlineMs", "retry", "decision", "signal"];

/** Options of a transaction, with defaults. Without an id the cluster chooses one. */
export type CheckedOptions = {
  id: string | undefined;
  /** Undefined: that of the cluster. */
  protocol: ProtocolName | undefined;
  deadlineMs: number;
  checks: CoreCheck[];
  signal?: Signal | undefined;
  retry?: boolean | undefined;
  /** The stores for which its outcome is kept. */
  decision?: DecisionOptions | undefined;
};

/** A transaction that was checked and encoded. It shares nothing with the arguments of its call. */
export type CheckedTransaction = Omit<CheckedOptions, "deadlineMs"> & {
  operations: CoreOperation[];
  /** All waits and attempts share it. */
  deadline: Deadline;
  /** The staged contents, by the keys of their files. Their rows are incomplete until `withContents`. */
  staged?: ReadonlyMap<string, StagedContent> | undefined;
  /** The scope of the store that decides. */
  decider?: string;
  /** The number of independent writes that this transaction combines. Such a batch aborts instead of waiting for a key. */
  batchSize?: number;
  /** The OpenTelemetry contexts of the calls that have waited for a batch, if a tracer is registered. */
  callers?: readonly object[] | undefined;
  /** Gets the result for a batch's cancelled writes. The engine then goes on to the real result, which its other writes need. */
  onCancel?: (unknown: Result) => void;
};

/** Checks a whole transaction, with the limits on all of it, and starts its deadline. */
export function checkTransaction(given: unknown, options?: unknown): CheckedTransaction {
  const { id, protocol, deadlineMs, signal, checks, decision, retry } = checkOptions(options);
  let staged: Map<string, StagedContent> | undefined;
  const onStaged: OnStaged = (key, content) => {
    staged = (staged ?? new Map()).set(key, { ...content });
  };
  const operations = checkOperations(given, onStaged, sizeWith(checks));
  return { operations, checks, id, protocol, deadline: new Deadline(deadlineMs), signal, decision, retry, staged };
}

/** Completes the rows of staged contents, which only the engine knows. Throws `no-content` or `too-large`. */
export function withContents(transaction: CheckedTransaction, contentOf: ContentOf): CheckedTransaction {
  const { staged, checks } = transaction;
  if (!staged) return transaction;
  const operations = transaction.operations.map((operation) => {
    const content = staged.get(operation.key);
    return content ? withContent(operation, contentOf(content.staged)) : operation;
  });
  sizeWith(operations, sizeWith(checks));
  return { ...transaction, operations, staged: undefined };
}

function sizeWith(entries: readonly (CoreOperation | CoreCheck)[], total = new TransactionSize()): TransactionSize {
  for (const entry of entries.slice(0, countedIn(entries))) total.add(entry);
  return total;
}

/** Checks the options of a transaction, and fills in defaults. */
export function checkOptions(options: unknown = {}): CheckedOptions {
  const record = requireObject(options, "the options", OPTION_FIELDS);
  if (record.retry !== undefined && typeof record.retry !== "boolean") {
    throw mustBe("retry", "true or false", record.retry);
  }
  return {
    id: record.id === undefined ? undefined : checkId(record.id),
    protocol: record.protocol === undefined ? undefined : checkProtocol(record.protocol),
    deadlineMs: checkDeadline(record.deadlineMs),
    signal: record.signal === undefined ? undefined : checkSignal(record.signal),
    checks: checkChecks(record.checks),
    decision: record.decision === undefined ? undefined : checkDecision(record.decision, record.id),
    retry: record.retry,
  };
}

/** Checks for which stores an outcome is kept. Their branches are named by the id, which tells its age. */
function checkDecision(decision: unknown, id: unknown): DecisionOptions {
  const record = requireObject(decision, "decision", ["stores", "forget", "decider"]);
  if (!ULID.test(checkId(id))) throw new AyesError("invalid", "the decision option requires an id that is a ULID");
  const stores = requireList(record.stores, "decision.stores").map((name) => checkName(name, "store"));
  const forget = requireList(record.forget ?? [], "decision.forget").map((txn) => checkId(txn));
  return { stores, forget, ...(record.decider !== undefined && { decider: checkId(record.decider) }) };
}

/** Checks operations. Each key may occur once: otherwise their order would matter. */
export function checkOperations(
  operations: unknown,
  onStaged: OnStaged = () => undefined,
  total: TransactionSize = new TransactionSize(),
): CoreOperation[] {
  const list = requireList(operations, "operations", Number.POSITIVE_INFINITY);
  const counted = countedIn(list);
  requireCount(counted, "operations", LIMITS.fileOperations);
  if (counted > LIMITS.operations)
    requireCount(counted - list.filter((operation) => isFileOperation(Object(operation))).length, "operations");
  const first = list.length > 1 ? new Map<string, number>() : undefined;
  const checked: CoreOperation[] = [];
  for (let index = 0; index < list.length; index += 1) {
    const operation = checkOperation(list[index], `operations[${index}]`, onStaged);
    const earlier = first?.get(operation.key);
    if (earlier !== undefined) {
      const detail = `operations[${earlier}] and operations[${index}] both write the same key or file. A transaction may contain only one operation for each`;
      throw new AyesError("invalid", detail, shownSubject(operation.key));
    }
    first?.set(operation.key, index);
    if (index < counted) total.add(operation);
    checked.push(operation);
  }
  return checked;
}

/** Checks the checks of a transaction. */
export function checkChecks(checks: unknown, name = "checks"): CoreCheck[] {
  if (checks === undefined) return [];
  const list = requireList(checks, name, Number.POSITIVE_INFINITY);
  const counted = countedIn(list);
  if (counted > LIMITS.checks) {
    const limit = `the limit is ${LIMITS.checks}, not counting keys that were read with t.scan`;
    throw new AyesError("too-large", `the transaction has ${counted} checks or keys that it has read; ${limit}`);
  }
  const total = new TransactionSize();
  return Array.from(list, (check, index) => {
    const checked = checkCheck(check, `${name}[${index}]`);
    if (index < counted) total.add(checked);
    return checked;
  });
}

/** Ayes appends up to three entries for an idempotency record, which do not count towards the limits. */
function countedIn(list: readonly unknown[]): number {
  let counted = list.length;
  while (counted > list.length - 3 && isRecordKey(Object(list[counted - 1]).key)) counted -= 1;
  return counted;
}

function checkOperation(operation: unknown, name: string, onStaged: OnStaged): CoreOperation {
  const record = requireObject(operation, name);
  const op = requireKind(record.op, OPERATION_FIELDS, `${name}.op`);
  requireFields(record, OPERATION_FIELDS[op], name);
  if (isFileOperationName(op)) return checkFileOperation(op, record, name, onStaged);
  const key = checkKey(record.key, `${name}.key`);
  switch (op) {
    case "put":
      return { op, key, value: encodeValue(record.value, `${name}.value`), ...checkLife(record, name) };
    case "del":
      return { op, key };
    case "add":
      return { op, key, delta: checkDelta(record.delta, `${name}.delta`), ...checkLife(record, name) };
  }
}

function checkCheck(check: unknown, name: string): CoreCheck {
  const record = requireObject(check, name);
  const is = requireKind(record.is, CHECK_FIELDS, `${name}.is`);
  const isOfFile = record.path !== undefined && is !== "equals";
  requireFields(
    record,
    CHECK_FIELDS[is].map((field) => (isOfFile && field === "key" ? "path" : field)),
    name,
  );
  if (is === "rangeUnchanged") {
    return { is, range: checkRange(record.range, `${name}.range`), version: checkRangeVersion(record.version, name) };
  }
  const key = isOfFile ? checkCheckedPath(record.path, `${name}.path`) : checkReadableKey(record.key, `${name}.key`);
  switch (is) {
    case "exists":
    case "absent":
      return { key, is };
    case "equals":
      return { key, is, value: encodeValue(record.value, `${name}.value`) };
    case "version":
      if (record.version === undefined) return { key, is: "absent" };
      return { key, is, version: checkId(record.version, `${name}.version`) };
  }
}

/** Checks a range: keys from `start` on and before `end`. Without a bound it is open. */
export function checkRange(range: unknown, place = ""): KeyRange {
  const name = place || "the range";
  const at = place && `${place}.`;
  const record = requireObject(range, name, ["start", "end"]);
  const start = record.start === undefined ? undefined : checkBound(record.start, `${at}start`);
  const end = record.end === undefined ? undefined : checkBound(record.end, `${at}end`);
  if (start !== undefined && end !== undefined && compareKeys(start, end) > 0) {
    throw new AyesError("invalid", `${name} ends before it starts`);
  }
  return compact({ start: start ?? FIRST_KEY, end });
}

function checkRangeVersion(version: unknown, name: string): string {
  if (typeof version === "string" && /^\d{1,6}\.[0-9a-z]{1,11}$/.test(version)) return version;
  throw mustBe(`${name}.version`, "the version of a page that scan() returned", version);
}

// Letters of every language, but nothing that cannot be seen: ids are read aloud, logged and put in URLs.
const ASCII_ID = /^[\x20-\x7e]+$/;
const UNPRINTABLE = /[\p{C}\p{Zl}\p{Zp}]/u;

/** A transaction id is 1 to 128 printable characters. */
export function checkId(id: unknown, name = "the id"): string {
  if (typeof id !== "string") throw mustBe(name, "a string", id);
  if (id.length === 0) throw new AyesError("invalid", `${name} must not be empty`);
  if (id.length > LIMITS.idCharacters) {
    throw new AyesError("too-large", `${name} has ${id.length} characters; the limit is ${LIMITS.idCharacters}`);
  }
  if (!ASCII_ID.test(id) && UNPRINTABLE.test(id)) {
    throw new AyesError("invalid", `${name} must consist of printable characters`);
  }
  return id;
}

/** Checks the time to live of a key, 1 ms to ten years, or the instant at which it ends. */
function checkLife(record: Readonly<Record<string, unknown>>, name: string): Lifetime {
  // `snapshot` reports null for a key that never expires.
  const [ttlMs, expiresAt] = [record.ttlMs, record.expiresAt ?? undefined];
  if (ttlMs !== undefined && expiresAt !== undefined) {
    throw new AyesError("invalid", `${name}.ttlMs cannot be combined with expiresAt. Use only one of them`);
  }
  if (ttlMs !== undefined) return { ttlMs: checkMs(ttlMs, `${name}.ttlMs`, 1, LIMITS.ttlMs) };
  if (expiresAt === undefined) return {};
  const field = `${name}.expiresAt`;
  return { expiresAt: refuseSeconds(checkMs(expiresAt, field, 1, Number.MAX_SAFE_INTEGER), field) };
}

/** Checks the option `ttlMs` of `update`, which must be valid even if the key exists. */
export function checkTtl(ttlMs: unknown): Lifetime {
  return ttlMs === undefined ? {} : { ttlMs: checkMs(ttlMs, "ttlMs", 1, LIMITS.ttlMs) };
}

/** Checks how long a call may wait, 1 to 600,000 ms, and fills in the default. */
export function checkDeadline(ms: unknown): number {
  return ms === undefined ? DEFAULT_DEADLINE_MS : checkMs(ms, "deadlineMs", 1, LIMITS.deadlineMs);
}

/** Checks the name of a protocol. */
export function checkProtocol(protocol: unknown): ProtocolName {
  const known = PROTOCOLS.find((name) => name === protocol);
  if (known) return known;
  throw new AyesError("invalid", `unknown protocol ${describe(protocol)}. Expected one of: ${PROTOCOLS.join(", ")}`);
}

function checkDelta(delta: unknown, name: string): number {
  // Adding 0 turns -0 into 0.
  if (typeof delta === "number" && Number.isSafeInteger(delta)) return delta + 0;
  throw mustBe(name, "a safe integer (at most 2^53 - 1 in magnitude)", delta);
}

/** Requires a list, within its limit. */
export function requireList(list: unknown, name: string, limit = LIMITS.operations): readonly unknown[] {
  if (!Array.isArray(list)) throw mustBe(name, "an array", list);
  requireCount(list.length, name, limit);
  return list;
}

export function requireCount(count: number, name: string, limit: number = LIMITS.operations): void {
  if (count > limit) throw new AyesError("too-large", `there are ${count} ${name}; the limit is ${limit}`);
}

/** Requires an object, without other fields than the known ones if these are given. */
export function requireObject(record: unknown, name: string, known?: readonly string[]): Record<string, unknown> {
  if (typeof record !== "object" || record === null || Array.isArray(record)) throw mustBe(name, "an object", record);
  if (known) requireFields(record as Record<string, unknown>, known, name);
  return record as Record<string, unknown>;
}

/** Requires one of the names in a table. */
export function requireKind<Kind extends string>(
  kind: unknown,
  known: Readonly<Record<Kind, readonly string[]>>,
  name: string,
): Kind {
  if (typeof kind === "string" && Object.hasOwn(known, kind)) return kind as Kind;
  throw mustBe(name, `one of ${Object.keys(known).join(", ")}`, kind);
}

/** Refuses unknown fields: a misspelt precondition must not be ignored. */
export function requireFields(record: Record<string, unknown>, known: readonly string[], name: string): void {
  for (const field of Object.keys(record)) {
    if (known.includes(field) || record[field] === undefined) continue;
    const hint = didYouMean(field, known) || (known.length > 0 ? `. Expected one of: ${known.join(", ")}` : "");
    throw new AyesError("invalid", `unknown field ${describe(field)} in ${name}${hint}`);
  }
}

/** A mistake in the only operation or check of a call, as its caller would name it: `value`, not `operations[0].value`. */
export function asArgument(error: unknown): unknown {
  if (!(error instanceof AyesError) || !/^(operations|checks)\[0\]\./.test(error.message)) return error;
  const { code, detail = "", ...about } = error.why;
  return new AyesError(code, detail.slice(detail.indexOf(".") + 1), about);
}
