/** Reads at a replica. A linearizable read waits, within its deadline, until no key of it is undecided. */

import { flawIn } from "./data/check.js";
import { BEFORE_EXPIRY } from "./data/expiry.js";
import type { RangeQuery } from "./data/key-order.js";
import { type Data, LiveData } from "./data/live-data.js";
import { pageOf } from "./data/page.js";
import type { LockTable } from "./locks.js";
import type { Page, Read, Values } from "./message.js";
import type { Env, Outgoing } from "./protocol.js";
import type { Address, Key, Millis, Stored, TxnId } from "./transaction.js";

export type Waiting = { client: Address; read: Read; until: Millis };

type Blocked = { key: Key; txn: TxnId };

export class Readers {
  #waiting: Waiting[] = [];

  /** Answers at once, or lets the read wait. */
  onRead(client: Address, read: Read, locks: LockTable, env: Env): Outgoing[] {
    const seen = look(read, locks, env);
    if (!("txn" in seen)) return [answer(client, read, seen, false, env)];
    this.#waiting.push({ client, read, until: env.now + read.deadlineMs });
    return [];
  }

  /** Answers reads that need not wait any more, and those that have waited too long. */
  wake(locks: LockTable, env: Env): Outgoing[] {
    if (this.#waiting.length === 0) return [];
    const answers: Outgoing[] = [];
    this.#waiting = this.#waiting.filter(({ client, read, until }) => {
      const seen = look(read, locks, env);
      if (!("txn" in seen)) answers.push(answer(client, read, seen, true, env));
      else if (env.now >= until) answers.push(answer(client, read, { blocked: seen }, true, env));
      else return true;
      return false;
    });
    return answers;
  }

  deadline(): Millis | undefined {
    if (this.#waiting.length === 0) return undefined;
    return this.#waiting.reduce((earliest, { until }) => Math.min(earliest, until), Number.POSITIVE_INFINITY);
  }

  /** The number of reads that wait for each transaction. */
  waiters(locks: LockTable): ReadonlyMap<TxnId, number> {
    const counts = new Map<TxnId, number>();
    for (const { read } of this.#waiting) {
      const written = read.keys.map((key) => locks.writer(key));
      const within = (read.ranges ?? []).map(({ range }) => locks.writerIn(range)?.winner);
      const txn = [...written, ...within].find((winner) => winner !== undefined);
      if (txn !== undefined) counts.set(txn, (counts.get(txn) ?? 0) + 1);
    }
    return counts;
  }

  get size(): number {
    return this.#waiting.length;
  }

  snapshot(): Waiting[] {
    return [...this.#waiting];
  }

  restore(waiting: readonly Waiting[]): void {
    this.#waiting = [...waiting];
  }
}

export type Seen = Pick<Values, "values" | "pages" | "changed" | "blocked" | "isTooLarge">;

/** Characters and bytes in one answer: they are in memory together, and leave as one message. */
const ANSWER_MOST = 32 * 1024 * 1024;

/** Reads what is committed at this moment. */
export function see(read: Pick<Read, "keys" | "ranges" | "held">, env: Pick<Env, "read" | "scan">): Seen {
  return seeWith(pagesOf(read, env), read, env);
}

/** The pages that an answer has room for. */
function pagesOf({ ranges = [] }: Pick<Read, "ranges">, env: Pick<Env, "scan">): Page[] {
  const pages: Page[] = [];
  for (let size = 0; pages.length < ranges.length && size <= ANSWER_MOST; ) {
    const query = ranges[pages.length] as RangeQuery;
    const page = env instanceof LiveData ? env.page(query) : pageOf(query, env);
    pages.push(page);
    // A single page is never too large.
    if (ranges.length > 1) size += page.entries.reduce((sum, { stored }) => sum + stored.value.length, 0);
  }
  return pages;
}

function seeWith(
  pages: Page[],
  { keys, ranges, held }: Pick<Read, "keys" | "ranges" | "held">,
  env: Pick<Env, "read" | "scan">,
): Seen {
  const changed = held && flawIn(held, env);
  if (changed) return { changed };
  let size = 0;
  const values: (Stored | undefined)[] = [];
  for (const key of keys) {
    const stored = env.read(key);
    size += stored?.value.length ?? 0;
    if (size > ANSWER_MOST) return { isTooLarge: true };
    values.push(stored);
  }
  if (!ranges) return { values };
  return pages.length < ranges.length ? { isTooLarge: true } : { values, pages };
}

/** Reads, or finds the undecided write that a linearizable read has to wait for. */
function look(read: Read, locks: LockTable, env: Env): Seen | Blocked {
  if (read.date === undefined || !env.hasExpiries()) return lookAt(env, read, locks);
  let extended: Blocked | undefined;
  const live = new LiveData(env, Math.max(read.date, env.expiries.upTo), (key) => {
    // EXP5. Whether this key has expired is undecided, so a `committed` read has to wait too.
    const txn = locks.writer(key);
    if (txn !== undefined && locks.isReader(txn, BEFORE_EXPIRY)) extended ??= { key, txn };
  });
  // EXP1. A key that is hidden is absent, however its removal ends.
  const isRemoved = (key: Key) => locks.isExpiry(locks.writer(key) ?? "") && live.read(key) === undefined;
  const seen = lookAt(live, read, locks, isRemoved);
  if ("txn" in seen) return seen;
  if (extended) return extended;
  env.expiries.found(live.hiddenUpTo);
  return seen;
}

function lookAt(data: Data, read: Read, locks: LockTable, ignores?: (key: Key) => boolean): Seen | Blocked {
  const pages = pagesOf(read, data);
  const blocked = read.consistency === "linearizable" ? undecided(read, pages, locks, ignores) : undefined;
  return blocked ?? seeWith(pages, read, data);
}

/**
 * An undecided write of a key that is read now, or was read earlier: that one may have been decided elsewhere, and the
 * present read may rest on it.
 */
function undecided(
  { keys, held = [] }: Read,
  pages: readonly Page[],
  locks: LockTable,
  ignores?: (key: Key) => boolean,
): Blocked | undefined {
  for (const key of [...keys, ...held.flatMap((check) => ("key" in check ? [check.key] : []))]) {
    const txn = locks.writer(key);
    if (txn !== undefined && !ignores?.(key)) return { key, txn };
  }
  const ranges = held.flatMap((check) => ("range" in check ? [check.range] : []));
  for (const range of [...pages.map(({ covered }) => covered), ...ranges]) {
    const conflict = locks.writerIn(range, ignores);
    if (conflict) return { key: conflict.key, txn: conflict.winner };
  }
  return undefined;
}

function answer(target: Address, { request, date }: Read, seen: Seen, waited: boolean, env: Env): Outgoing {
  const body: Values = { kind: "values", request, ...seen, waited, position: env.frontier };
  if (date !== undefined && date < env.expiries.upTo) body.expiredUpTo = env.expiries.upTo;
  return { target, body, shows: true };
}
