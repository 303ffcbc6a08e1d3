/**
 * The line of transactions that add to the same keys. Additions do not conflict, but a replica promises a finished sum, so each would
 * wait for the flush of the one before. Those that come while one is under way wait here, and then commit as one (JOINT1). Others
 * that write such a key wait in the same line, and later additions behind them.
 *
 * All transactions of a cluster begin in the program that has it open. So a line there is enough, and replicas need no locks that
 * additions share, and no sums that are still open.
 */

import type { Begin } from "../../../actors/message.js";
import type { Key, Millis, TxnId } from "../../../actors/transaction.js";
import type { Why } from "../../api/errors.js";
import type { Result } from "../../api/operations.js";
import { type Deadline, ServiceTime } from "../../async/deadline.js";
import { deferred } from "../../async/deferred.js";
import { shownSubject } from "../../encoding/user-keys.js";

export type Asked = Pick<Begin, "txn" | "operations"> & { deadline: Deadline; asksFor: "commit" | "votes" };
/** How a transaction of several ended; undefined if it has to go again. */
export type Ending = Promise<Result> | undefined;

export type Commits<Of> = {
  now(): Millis;
  alone(asked: Of): Promise<Result>;
  /** Commits several as one. Resolves when their keys are free. */
  together(asked: readonly Of[]): Promise<readonly Ending[]>;
  /** Whether this one can commit with others at this moment. */
  mayJoin(asked: Of): boolean;
  /** Whether it keeps others from its keys for a while. The only replica decides at once. */
  holdsKeys(asked: Of): boolean;
  /** Is told of one that has to wait. */
  onWait(asked: Of): void;
};

type Entry<Of> = {
  asked: Of;
  readonly keys: ReadonlySet<Key>;
  readonly since: Millis;
  /** When it was sent last. */
  beganAt: Millis;
  readonly ending: Promise<Result>;
  end(result: Promise<Result>): void;
  isUnderWay: boolean;
  /** It did not fit to the others. */
  goesAlone: boolean;
};
type Group<Of> = { entries: Entry<Of>[] };

/** The most transactions that commit as one. */
const MOST = 256;
const WAITED = "the write waited for earlier writes to this key until too little of its deadline (deadlineMs) was left";

export class AdditionLine<Of extends Asked> {
  readonly #commits: Commits<Of>;
  /** All in line and under way. */
  readonly #entries = new Map<TxnId, Entry<Of>>();
  /** How many of them write a key. */
  readonly #wanted = new Map<Key, number>();
  /** For each key of the writes under way, the write that holds it. */
  readonly #busy = new Map<Key, Entry<Of>>();
  readonly #service = new ServiceTime();
  #waiting: Entry<Of>[] = [];
  #isDue = false;
  #isClosed = false;

  constructor(commits: Commits<Of>) {
    this.#commits = commits;
  }

  /** How many wait. */
  get size(): number {
    return this.#waiting.length;
  }

  /** Whether a write of this key would have to wait. */
  has(key: Key): boolean {
    return this.#wanted.has(key);
  }

  run(asked: Of): Promise<Result> {
    const isAddition = asked.operations.some(({ op }) => op === "add") && this.#commits.holdsKeys(asked);
    const isMeant = isAddition || asked.operations.some(({ key }) => this.#wanted.has(key));
    const same = isMeant ? this.#entries.get(asked.txn) : undefined;
    if (isMeant && !same) return this.#enter(asked);
    // An id that comes again has to find what stands there, and not run beside the whole of which it is a part.
    if (same?.asked.asksFor === "commit") return same.ending.then(() => this.#commits.alone(asked));
    if (!same || same.isUnderWay) return this.#commits.alone(asked);
    // PA10. From now on it may decide.
    same.asked = asked;
    return same.ending;
  }

  /** To be called often. A refused write can have been the only reason for which later ones wait. */
  sweep(): void {
    if (this.#waiting.length > 0 && !this.#isDue) this.#next();
  }

  close(): void {
    this.#isClosed = true;
    this.#refuseLate();
  }

  /** Refuses the writes that have waited too long. Sent alone, such a write would conflict with the one under way, and forbid batches. */
  #refuseLate(): void {
    for (const entry of this.#waiting.splice(0)) {
      const isLate = this.#isClosed || entry.asked.deadline.patienceMs(this.#service.ms) <= 0;
      if (isLate)
        this.#leave(entry, Promise.resolve({ outcome: "unknown", txn: entry.asked.txn, why: this.#whyLate(entry) }));
      else this.#waiting.push(entry);
    }
  }

  /** A write that has waited for one transaction all the time has met a conflict. Otherwise the key has more writes than it can take. */
  #whyLate({ keys, since }: Entry<Of>): Why {
    if (this.#isClosed) return { code: "overloaded", detail: "the cluster closed while the write waited for its key" };
    const key = [...keys].find((key) => this.#busy.has(key)) ?? [...keys][0];
    const holder = this.#busy.get(key ?? "");
    const about = { ...shownSubject(key), detail: WAITED };
    if (!holder || holder.beganAt > since) return { code: "overloaded", ...about };
    return { code: "conflict", ...about, winner: holder.asked.txn };
  }

  #enter(asked: Of): Promise<Result> {
    const { promise: ending, resolve: end } = deferred<Result>();
    const keys = new Set(asked.operations.map(({ key }) => key));
    const isFree = asked.operations.every(({ key }) => !this.#wanted.has(key));
    const since = this.#commits.now();
    const entry = { asked, keys, since, beganAt: since, ending, end, isUnderWay: false, goesAlone: false };
    this.#entries.set(asked.txn, entry);
    for (const key of keys) this.#wanted.set(key, (this.#wanted.get(key) ?? 0) + 1);
    if (isFree) this.#begin([entry]);
    else {
      this.#waiting.push(entry);
      this.#commits.onWait(asked);
    }
    return ending;
  }

  #begin(entries: readonly Entry<Of>[]): void {
    const now = this.#commits.now();
    for (const entry of entries) {
      entry.isUnderWay = true;
      entry.beganAt = now;
      for (const key of entry.keys) this.#busy.set(key, entry);
    }
    const asked = entries.map((entry) => entry.asked);
    const [first] = asked;
    if (first === undefined || asked.length > 1) {
      void this.#commits.together(asked).then((endings) => this.#free(entries, endings));
      return;
    }
    const ending = this.#commits.alone(first);
    const free = () => this.#free(entries, [ending]);
    ending.then(free, free);
  }

  #free(entries: readonly Entry<Of>[], endings: readonly Ending[]): void {
    this.#service.note(this.#commits.now() - (entries[0]?.beganAt ?? 0));
    const again: Entry<Of>[] = [];
    for (const [place, entry] of entries.entries()) {
      const ending = endings[place];
      for (const key of entry.keys) this.#busy.delete(key);
      if (ending) this.#leave(entry, ending);
      else again.push(entry);
    }
    // A batch that fails as a whole would fail again, unless it has only run out of the time of one part. That part is refused next.
    const isUnfit = again.length === entries.length && entries.every(({ asked }) => asked.deadline.patienceMs() > 0);
    for (const entry of again) {
      entry.isUnderWay = false;
      entry.goesAlone = isUnfit;
    }
    this.#waiting.unshift(...again);
    if (this.#isDue || this.#waiting.length === 0) return;
    this.#isDue = true;
    // Those that are told may come again at once, and go with the others.
    setImmediate(() => this.#next());
  }

  #leave({ asked, keys, end }: Entry<Of>, ending: Promise<Result>): void {
    end(ending);
    this.#entries.delete(asked.txn);
    for (const key of keys) {
      const others = (this.#wanted.get(key) ?? 1) - 1;
      if (others > 0) this.#wanted.set(key, others);
      else this.#wanted.delete(key);
    }
  }

  /** Begins all that need not wait for others, in the order in which they came. */
  #next(): void {
    this.#isDue = false;
    this.#refuseLate();
    const groups = new Map<Key, Group<Of>>();
    const passed = new Set<Key>();
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const entry of waiting) {
      const group = this.#groupFor(entry, groups, passed);
      group?.entries.push(entry);
      if (!group) this.#waiting.push(entry);
      for (const key of entry.keys) {
        if (group) groups.set(key, group);
        else passed.add(key);
      }
    }
    for (const { entries } of new Set(groups.values())) this.#begin(entries);
  }

  /** The group that has keys of this one, or a new one. Undefined if it has to wait. */
  #groupFor(entry: Entry<Of>, groups: ReadonlyMap<Key, Group<Of>>, passed: ReadonlySet<Key>): Group<Of> | undefined {
    const keys = [...entry.keys];
    if (keys.some((key) => this.#busy.has(key) || passed.has(key))) return undefined;
    const [group, other] = new Set(keys.flatMap((key) => groups.get(key) ?? []));
    const [first] = group?.entries ?? [];
    if (!group || !first) return { entries: [] };
    const isFit = !other && group.entries.length < MOST && this.#mayJoin(first) && this.#mayJoin(entry);
    return isFit ? group : undefined;
  }

  #mayJoin({ asked, goesAlone }: Entry<Of>): boolean {
    return !goesAlone && this.#commits.mayJoin(asked);
  }
}
