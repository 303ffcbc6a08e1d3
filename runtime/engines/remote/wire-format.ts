/** Wire format of a link: the greeting, then calls and replies in batches. */

import type { Duplex } from "node:stream";
import type { ProtocolName } from "../../../actors/transaction.js";
import type { Why } from "../../api/errors.js";
import { encodeFrame, FRAME_LIMIT_BYTES } from "../../network/frames.js";
import { METHODS, type Method } from "../calls/table.js";

/** The path at which a connection is upgraded to a link. */
export const LINK_PATH = "/v1/link";
/** The protocol in the header `upgrade`. */
export const LINK_NAME = "ayes";
/** VOTE10. The header with a random secret that all connections of one client share. */
export const CLIENT_HEADER = "ayes-client";
/** Raised when a change breaks older clients or servers. */
export const LINK_VERSION = 4;

/** The first frame of a server. */
export type Greeting = {
  ayes: number;
  cluster: string;
  release?: string;
  /** How long its coordinator waits between the phases of a transaction. */
  delayMs?: number;
  /** VOTE7. The name of this connection, for the ids that the client makes. */
  connection?: string;
  /** The cluster's default protocol. */
  protocol?: ProtocolName;
};
/** A call, with a number that its client has chosen. */
export type Call = { id: number; method: Method; args: readonly unknown[] };
/** The answer to the call with this number. Errors cross as values. */
export type Reply = { id: number; ok: unknown } | { id: number; error: Why };

/**
 * The number of the last reply, by which a server ends the link. `ok` lists the calls that it has begun and not
 * answered. All others without an answer did nothing, and may be sent again.
 */
export const FAREWELL = 0;

/** An entry of a batch, with an upper bound of its bytes. */
export type Weighed = { entry: Call | Reply; weight: number };

/** With more bytes to write than these the other end is slow. */
export const BACKLOG_BYTES = 16 * 1024 * 1024;
const BATCH_BYTES = 8 * 1024 * 1024;
/** No entry may be heavier, or its frame would be refused. */
export const WEIGHT_LIMIT = FRAME_LIMIT_BYTES - 1024;
const OVERHEAD_BYTES = 16;
const CONNECTION_NAME = /^[0-9A-HJKMNP-TV-Z]{9}$/;

/** An upper bound of the bytes of a part in a frame. It must be plain and shallow, as calls and replies are. */
export function weigh(part: unknown): number {
  if (typeof part === "string") return part.length * 3 + OVERHEAD_BYTES;
  if (typeof part !== "object" || part === null) return OVERHEAD_BYTES;
  if (part instanceof Uint8Array) return part.length + OVERHEAD_BYTES;
  let weight = OVERHEAD_BYTES;
  if (Array.isArray(part)) for (const element of part) weight += weigh(element);
  else for (const name in part) weight += name.length * 3 + weigh((part as Record<string, unknown>)[name]);
  return weight;
}

/** The bound where it is within the limit, else the bytes themselves: most texts need a third of the bound. */
export function sizeOf(reply: Reply): number {
  const bound = weigh(reply);
  return bound > WEIGHT_LIMIT ? encodeFrame(reply).length : bound;
}

/** Writes a batch as one frame, or as few as their limit allows. */
export function writeBatch(socket: Duplex, entries: readonly Weighed[]): void {
  socket.cork();
  let batch: unknown[] = [];
  let weight = 0;
  for (const entry of entries) {
    if (batch.length > 0 && weight + entry.weight > BATCH_BYTES) {
      socket.write(encodeFrame(batch));
      batch = [];
      weight = 0;
    }
    batch.push(entry.entry);
    weight += entry.weight;
  }
  if (batch.length > 0) socket.write(encodeFrame(batch));
  socket.uncork();
}

/** Whether the first frame is a greeting, of any version. */
export function isGreeting(payload: unknown): payload is Greeting {
  const { ayes, cluster, delayMs = 0, connection } = Object(payload) as Partial<Greeting>;
  if (connection !== undefined && !(typeof connection === "string" && CONNECTION_NAME.test(connection))) return false;
  return typeof ayes === "number" && typeof cluster === "string" && Number.isFinite(delayMs);
}

/** Whether this has the shape of a call. Its method may be unknown and its arguments bad. */
export function isCall(entry: unknown): entry is { id: number; method: string; args: unknown[] } {
  const { id, method, args } = Object(entry) as Record<string, unknown>;
  return Number.isSafeInteger(id) && typeof method === "string" && Array.isArray(args);
}

/** Whether this has the shape of a reply. */
export function isReply(entry: unknown): entry is Reply {
  const reply = Object(entry) as Record<string, unknown>;
  return typeof reply.id === "number" && (Object.hasOwn(reply, "ok") || typeof reply.error === "object");
}

/** Whether this is a call that crosses links. */
export function isMethod(method: string): method is Method {
  return (METHODS as readonly string[]).includes(method);
}
