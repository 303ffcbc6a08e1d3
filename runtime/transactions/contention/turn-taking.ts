/**
 * Has functions and plain writes wait for their turn at keys and ranges that they have lost. Each has one turn at a time, and holds
 * nothing while it waits, or not for long: so none can wait for each other.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { fileKey } from "../../../actors/data/file.js";
import { FIRST_KEY, isHiddenKey, isWithin } from "../../../actors/data/key-order.js";
import type { ClientOperation, KeyRange } from "../../../actors/transaction.js";
import type { JobCapabilities } from "../../addons/jobs/capabilities.js";
import type { Place, Turns } from "../../api/cluster/turns.js";
import { asAyesError, type Why } from "../../api/errors.js";
import type { Check, Key, Operation, Range, Value } from "../../api/operations.js";
import type { ReadResult, Snapshot, SnapshotQuery } from "../../api/reads.js";
import { Admission } from "../../async/admission.js";
import { Deadline, TIMED_OUT, within } from "../../async/deadline.js";
import { TURN_MS, TurnService } from "../../cluster/key-queues/turn-service.js";
import { coreKey, coreRange, shownRange, shownSubject } from "../../encoding/user-keys.js";
import { decodeValue, encodeValue } from "../../encoding/values.js";
import type { Capabilities, Engine, TurnLock } from "../../engines/engine.js";
import { HotKeys } from "../../engines/hot-keys.js";
import { isFileOperation } from "../../validation/file-operations.js";
import { checkKey } from "../../validation/keys.js";
import type { Wanted } from "../read-set.js";
import { CommitTurn } from "./commit-turn.js";

/** Turns in the program that has the cluster open pass on what a function has written, which need not be read then. */
type OwnTurns = Pick<TurnService, "left" | "distrust" | "end">;

type Written = Operation | ClientOperation;

/** How a wait for a turn has failed. A server gives no turns to a token that is limited to some keys. */
type Failure = "no-turns" | "too-many" | undefined;

/** The turns among the functions of this process, for each engine that gives none. */
const localTurns = new WeakMap<Engine, Turns>();

/**
 * The requests for a turn that a process sends at a time. A connection takes 4,096 calls, and the function that has the turn needs
 * some of them to commit and to end its turn.
 */
const TURN_REQUESTS = 3072;
const turnRequests = new WeakMap<Turns, Admission>();

export class TurnTaking {
  /** Only for an engine whose keys and jobs commit in the database transaction of the function. */
  readonly commit: CommitTurn | undefined;
  readonly #turns: (Turns & Partial<OwnTurns>) | undefined;
  /** Whether other processes write the keys without these turns. */
  readonly #areLocal: boolean;
  readonly #lockTurn: Capabilities["lockTurn"];
  /** The lock that extends the turn to other processes, and whether one of them was in its way. */
  #lock: (TurnLock & { metRival?: boolean }) | undefined;
  readonly #hot: HotKeys;
  readonly #since = performance.now();
  #held: { keys: string[]; shares: readonly string[]; ticket: string; since: number } | undefined;
  /** What the function has last tried to commit. */
  #operations: readonly Written[] | undefined;
  /** The ranges that the function has scanned in its last failed attempt. */
  #ranges: ReadonlyMap<string, KeyRange> | undefined;
  /** The reason that `enter` has last given. The function has not lost that key, so the reason does not keep the key hot. */
  #refusal: Why | undefined;
  /** What the function has written to the first key at which it has its turn. */
  #leaves: ReadResult | undefined;
  /** The key of which it has taken over what another function has left. */
  #found: string | undefined;
  #failure: Failure;
  #hasLeft = false;

  constructor(turns: Turns | undefined, areLocal = false, lockTurn?: Capabilities["lockTurn"], commit?: CommitTurn) {
    this.commit = commit;
    this.#lockTurn = lockTurn;
    this.#turns = turns;
    this.#areLocal = areLocal;
    this.#hot = turns ? HotKeys.of(turns) : new HotKeys();
  }

  /** Without turns, each commit of a key would make all functions that have read it run again, and an overload would stop them all. */
  static forFunction(engine: Engine): TurnTaking {
    if (engine.capabilities.turns) return new TurnTaking(engine.capabilities.turns);
    if (!localTurns.has(engine)) localTurns.set(engine, withoutValues(new TurnService()));
    const { lockTurn, commitInBranch }: JobCapabilities = engine.capabilities;
    return new TurnTaking(localTurns.get(engine), true, lockTurn, commitInBranch && new CommitTurn(engine));
  }

  /** How long a turn takes at present. */
  get serviceMs(): number {
    return this.#hot.turnTime.ms;
  }

  /** Whether others have kept it from its turn. A commit without the turn would make their transactions fail as well. */
  get isCrowdedOut(): boolean {
    return this.#failure === "too-many";
  }

  /** Whether `enter` would refuse the function again. Its run would only take time from the function that has the turn. */
  get staysRefused(): boolean {
    return (
      this.isCrowdedOut && this.#refusal !== undefined && this.#lostBy(this.#refusal).some((key) => this.#hot.has(key))
    );
  }

  /** Waits for a turn at a key before the first run, if others have lost it lately. */
  async expect(key: Key, patienceMs: number): Promise<void> {
    const known = checkKey(key);
    if (this.#hot.has(known)) await this.#waitFor([known], 0, patienceMs, true);
  }

  /**
   * Takes the turn at hot keys for a commit that only writes them. Resolves with the reason if its function has to run again: a key
   * or range that it has read will have changed when the turn comes. Without hot keys there is nothing to wait for.
   */
  enter(
    operations: readonly Written[],
    checks: readonly Check[],
    patienceMs: number,
    attempt?: { readonly reads: Wanted },
  ): Why | undefined | Promise<undefined> {
    this.#operations = operations;
    if (this.#held || this.#failure === "no-turns" || this.#hot.isEmpty) return undefined;
    const isHot = (one: Written | Check) => this.#hot.has(subjectOf(one) ?? "");
    // No reason names a hidden key, so a retry could not wait for its turn there. It would be refused until the key has cooled.
    const read = checks.find((check) => isHot(check) && !isHiddenKey(subjectOf(check) ?? ""));
    this.#refusal = read && { code: "conflict", ...shownSubject(subjectOf(read)) };
    if (attempt && checks.some((check) => "range" in check))
      for (const [name, range] of rangesByName(attempt.reads.scans))
        if (this.#hot.has(name)) this.#refusal ??= { code: "conflict", range: shownRange(range) };
    if (this.#refusal) return this.#refusal;
    const writes = operations.filter(isHot);
    if (writes.length === 0 || this.#failure) return undefined;
    const written = writes.flatMap((operation) => subjectOf(operation) ?? []);
    const use = { reads: false, adds: writes.every(({ op }) => op === "add") };
    // Wait briefly: its function may have locked rows of databases for which the one with the turn waits.
    return this.#take(written, Math.min(patienceMs, TURN_MS), use).then(() => undefined);
  }

  /** Waits before a commit is sent again that has lost a key which it only writes. If its turn does not come, it still has time to try without. */
  async awaitTurn(why: Why, tries: number, backoffMs: number, patienceMs: number): Promise<void> {
    const keys = keysIn(why);
    if (!this.#hasTurn()) await this.#waitFor(keys, backoffMs, patienceMs / 2, false);
    else await sleep(this.#hasTurn(keys) ? tries : backoffMs);
  }

  /**
   * Waits until the function may run again: for its turn, or for this time if there is none to wait for. `keys` and `scans`
   * are what it has read: its commit checks them.
   */
  async wait(
    why: Why,
    keys: readonly string[],
    pause: number,
    patienceMs: number,
    scans: Wanted["scans"] = [],
  ): Promise<void> {
    this.commit?.note(why);
    this.#ranges = rangesByName(scans);
    const [read, lost] = [[...keys, ...this.#ranges.keys()], this.#lostBy(why)];
    if (lost.length === 0) return void (await sleep(pause));
    if (this.#areLocal && !this.#lock) await sleep(pause);
    if (why !== this.#refusal) for (const key of lost) this.#hot.add(key);
    // Without a turn, its next commit waits in line for what it only writes: the function need not hold that while it runs.
    const wanted = (this.#held ? [...new Set([...read, ...lost])] : read).filter((one) => this.#hot.has(one));
    const shares = this.#held?.shares ?? [];
    const writesShared = this.#onlyRead(shares).length < shares.length;
    // It keeps the turn that it has: one came in between that takes none.
    if (!this.#hasTurn(wanted) || writesShared) await this.#waitFor(wanted, pause, patienceMs, read.length > 0);
  }

  /** Adds hot keys and ranges to its turn before the function reads them: else it would learn of them one by one, and run again for each. */
  widen({ keys = [], scans = [] }: SnapshotQuery): void {
    const held = this.#held;
    if (!held || !this.#hasTurn()) return;
    for (const key of [...keys.map(coreKey), ...rangesByName(scans).keys()]) {
      if (!this.#hot.has(key) || held.keys.includes(key)) continue;
      held.keys.push(key);
      void this.#turns?.reserve(held.ticket, key).catch(() => undefined);
    }
  }

  /**
   * Gives the turn to the next one. Its keys cool only if it met no rival in line. After the last of a burst they stay hot: the next
   * burst would lose them at once, and a key that is lost twice takes the slower way through a coordinator.
   */
  end(): void {
    const { keys, ticket = "", since } = this.#held ?? {};
    if (since !== undefined) this.#hot.turnTime.note(Math.min(performance.now() - since, TURN_MS));
    this.#held = undefined;
    const lock = this.#lock;
    this.#lock = undefined;
    lock?.release();
    const note = (metRival: boolean) => {
      for (const key of keys ?? []) this.#hot[metRival || lock?.metRival ? "add" : "remove"](key);
    };
    if (keys) this.#turns?.end(ticket, this.#leaves).then(note, () => undefined);
  }

  /** Ends it for good: also a turn that comes when nobody waits for it any more. */
  leave(): void {
    this.#hasLeft = true;
    this.end();
  }

  /**
   * What the last function in line has left, if a query asks for that key alone. So the next one need not wait for a replica.
   * Others may have written the key since: `distrust` it then.
   */
  found({ keys = [], scans = [], held = [] }: SnapshotQuery): Snapshot | undefined {
    const [key] = keys;
    if (key === undefined || keys.length + scans.length + held.length > 1) return undefined;
    const left = this.#turns?.left?.(coreKey(key));
    if (!left) return undefined;
    this.#found = coreKey(key);
    // Each function has a value of its own, which it may change.
    const value = left.value === undefined ? undefined : decodeValue(encodeValue(left.value));
    const { replica, read, waited, position } = left;
    const entries = [{ ...left, value }];
    return { replica, read, waited, ...(position !== undefined && { position }), entries, pages: [] };
  }

  /** Forgets what it has found, which was wrong or cannot be used. */
  distrust(): void {
    this.#turns?.distrust?.(this.#found ?? "");
    this.#found = undefined;
  }

  /** Notes what a function has committed, for the next one. A key that expires has to be read from a replica. */
  wrote(
    operations: readonly Operation[],
    read: (key: Key) => ReadResult | undefined,
    { txn: version, position }: { txn: string; position?: string },
  ): void {
    const own = operations.find((operation) => subjectOf(operation) === this.#held?.keys[0]);
    const before = own && "key" in own ? read(own.key) : undefined;
    if (own?.op !== "put" || (own.ttlMs ?? own.expiresAt) !== undefined || !before) return;
    this.#leaves = {
      ...before,
      value: own.value as Value,
      version,
      waited: false,
      ...(position !== undefined && { position }),
    };
  }

  /** Whether it has its turn, at these keys, and that is not over: others get theirs when it has taken too long. */
  #hasTurn(keys: readonly string[] = []): boolean {
    const held = this.#held;
    if (!held || performance.now() - held.since >= TURN_MS) return false;
    return keys.every((key) => held.keys.includes(key));
  }

  /** The key that a reason names, and the scanned ranges that contain the key or the page that it names. */
  #lostBy(why: Why): string[] {
    const keys = keysIn(why);
    const place = why.range ? (coreRange(why.range).start ?? FIRST_KEY) : keys[0];
    const ranges = [...(this.#ranges ?? [])].filter(([, range]) => place !== undefined && isWithin(place, range));
    return [...keys, ...ranges.map(([name]) => name)];
  }

  /** Returns the keys and ranges that the function does not write. Until it has tried to commit, it may write all of them. */
  #onlyRead(keys: readonly string[]): string[] {
    if (!this.#operations) return [];
    const written = new Set(this.#operations.map(subjectOf));
    for (const [name, range] of this.#ranges ?? [])
      if (this.#operations.some((operation) => isWithin(subjectOf(operation) ?? "", range))) written.add(name);
    return keys.filter((key) => !written.has(key));
  }

  /** Waits for the turn at these keys; for this time if there is none. */
  async #waitFor(keys: readonly string[], pause: number, patienceMs: number, reads: boolean): Promise<void> {
    this.end();
    this.#failure = keys.length > 0 ? await this.#take(keys, patienceMs, { reads }) : undefined;
    if (!this.#held) await sleep(pause);
  }

  async #take(keys: readonly string[], patienceMs: number, use: Pick<Place, "reads" | "adds">): Promise<Failure> {
    // Others that come meanwhile wait behind it. Forgotten, the keys would be lost by all of them at once.
    for (const key of keys) this.#hot.add(key);
    const [key = "", ...others] = keys;
    const shares = use.reads ? this.#onlyRead(keys) : [];
    const turns = this.#turns;
    if (!turns) return "no-turns";
    const deadline = new Deadline(patienceMs);
    const send = async (): Promise<string | undefined> => {
      if (this.#hasLeft) return undefined;
      return turns.take(key, deadline.deadlineMs, {
        others,
        shares,
        waitedMs: performance.now() - this.#since,
        ...use,
      });
    };
    try {
      const ticket = await requestsFor(turns).run(deadline, {
        send,
        refuse: async () => undefined,
        isServed: () => false,
      });
      if (ticket === undefined) return "too-many";
      this.#held = { keys: [...keys], shares, ticket, since: performance.now() };
    } catch (error) {
      return asAyesError(error).code === "overloaded" ? "too-many" : "no-turns";
    }
    if (this.#hasLeft) return void this.end();
    const written = keys.filter((one) => !shares.includes(one));
    // A slow rival or a small pool can cost a whole turn, after which the function must still have time to commit.
    const canAffordLock = patienceMs > 1.5 * TURN_MS;
    this.#lock = use.reads && written.length > 0 && canAffordLock ? this.#lockTurn?.(written) : undefined;
    const lock = this.#lock;
    if (!lock) return undefined;
    const metRival = await within(deadline.deadlineMs, lock.granted);
    lock.metRival = metRival !== false;
    if (metRival !== TIMED_OUT) return undefined;
    this.end();
    return "too-many";
  }
}

/** A request keeps its slot until it is answered, because it occupies a call until then. */
function requestsFor(turns: Turns): Admission {
  const unlimited = Number.POSITIVE_INFINITY;
  const requests =
    turnRequests.get(turns) ?? new Admission(TURN_REQUESTS, { slotMs: unlimited, maxRequests: unlimited });
  turnRequests.set(turns, requests);
  return requests;
}

/** Such turns do not pass on what a function has written, because another process may have overwritten it. */
function withoutValues(service: TurnService): Turns {
  return { take: service.take.bind(service), reserve: service.reserve.bind(service), end: (id) => service.end(id) };
}

/**
 * A range has its turns under a name, as if it were a key. The name has the bounds of the scan, because those of a page move with each
 * commit. Hidden ranges, such as those of jobs, have no turns.
 */
function rangesByName(scans: readonly Range[]): Map<string, KeyRange> {
  const ranges = scans.map(coreRange).filter(({ start = "" }) => !isHiddenKey(start));
  return new Map(ranges.map((range) => [`range ${JSON.stringify([range.start, range.end])}`, range]));
}

/** The key that was lost to another transaction, if it is known. */
export function keysIn({ code, key, file }: Why): string[] {
  if (code !== "conflict" && code !== "check-failed") return [];
  if (file !== undefined) return [fileKey(file)];
  return key === undefined ? [] : [coreKey(key)];
}

/** The key that an operation or a check is about, as the core has it; that of its file; undefined for a range. */
export function subjectOf(about: Written | Check): string | undefined {
  if ("key" in about) return coreKey(about.key);
  if ("op" in about && isFileOperation(about)) return fileKey(about.path);
  return "path" in about ? fileKey(about.path) : undefined;
}
