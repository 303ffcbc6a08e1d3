/** Reads the header `Idempotency-Key`, and keeps the keys of different tokens apart. */

import type { IncomingMessage } from "node:http";
import { LIMITS } from "../../../api/limits.js";
import type { OutcomeAnswer, TransactOptions } from "../../../api/operations.js";
import type { ReturningStore } from "../../../api/store.js";
import { sha256 } from "../../../encoding/file-contents.js";
import { FROM_HEADER, type HeaderKey } from "../../../engines/idempotency.js";
import type { Request } from "./request.js";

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
  const header = request.req.header("idempotency-key") ?? "";
  const key = /^"((?:[^"\\]|\\["\\])*)"(?:;.*)?$/.exec(header)?.[1]?.replace(/\\(.)/g, "$1") ?? header;
  if (key === "") return undefined;
  const isId = /^[ -~]+$/.test(key) && key.length <= LIMITS.idCharacters;
  return keyOfClient(request, isId ? key : sha256(Buffer.from(key, "latin1")).toString("hex"));
}

/** An `id` in the request wins over the header. */
export function withIdempotencyKey(request: Request, options: TransactOptions, ignoresChecks = false): TransactOptions {
  const header = options.id === undefined ? idempotencyKeyOf(request) : undefined;
  return header ? { ...options, id: header.key, ...{ [FROM_HEADER]: { ...header, ignoresChecks } } } : options;
}

/** The outcome of a transaction id, or else of the request that has used it as an idempotency key. */
export async function outcomeOf(store: Pick<ReturningStore, "outcome">, header: HeaderKey): Promise<OutcomeAnswer> {
  const { key, digest } = header;
  const ofId = await store.outcome(key);
  if (ofId.outcome === "committed" || ofId.outcome === "undecided") return ofId;
  const asking = store.outcome(digest);
  // A request with the header never has its key as its id, so an abort belongs to another transaction, and stays true.
  const { outcome, txn } = await (ofId.outcome === "aborted" ? asking.catch(() => ofId) : asking);
  return outcome === "committed" || outcome === "undecided" ? { outcome, txn: txn === digest ? key : txn } : ofId;
}
