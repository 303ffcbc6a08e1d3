/**
 * Hashes of 53 bits for texts and bytes, fingerprints of requests, and the names of attempts. They are no protection
 * against forgery.
 */

import type { Check, Incarnation, Millis, Operation, TxnId } from "../transaction.js";
import { parametersOf, payloadOf } from "./operations.js";

/** Two 32-bit multiplicative hashes side by side (the construction known as cyrb53). */
export class Hash {
  #low = 0xdeadbeef;
  #high = 0x41c6ce57;

  text(text: string): this {
    // The same as `#mix` for each unit, with local variables: every entry of a scan passes here.
    let low = this.#low;
    let high = this.#high;
    for (let index = 0; index < text.length; index += 1) {
      const unit = text.charCodeAt(index);
      low = Math.imul(low ^ unit, 2654435761);
      high = Math.imul(high ^ unit, 1597334677);
    }
    this.#low = low;
    this.#high = high;
    this.#mix(0x10000);
    return this;
  }

  value(value: string | Uint8Array): this {
    if (typeof value === "string") return this.text(value);
    for (const byte of value) this.#mix(byte);
    this.#mix(0x10001);
    return this;
  }

  digest(): number {
    const low = scramble(this.#low) ^ Math.imul(this.#high ^ (this.#high >>> 13), 3266489909);
    const high = scramble(this.#high) ^ Math.imul(this.#low ^ (this.#low >>> 13), 3266489909);
    return 4294967296 * (2097151 & high) + (low >>> 0);
  }

  #mix(unit: number): void {
    this.#low = Math.imul(this.#low ^ unit, 2654435761);
    this.#high = Math.imul(this.#high ^ unit, 1597334677);
  }
}

function scramble(word: number): number {
  return Math.imul(word ^ (word >>> 16), 2246822507);
}

/** Tells a repeated request from another one under the same id. */
export function fingerprint(operations: readonly Operation[], checks: readonly Check[]): number {
  const hash = new Hash();
  for (const operation of operations) addOperation(hash, operation);
  for (const check of checks) addCheck(hash, check);
  return hash.digest();
}

function addOperation(hash: Hash, operation: Operation): void {
  hash.text(operation.op).text(operation.key);
  const payload = payloadOf(operation);
  if (payload !== undefined) hash.value(payload);
  for (const parameter of parametersOf(operation)) hash.text(parameter);
}

function addCheck(hash: Hash, check: Check): void {
  hash.text(check.is);
  if ("key" in check) hash.text(check.key);
  else hash.text(check.range.start ?? "").text(check.range.end ?? "");
  if ("value" in check) hash.value(check.value);
  if ("version" in check) hash.text(check.version);
}

/**
 * Names an attempt after all that is in it: the coordinator, the incarnations that take part, the view, and the
 * operations. So a vote counts only for an attempt that asks the same of the same nodes.
 */
export function attemptOf(coordinator: Incarnation, asked: Asked): number {
  const hash = new Hash();
  for (const { node, epoch } of [coordinator, ...asked.processes]) hash.text(node).text(String(epoch));
  hash.text(asked.view ?? "").text(String(asked.fingerprint));
  if (asked.at !== undefined) hash.text(String(asked.at));
  if (asked.date !== undefined) hash.text("date").text(String(asked.date));
  return hash.digest();
}

export type Asked = {
  processes: readonly Incarnation[];
  view: TxnId | undefined;
  fingerprint: number;
  /** The instant from which times to live count, if there are any. */
  at: Millis | undefined;
  /** EXP3. Votes at different dates can differ in their writes. */
  date?: Millis | undefined;
};
