/**
 * Lets functions that have lost keys try again one after the other, in place of all at once: who has waited longest goes first. A
 * turn is no lock: protocols know nothing of it, and the first transaction to arrive still wins.
 */

import { partitionPoint } from "../../../actors/collections/partition-point.js";
import type { Place, Turns } from "../../api/cluster/turns.js";
import type { ReadResult } from "../../api/reads.js";
import { newId } from "../../encoding/ids.js";
import { checkDeadline, requireList } from "../../validation/transactions.js";

/** Functions that may wait at all keys together. */
const MOST = 10_000;
/** A function that takes longer than this loses its turn: others need not wait for a slow one. */
export const TURN_MS = 1000;

type Ticket = {
  id: string;
  keys: string[];
  /** When its function began to wait. */
  since: number;
  reads: boolean | undefined;
  adds: boolean | undefined;
  /** The keys that its function only reads. */
  shares: ReadonlySet<string>;
  hasTurn: boolean;
  hasWaited?: boolean;
  timer?: NodeJS.Timeout;
  answer(ticket: string | undefined): void;
};

/** What a transaction writes, and whether it checks anything. */
type Written = { readonly operations: readonly { key: string }[]; readonly checks: readonly unknown[] };

export class TurnService implements Turns {
  /**
   * All that wait for a key: the one that has its turn, then functions by age. A turn comes at all keys of a ticket at once, so none
   * is held while its function waits for another.
   */
  readonly #lines = new Map<string, Ticket[]>();
  readonly #tickets = new Map<string, Ticket>();
  /** What the last turn has left at a key, as long as others wait for it. */
  readonly #left = new Map<string, ReadResult>();

  async take(key: string, withinMs: number, place: Place = {}): Promise<string | undefined> {
    const { others = [], waitedMs = 0, reads, adds, shares: read = [] } = Object(place) as Place;
    checkDeadline(withinMs);
    const keys = [...new Set([key, ...requireList(others, "others")].map(String))];
    const shares = new Set(requireList(read, "shares").map(String));
    if (this.#tickets.size >= MOST) return undefined;
    return new Promise((answer) => {
      const since = performance.now() - Math.max(0, Number(waitedMs) || 0);
      const ticket: Ticket = { id: newId(), keys, since, reads, adds, shares, hasTurn: false, answer };
      this.#tickets.set(ticket.id, ticket);
      for (const one of keys) this.#lineUp(ticket, one);
      this.#beginIfFirst(ticket);
      if (ticket.hasTurn) return;
      ticket.hasWaited = true;
      ticket.timer = setTimeout(() => this.#leave(ticket), withinMs);
    });
  }

  async reserve(id: string, key?: string): Promise<void> {
    const ticket = this.#tickets.get(id);
    if (!ticket?.hasTurn) return;
    ticket.reads = true;
    if (key === undefined || ticket.keys.includes(key)) return;
    ticket.keys.push(String(key));
    this.#lineUp(ticket, String(key));
  }

  /** A key of a plain write that a function reads in its turn. The write would only disturb it. */
  disturbed({ operations, checks }: Written): string | undefined {
    if (this.#tickets.size === 0 || checks.length > 0) return undefined;
    const isRead = ([first]: readonly Ticket[] = []) => first?.hasTurn && first.reads;
    return operations.find(({ key }) => isRead(this.#lines.get(key)))?.key;
  }

  /** `left`: what the function has written to the first of its keys. */
  async end(id: string, left?: ReadResult): Promise<boolean> {
    const ticket = this.#tickets.get(id);
    if (!ticket) return true;
    this.#leave(ticket, left);
    if (ticket.adds) return ticket.keys.some((key) => this.#lines.get(key)?.some(({ adds }) => !adds));
    return (
      ticket.hasWaited ||
      ticket.keys.some((key) => this.#lines.get(key)?.some((other) => areRivals(ticket, other, key)))
    );
  }

  /** What the last turn has left at a key for which others wait. It may have changed since. */
  left(key: string): ReadResult | undefined {
    return this.#left.get(key);
  }

  /** Forgets that, since it was wrong. */
  distrust(key: string): void {
    this.#left.delete(key);
  }

  close(): void {
    for (const ticket of [...this.#tickets.values()].reverse()) this.#leave(ticket);
  }

  #lineUp(ticket: Ticket, key: string): void {
    const line = this.#lines.getOrInsert(key, []);
    // Writes come between the turns of two functions, but not without end.
    const isNext = ticket.reads === false && ticket.keys.length === 1 && line[0]?.reads !== false;
    const next = isNext ? line.findIndex(({ hasTurn, reads }) => !hasTurn && reads !== false) : -1;
    // The line is sorted by age, apart from the holder of the turn and the writes that have gone ahead.
    const isAhead = (other: Ticket) =>
      other.since <= ticket.since || (other.hasTurn && (other === line[0] || other.shares.has(key)));
    line.splice(next < 0 ? partitionPoint(line, isAhead) : next, 0, ticket);
  }

  /** A ticket is first at a key if no rival is in front of it. */
  #beginIfFirst(ticket: Ticket): void {
    const isFirst = (key: string): boolean =>
      this.#lines.get(key)?.find((other) => other === ticket || areRivals(ticket, other, key)) === ticket;
    if (ticket.hasTurn || !ticket.keys.every(isFirst)) return;
    ticket.hasTurn = true;
    clearTimeout(ticket.timer);
    ticket.timer = setTimeout(() => this.#leave(ticket), TURN_MS).unref();
    ticket.answer(ticket.id);
  }

  #leave(ticket: Ticket, left?: ReadResult): void {
    clearTimeout(ticket.timer);
    this.#tickets.delete(ticket.id);
    // Nothing happens if it has had its turn.
    ticket.answer(undefined);
    for (const key of ticket.keys) {
      const line = this.#lines.get(key) ?? [];
      line.splice(line.indexOf(ticket), 1);
      if (line.length === 0) this.#lines.delete(key);
      if (!ticket.hasTurn) continue;
      if (left && line.length > 0 && key === ticket.keys[0]) this.#left.set(key, left);
      else this.#left.delete(key);
    }
    for (const key of ticket.keys) this.#beginAfter(ticket, key);
  }

  /** A reader has delayed only the next writer. A writer has delayed all readers up to the next writer. */
  #beginAfter(ended: Ticket, key: string): void {
    for (const next of this.#lines.get(key) ?? []) {
      this.#beginIfFirst(next);
      if (ended.shares.has(key) || !next.shares.has(key)) return;
    }
  }
}

function areRivals(one: Ticket, other: Ticket, key: string): boolean {
  return !one.shares.has(key) || !other.shares.has(key);
}
