/** Refuses promises on a disk that fills up. Writes that free space have a reserve of their own. */

import { HIDDEN_ROWS, isOwnKey } from "./data/key-order.js";
import { isChange } from "./membership/view.js";
import type { Env } from "./protocol.js";
import type { Why, Write } from "./transaction.js";

/** Bytes for a transaction beside its writes, and for a write beside its key and value. */
const TRANSACTION_BYTES = 512;
const WRITE_BYTES = 256;
/** Copies of each write: in the log, among the changes and in the data, on pages that are copied. */
export const COPIES = 4;
/** The most bytes for one unit of a text. */
const WIDEST_BYTES = 3;

/** The prefix of the hidden keys `["id", ID]`, which record the use of an idempotency key. */
const ID_RECORDS = `${HIDDEN_ROWS}\u0001sid\u0000`;

/** Why the disk has no room for these writes; undefined if it has. */
export function objectionOfDisk(
  writes: readonly Write[],
  env: Pick<Env, "room" | "spare" | "read">,
): Pick<Why, "code" | "detail"> | undefined {
  const room = env.room();
  if (costAtMost(writes) <= room) return undefined;
  const needed = cost(writes, bytesIn);
  if (needed <= room || (givesBack(writes, env) && needed <= env.spare())) return undefined;
  const detail =
    room <= 0
      ? "the node's disk is too full to prepare a transaction"
      : `the transaction needs up to ${needed} bytes of disk space, but the node has room for only ${room}`;
  return { code: "disk-full", detail };
}

/** Why the disk has no room for a decision. Every decision is small. */
export function objectionToDeciding(env: Env): Pick<Why, "code" | "detail"> | undefined {
  if (env.room() > 0 || env.spare() > 0) return undefined;
  return { code: "disk-full", detail: "the coordinator's disk is too full to log a decision" };
}

/** The most bytes that a promise of these writes can take, whatever their texts are. */
export function costAtMost(writes: readonly Write[]): number {
  return cost(writes, (text) => WIDEST_BYTES * text.length);
}

function cost(writes: readonly Write[], measure: Measure): number {
  return writes.reduce((sum, write) => sum + WRITE_BYTES + COPIES * sizeOf(write, measure), TRANSACTION_BYTES);
}

/** Whether these writes free space, or take none. The members must be able to change on a full disk too. */
function givesBack(writes: readonly Write[], env: Pick<Env, "read">): boolean {
  let growth = 0;
  // The small record of an idempotency key, with its row in the index of expiries, must not stop a deletion.
  const data = writes.filter(({ key }) => !(isOwnKey(key) && key.includes(ID_RECORDS)));
  for (const { key, value } of data.length > 0 ? data : writes) {
    const before = env.read(key)?.value;
    if (value !== undefined) growth += sizeOf({ key, value }, bytesIn);
    if (before !== undefined) growth -= sizeOf({ key, value: before }, bytesIn);
  }
  return growth <= 0 || isChange(writes);
}

/** Measures a text in bytes. */
type Measure = (text: string) => number;

function sizeOf({ key, value = "" }: Pick<Write, "key" | "value">, measure: Measure): number {
  return measure(key) + (typeof value === "string" ? measure(value) : value.length);
}

function bytesIn(text: string): number {
  let bytes = text.length;
  for (let index = 0; index < text.length; index += 1) {
    const code = text.charCodeAt(index);
    // Each half of a surrogate pair takes two bytes.
    if (code > 0x7f) bytes += code < 0x800 || (code >= 0xd800 && code < 0xe000) ? 1 : 2;
  }
  return bytes;
}
