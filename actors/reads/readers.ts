/** Reads at a replica. A linearizable read waits, within its deadline, until no key of it is undecided (READ1 to READ3). */

import { flawIn } from "../data/check.js";
import { BEFORE_EXPIRY } from "../data/expiry.js";
import { isWithin, type RangeQuery } from "../data/key-order.js";
import { type Data, LiveData } from "../data/live-data.js";
import { joinedPage, pageOf } from "../data/page.js";
import type { LockTable } from "../locks.js";
import type { Page, Read, Values } from "../message.js";
import { assert, type Env, type Outgoing } from "../protocol.js";
import type { Address, Key, KeyRange, Millis, Stored, TxnId } from "../transaction.js";
import type { Counts } from "./counts.js";

type Blocked = { key: Key; txn: TxnId };

/** The lock that a read waits for, and the ranges that its pages covered when it last built them. */
type Wait = { blocked: Blocked; covered: readonly KeyRange[] };

export type Waiting = {
  client: Address;
  read: Read;
  until: Millis;
  wait: Wait;
  /** The read was overtaken, and holds later writes until then. */
  holdsUntil?: Millis;
  /** Deleted keys have let a page reach another lock. That could go on, so the read now holds its whole ranges. */
  hasGrown?: boolean;
};

/** READ3. The shortest time for which an overtaken read holds writes. */
const LEAST_HOLD_MS = 20;

export class Readers {
  #waiting: Waiting[] = [];
  /** The reads that hold writes, oldest first. */
  readonly #holding = new Map<string, Waiting>();
  readonly #counts: Counts;

  constructor(counts: Counts) {
    this.#counts = counts;
  }

  /** Answers at once, or lets the read wait. */
  onRead(client: Address, read: Read, locks: LockTable, env: Env): Outgoing[] {
    // A count goes on to the end of its range, so it need not build a page to learn which locks matter.
    const counted = (read.ranges ?? []).flatMap(({ range, counted }) => (counted ? [range] : []));
    const seen = look(read, counted, locks, env);
    const asked = { client, read, until: env.now + read.deadlineMs };
    if (!("covered" in seen)) return this.#answer(asked, seen, false, env);
    this.#waiting.push({ ...asked, wait: seen });
    return [];
  }

  #answer({ client, read, until }: Omit<Waiting, "wait">, seen: Seen, waited: boolean, env: Env): Outgoing[] {
    return this.#counts.answerOrStart(client, read, answer(read, seen, waited, env), until, env);
  }

  /** Answers reads that need not wait any more, and those that have waited too long. */
  wake(locks: LockTable, env: Env): Outgoing[] {
    if (this.#waiting.length === 0) return [];
    const answers: Outgoing[] = [];
    const left: Waiting[] = [];
    for (const waiting of this.#waiting) {
      const { read, until, wait } = waiting;
      // READ2.
      const seen = isLocked(wait.blocked, locks) ? wait : look(read, wait.covered, locks, env);
      if (!("covered" in seen)) answers.push(...this.#answer(waiting, seen, true, env));
      else if (env.now >= until) answers.push(...this.#answer(waiting, { blocked: seen.blocked }, true, env));
      else left.push(seen === wait ? waiting : overtaken(waiting, seen, env));
    }
    this.restore(left);
    return answers;
  }

  /** READ3. The oldest overtaken read that needs one of the keys which a transaction writes. */
  holderOf(written: () => readonly Key[], now: Millis): { reader: string; until: Millis } | undefined {
    let keys: ReadonlySet<Key> | undefined;
    for (const [reader, waiting] of this.#holding) {
      const { holdsUntil = 0 } = waiting;
      if (now >= holdsUntil) continue;
      keys ??= new Set(written());
      if (needsAny(waiting, keys)) return { reader, until: holdsUntil };
    }
    return undefined;
  }

  /** Whether a read that `holderOf` has named still waits. */
  isHolding(reader: string): boolean {
    return this.#holding.has(reader);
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

  /** READ2. After a turn, no read waits for a lock that has been released. */
  assertInvariants(locks: LockTable): void {
    for (const { wait } of this.#waiting)
      assert(isLocked(wait.blocked, locks), "a read waits for a lock that nobody holds");
  }

  snapshot(): Waiting[] {
    return [...this.#waiting];
  }

  restore(waiting: readonly Waiting[]): void {
    this.#waiting = [...waiting];
    this.#holding.clear();
    for (const one of waiting)
      if (one.holdsUntil !== undefined) this.#holding.set(`${one.client} ${one.read.request}`, one);
  }
}

function isLocked({ key, txn }: Blocked, locks: LockTable): boolean {
  return locks.writer(key) === txn;
}

function overtaken(waiting: Waiting, wait: Wait, env: Env): Waiting {
  const hasGrown = waiting.hasGrown || wait.covered !== waiting.wait.covered;
  return { ...waiting, wait, hasGrown, holdsUntil: holdOf(waiting, env) };
}

/**
 * READ3. Until when a read holds writes, now that one lock is released and it has met another. The time grows with its wait, so
 * that it outlasts slow commits. A transaction that takes longer than `inquireAfterMs` is in doubt, and may not end soon.
 */
function holdOf({ read, until, holdsUntil = 0 }: Waiting, { now, settings }: Env): Millis {
  if (now < holdsUntil) return holdsUntil;
  const waitedMs = now - (until - read.deadlineMs);
  return now + Math.max(LEAST_HOLD_MS, Math.min(2 * waitedMs, settings.inquireAfterMs));
}

function needsAny(
  { read: { keys, ranges: asked = [], held = [] }, wait, hasGrown }: Waiting,
  written: ReadonlySet<Key>,
): boolean {
  const ranges = hasGrown ? asked : wait.covered.map((range) => ({ range }));
  const isWritten = (part: { key: Key } | { range: KeyRange }): boolean =>
    "key" in part ? written.has(part.key) : [...written].some((key) => isWithin(key, part.range));
  return keys.some((key) => written.has(key)) || ranges.some(isWritten) || held.some(isWritten);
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
  for (let size = 0; pages.length < ranges.length && size <= ANSWER_MOST;) {
    const query = ranges[pages.length] as RangeQuery;
    const page = joinedPage(query, (part) => (env instanceof LiveData ? env.page(part) : pageOf(part, env)));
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
function look(read: Read, covered: Wait["covered"], locks: LockTable, env: Env): Seen | Wait {
  if (read.date === undefined || !env.hasExpiries()) return lookAt(env, read, covered, locks);
  let extended: Blocked | undefined;
  const live = new LiveData(env, env.expiries.dateOfRead(read.date), (key) => {
    // EXP5. Whether this key has expired is undecided, so a `committed` read has to wait too.
    const txn = locks.writer(key);
    if (txn !== undefined && locks.isReader(txn, BEFORE_EXPIRY)) extended ??= { key, txn };
  });
  // EXP1. A key that is hidden is absent, however its removal ends.
  const isRemoved = (key: Key) => locks.isExpiry(locks.writer(key) ?? "") && live.read(key) === undefined;
  const seen = lookAt(live, read, covered, locks, isRemoved);
  if ("covered" in seen) return seen;
  if (extended) return { blocked: extended, covered };
  env.expiries.found(live.hiddenUpTo);
  return seen;
}

/** READ2. The locks are checked first, so no page is built while a known part of the read is undecided. */
function lookAt(
  data: Data,
  read: Read,
  known: Wait["covered"],
  locks: LockTable,
  ignores?: (key: Key) => boolean,
): Seen | Wait {
  const waitFor = (covered: Wait["covered"]): Wait | undefined => {
    const blocked = read.consistency === "linearizable" ? undecided(read, covered, locks, ignores) : undefined;
    return blocked && { blocked, covered };
  };
  const wait = waitFor(known);
  if (wait) return wait;
  const pages = pagesOf(read, data);
  return (pages.length > 0 && waitFor(pages.map(({ covered }) => covered))) || seeWith(pages, read, data);
}

/**
 * An undecided write of a key that is read now, or was read earlier: that one may have been decided elsewhere, and the
 * present read may rest on it.
 */
function undecided(
  { keys, held = [] }: Read,
  covered: Wait["covered"],
  locks: LockTable,
  ignores?: (key: Key) => boolean,
): Blocked | undefined {
  for (const key of [...keys, ...held.flatMap((check) => ("key" in check ? [check.key] : []))]) {
    const txn = locks.writer(key);
    if (txn !== undefined && !ignores?.(key)) return { key, txn };
  }
  const ranges = held.flatMap((check) => ("range" in check ? [check.range] : []));
  for (const range of [...covered, ...ranges]) {
    const conflict = locks.writerIn(range, ignores);
    if (conflict) return { key: conflict.key, txn: conflict.winner };
  }
  return undefined;
}

function answer({ request, date }: Read, seen: Seen, waited: boolean, env: Env): Values {
  const body: Values = { kind: "values", request, ...seen, waited, position: env.readFrontier };
  if (date !== undefined && date < env.expiries.upTo) body.expiredUpTo = env.expiries.upTo;
  return body;
}
