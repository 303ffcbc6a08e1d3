/** Reads the header `Idempotency-Key`, and keeps the keys of different tokens apart. */

import type { IncomingMessage } from "node:http";
import { AyesError, asAyesError } from "../../../api/errors.js";
import { LIMITS } from "../../../api/limits.js";
import type { OutcomeAnswer, TransactOptions } from "../../../api/operations.js";
import type { ReturningStore } from "../../../api/store.js";
import { transactionOf } from "../../../encoding/batch-ids.js";
import { sha256 } from "../../../encoding/file-contents.js";
import { lacksOnlyCoordinator } from "../../../encoding/results.js";
import type { HeaderKey } from "../../../engines/idempotency.js";
import { type OriginWrites, writesFrom } from "../../../transactions/store.js";
import { headerOf, type Request } from "./request.js";

/** The name of the token that a request was sent with. A token that replaces another one under its name keeps its keys. */
const tokens = new WeakMap<IncomingMessage, string>();

export function noteToken(incoming: IncomingMessage, name: string): void {
  tokens.set(incoming, name);
}

/** The digest is part of a stored format. */
export function keyOfClient({ env }: Request, key: string): HeaderKey {
  const token = tokens.get(env.incoming);
  const digest = sha256(Buffer.from(`${token ?? ""}\n${key}`)).toString("hex");
  return { key, digest, writeId: token === undefined ? key : digest };
}

/** The IETF's draft puts the key in quotes, and most clients do not. A key that cannot be an id is replaced by its SHA-256 digest. */
export function idempotencyKeyOf(request: Request): HeaderKey | undefined {
  const header = headerOf(request, "idempotency-key");
  if (header === undefined) return undefined;
  const key = /^"((?:[^"\\]|\\["\\])*)"(?:;.*)?$/.exec(header)?.[1]?.replace(/\\(.)/g, "$1") ?? header;
  if (key === "") return undefined;
  const isId = /^[ -~]+$/.test(key) && key.length <= LIMITS.idCharacters;
  return keyOfClient(request, isId ? key : sha256(Buffer.from(key, "latin1")).toString("hex"));
}

/** The writes of one request, and the options for them. */
export type RequestWrites = { writes: OriginWrites; options: TransactOptions; header: HeaderKey | undefined };

/** An `id` in the request wins over the header. A write without either may share a batch with other writes of its token. */
export function writesOf(
  request: Request,
  store: ReturningStore,
  options: TransactOptions,
  ignoresChecks = false,
): RequestWrites {
  const key = options.id === undefined ? idempotencyKeyOf(request) : undefined;
  // Only its batch knows whether a write with the id of a batched write has committed.
  const header = key && transactionOf(key.key) === key.key ? { ...key, ignoresChecks } : undefined;
  const writes = writesFrom(store, { sender: tokens.get(request.env.incoming) ?? "", header });
  return { writes, options: key ? { ...options, id: key.key } : options, header };
}

/** The outcome of a transaction id, or else of the request that has used it as an idempotency key. */
export async function outcomeOf(store: Pick<ReturningStore, "outcome">, header: HeaderKey): Promise<OutcomeAnswer> {
  const { key, digest } = header;
  const ofId = await store.outcome(key).catch(asAyesError);
  if (!(ofId instanceof AyesError) && mayCommit(ofId)) return ofId;
  const ofDigest = await store.outcome(digest).catch(unlessUncommitted);
  if (ofDigest && mayCommit(ofDigest)) return { ...ofDigest, txn: ofDigest.txn === digest ? key : ofDigest.txn };
  if (ofId instanceof AyesError) throw ofId;
  return ofId;
}

/** Rethrows the error of a lookup, unless that error shows that nothing has committed. */
export function unlessUncommitted(error: unknown): undefined {
  if (!lacksOnlyCoordinator(error)) throw error;
  return undefined;
}

function mayCommit({ outcome }: OutcomeAnswer): boolean {
  return outcome === "committed" || outcome === "undecided";
}
