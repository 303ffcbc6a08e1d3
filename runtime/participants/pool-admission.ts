/**
 * Lets transactions join stores without stopping each other. Each holds a connection of one pool while it waits for one of
 * another, so many that join their stores in different orders fill all pools, and would wait for each other until their time is
 * up. The first such standstill tells how many the pools have room for, and from then on no more begin at a time.
 */

import { AyesError } from "../api/errors.js";
import { TIMED_OUT, within } from "../async/deadline.js";
import { type Deferred, deferred } from "../async/deferred.js";

/** For so long no store has given a connection, though all transactions that hold one wait for another. */
const STANDSTILL_MS = 1000;
/** How soon one more is let in: others may have used the pools, too. */
const MORE_EVERY_MS = 10_000;

/** How long a second connection may take. */
const SECOND_MS = 200;
/** The same for a library that does not show whether its pool is exhausted. */
const HIDDEN_POOL_MS = 2000;
const NO_SECOND =
  "at the isolation levels repeatable read and serializable, a transaction needs a second connection to check keys that it has scanned or may not write, and the paths of files";
const FOR_SECOND = 'make the pool larger, or pass { isolation: "read committed" } to t.join';

const NO_ROOM =
  "the connection pools are deadlocked: each transaction holds a connection of one pool and waits for another pool, which is full";
const FOR_ROOM =
  "call t.join in the same order in every transaction function, join all databases at once with Promise.all, or make the pools larger";

type Wait = { store: string; giveUp(error: AyesError): void };
type Member = { holds: Set<string>; waits: Set<Wait> };

export class PoolAdmission {
  /** Transactions that hold connections or want them, in the order of arrival. */
  readonly #members = new Map<string, Member>();
  /** Those that wait until there are fewer. */
  readonly #line = new Map<string, Deferred>();
  /** How many there was room for at the last standstill. */
  #room: { count: number; at: number } | undefined;
  #hasMoved = false;
  #timer: NodeJS.Timeout | undefined;

  /** To be awaited before a transaction joins a store. Undefined if it may do so at once. */
  enter(txn: string): Promise<void> | undefined {
    if (this.#members.has(txn)) return undefined;
    const waiting = this.#line.get(txn);
    if (waiting) return waiting.promise;
    if (this.#line.size === 0 && this.#hasRoom) {
      this.#admit(txn);
      return undefined;
    }
    const turn = deferred();
    this.#line.set(txn, turn);
    return turn.promise;
  }

  /** Waits for a store to be joined. Rejects with `overloaded` when that would last for ever. */
  during<Begun>(txn: string, store: string, joining: Promise<Begun>): Promise<Begun> {
    const member = this.#members.get(txn);
    if (!member) return joining;
    this.#timer ??= setTimeout(() => this.#look(), STANDSTILL_MS).unref();
    return new Promise((resolve, reject) => {
      const wait: Wait = { store, giveUp: reject };
      member.waits.add(wait);
      const end = () => {
        member.waits.delete(wait);
        this.#hasMoved = true;
      };
      joining.then(
        (begun) => {
          end();
          member.holds.add(store);
          resolve(begun);
        },
        (error) => {
          end();
          reject(error);
        },
      );
    });
  }

  /**
   * Waits for a second connection of a store that transactions have joined. When the pool stays empty they would wait for each other:
   * this one gives up, and fewer are let in.
   */
  async second<Answer>(store: string, asking: Promise<Answer>, isExhausted: () => boolean): Promise<Answer> {
    if ((await within(SECOND_MS, asking)) !== TIMED_OUT) return asking;
    if (!isExhausted() && (await within(HIDDEN_POOL_MS, asking)) !== TIMED_OUT) return asking;
    asking.catch(() => undefined);
    const held = [...this.#members.values()].filter(({ holds }) => holds.has(store)).length;
    this.#room = { count: Math.max(1, Math.floor(held / 2)), at: performance.now() };
    const detail = `the pool of database ${JSON.stringify(store)} has no free connection, and ${NO_SECOND}`;
    throw new AyesError("overloaded", detail, { next: FOR_SECOND });
  }

  /** To be called when a transaction has given its connections back. */
  leave(txn: string): void {
    this.#line.delete(txn);
    if (!this.#members.delete(txn)) return;
    this.#hasMoved = true;
    for (const [next, turn] of this.#line) {
      if (!this.#hasRoom) return;
      this.#line.delete(next);
      this.#admit(next);
      turn.resolve();
    }
  }

  #admit(txn: string): void {
    this.#members.set(txn, { holds: new Set(), waits: new Set() });
  }

  get #hasRoom(): boolean {
    if (!this.#room) return true;
    const { count, at } = this.#room;
    return this.#members.size < count + Math.floor((performance.now() - at) / MORE_EVERY_MS);
  }

  #look(): void {
    this.#timer = undefined;
    const members = [...this.#members.values()];
    const waiting = members.filter(({ waits }) => waits.size > 0);
    if (waiting.length === 0) return;
    this.#timer = setTimeout(() => this.#look(), STANDSTILL_MS).unref();
    const hasMoved = this.#hasMoved;
    this.#hasMoved = false;
    if (hasMoved || members.some(({ holds, waits }) => holds.size > 0 && waits.size === 0)) return;
    const wanted = new Set(waiting.flatMap(({ waits }) => [...waits].map(({ store }) => store)));
    const count = Math.min(...[...wanted].map((store) => members.filter(({ holds }) => holds.has(store)).length));
    // Nobody here holds a connection of that store: it is away, or others use it up.
    if (count === 0) return;
    this.#room = { count, at: performance.now() };
    for (const { waits } of waiting.slice(count)) {
      for (const { giveUp } of waits) giveUp(new AyesError("overloaded", NO_ROOM, { next: FOR_ROOM }));
    }
  }
}
