/**
 * The idempotency record: what an engine stores for a call with an `id`, so that a repeated call is answered and not run again. The
 * record is written in the transaction that it describes. Keys, values and fingerprints are stored formats.
 *
 * - A transaction function stores its return value in a hidden key, in every engine. `update` and `del` with `existed` run as such
 *   functions. The record also says which of the three calls has written it, and for which key.
 * - `transact` stores a fingerprint of its request: SQL in a hidden key, and etcd in the entry of its decision. A cluster needs no
 *   such record, because its ledger keeps outcomes by transaction id (`actors/outcomes/ledger.ts`).
 * - A request with the HTTP header `Idempotency-Key` stores one of these two hidden keys in every engine (`writes/keyed-writes.ts`).
 */

import { createHash } from "node:crypto";
import { fingerprint } from "../../actors/data/hash.js";
import { AyesError, adviceAfterAbort, asAyesError, sentences, type Why } from "../api/errors.js";
import type { OutcomeAnswer, Result, Value } from "../api/operations.js";
import { hiddenKey } from "../encoding/hidden-keys.js";
import { withoutTags, withTags } from "../encoding/payloads.js";
import type { CheckedTransaction } from "../validation/transactions.js";
import type { Engine } from "./engine.js";

/** How long a record is kept at least. */
export const RETENTION_MS = 24 * 60 * 60 * 1000;

/** The HTTP header `Idempotency-Key` of one client. */
export type HeaderKey = {
  key: string;
  /** Covers the name of the client's token and the key. It is the id in the record of a job. */
  digest: string;
  /** The id in any other record: the digest, or the key itself if the client has no token. */
  writeId: string;
  /** The fingerprint of a job. */
  call?: number;
  /** Whether the checks follow from a read, so that a repetition has other ones. */
  ignoresChecks?: boolean;
};

/** A cluster and etcd answer every repetition of an aborted id with that abort, also when its cause has passed. */
export function withIdAdvice<Answer extends Result | OutcomeAnswer>(result: Answer): Answer {
  if (result.outcome !== "aborted" || ["id-reused", "repeated"].includes(result.why.code)) return result;
  const usual = (adviceAfterAbort(result.why) ?? "").replace(/^(it is safe to )?try again$/, "");
  const next = sentences(usual, "a repeated id only returns its earlier outcome, so retry with a new id");
  return { ...result, why: { ...inPastTense(result.why), next } };
}

/** The log keeps the reason for an abort, and the node that it names may be running again. */
export function inPastTense(why: Why): Why {
  const { code, detail } = why;
  return code === "unavailable" && detail ? { ...why, detail: detail.replace(" is down", " was down") } : why;
}

/** What distinguishes the calls that run as transaction functions. Each number is the fingerprint of a key, and `transaction` has 0. */
export type FunctionCall = { deletion: number; call?: never } | { call: number; deletion?: never };

/** The record of a transaction function. */
export const functionRecord = {
  keyOf: (id: string): string => hiddenKey(["answer", id]),

  /** Bytes have no room for the call, so this key holds it next to them. */
  callKeyOf: (id: string): string => hiddenKey(["answer", id, "call"]),

  /** Bytes are stored as they are, and JSON is wrapped, so that `undefined` can be stored too. */
  encode(returned: unknown, call: FunctionCall): Value {
    if (returned === undefined) return { ...call };
    const value = withTags(returned, "the return value of a transaction function with an id");
    return value instanceof Uint8Array ? value : { value, ...call };
  },

  /** Whether the record can be that of this call. Releases up to 0.11.0 omit `call`, also next to bytes, and 0.10.0 also `deletion`. */
  matches(stored: unknown, { deletion, call }: FunctionCall): boolean {
    const record = stored as { value?: unknown; deletion?: number; call?: number };
    if ((record.deletion ?? record.call) !== undefined) return record.deletion === deletion && record.call === call;
    return deletion === undefined || typeof record.value === "boolean";
  },

  decode: (stored: unknown): unknown =>
    stored instanceof Uint8Array ? stored : withoutTags((stored as { value?: unknown }).value),
};

export type Request = Pick<CheckedTransaction, "operations" | "checks">;

/** The record of `transact` in an SQL database. */
export const sqlRecord = {
  keyOf: (id: string): string => hiddenKey(["id", id]),
  encode: ({ operations, checks }: Request): string => JSON.stringify(fingerprint(operations, checks)),
};

/** Adds the idempotency record to a transaction in an SQL database. */
export function onceOf(
  id: string,
  request: Request,
): Pick<Request, "operations"> & { once: { key: string; value: string } } {
  const once = { key: sqlRecord.keyOf(id), value: sqlRecord.encode(request) };
  return { once, operations: [...request.operations, { op: "put", ...once, ttlMs: RETENTION_MS }] };
}

/** The fingerprints in the record of `transact` in etcd: that of the operations, a space, and that of the checks. */
export const etcdRecord = {
  encode: ({ operations, checks }: Request): string => `${digestOfOperations(operations)} ${fingerprint([], checks)}`,

  /** The first release hashed bytes as JSON. Releases up to 0.7.0 neither write nor read the second fingerprint. */
  matches: ([ofOperations, ofChecks]: readonly string[], { operations, checks }: Request): boolean =>
    (ofOperations === digestOfOperations(operations) || ofOperations === digestOf(operations)) &&
    (ofChecks === undefined || ofChecks === String(fingerprint([], checks))),
};

/** The error for a request that differs from the one in the record of its id. */
export function idReused(id: string): AyesError {
  const detail = `the id ${JSON.stringify(id)} was already used for a different transaction, which committed`;
  return new AyesError("id-reused", detail);
}

/** Completes what an engine knows of a transaction id: the id may also be an idempotency key under which another transaction has committed. */
export async function withRecords(known: OutcomeAnswer, engine: Pick<Engine, "snapshot">): Promise<OutcomeAnswer> {
  const { outcome, txn } = known;
  if (outcome === "committed" || outcome === "undecided") return known;
  try {
    const { entries } = await engine.snapshot({ keys: [functionRecord.keyOf(txn), sqlRecord.keyOf(txn)] });
    const [ofFunction, ofRetry] = entries;
    if (ofRetry?.version !== undefined) return { outcome: "committed", txn: ofRetry.version };
    return ofFunction?.value === undefined ? known : { outcome: "committed", txn };
  } catch (error) {
    if (asAyesError(error).code === "blocked") return { outcome: "undecided", txn };
    throw error;
  }
}

/** Bytes are hashed as base64, because as JSON a megabyte takes a third of a second. */
function digestOfOperations(operations: Request["operations"]): string {
  return digestOf(operations.map(withBase64));
}

function digestOf(operations: unknown): string {
  return createHash("sha256").update(JSON.stringify(operations)).digest("base64url").slice(0, 16);
}

function withBase64(operation: CheckedTransaction["operations"][number]): unknown {
  const { value } = operation as { value?: unknown };
  return value instanceof Uint8Array ? { ...operation, value: Buffer.from(value).toString("base64") } : operation;
}
