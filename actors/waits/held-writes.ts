/**
 * READ3. Requests for a vote that wait behind an overtaken read. To the protocols this is only a slow network: a held request
 * has no lock and no record, and no later event about its transaction or its sender overtakes it.
 */

import type { Begin, Message, Prepare } from "../message.js";
import type { Event } from "../protocol.js";
import type { Readers } from "../reads/readers.js";
import type { Address, Millis, TxnId } from "../transaction.js";
import { footprintOf } from "../vote.js";

/** `reader` identifies the read that it waits for. */
export type HeldWrite = { source: Address; body: Prepare | Begin; reader: string; until: Millis };

const NONE: readonly HeldWrite[] = [];

/** Whether this message makes a replica take locks. In three-phase commit, a coordinator that holds data votes first. */
export function takesLocks(body: Message): body is Prepare | Begin {
  return body.kind === "prepare" || (body.kind === "begin" && body.protocol === "3pc");
}

export class HeldWrites {
  readonly #held = new Map<TxnId, HeldWrite>();
  readonly #readers: Readers;

  constructor(readers: Readers) {
    this.#readers = readers;
  }

  /** Holds the request if an overtaken read needs one of its keys, but for at most half of its deadline. */
  hold(source: Address, body: Prepare | Begin, now: Millis): boolean {
    const holder = this.#readers.holderOf(() => footprintOf(body).writes, now);
    if (!holder) return false;
    const until = Math.min(holder.until, now + body.deadlineMs / 2);
    this.#held.set(body.txn, { source, body, reader: holder.reader, until });
    return true;
  }

  /** Releases the requests that this event must not overtake. */
  releaseBefore(event: Event): readonly HeldWrite[] {
    if (this.#held.size === 0 || event.kind === "alarm") return NONE;
    if (event.kind === "peer" || event.body.kind === "enroll") return this.#release([...this.#held.values()]);
    const held = "txn" in event.body ? this.#held.get(event.body.txn) : undefined;
    return held ? this.#release([held]) : NONE;
  }

  /** Releases the requests whose read has been answered, or whose time is up. */
  releaseDue(now: Millis): readonly HeldWrite[] {
    if (this.#held.size === 0) return NONE;
    const isDue = ({ reader, until }: HeldWrite): boolean => now >= until || !this.#readers.isHolding(reader);
    return this.#release([...this.#held.values()].filter(isDue));
  }

  deadline(): Millis | undefined {
    let earliest: Millis | undefined;
    for (const { until } of this.#held.values()) earliest = Math.min(until, earliest ?? until);
    return earliest;
  }

  get size(): number {
    return this.#held.size;
  }

  snapshot(): HeldWrite[] {
    return [...this.#held.values()];
  }

  restore(held: readonly HeldWrite[]): void {
    for (const write of held) this.#held.set(write.body.txn, write);
  }

  #release(writes: readonly HeldWrite[]): readonly HeldWrite[] {
    for (const { body } of writes) this.#held.delete(body.txn);
    return writes;
  }
}
