/**
 * One attempt of a transaction function. Each read asks one replica for the new keys and has it check all earlier reads
 * again: so all reads were true together at the moment of the last one. No snapshot is kept and no lock held while the
 * function runs.
 */

import { isHiddenKey, isWithin } from "../../actors/data/key-order.js";
import { JobDraft } from "../addons/jobs/job-draft.js";
import type { AnyCollection, CollectionName, Schema } from "../api/collections.js";
import { AyesError, asAyesError, because, reasonOf, sentences, type Why } from "../api/errors.js";
import type { FileTraffic, TransactionFiles } from "../api/files.js";
import type { TransactionFolder } from "../api/folders.js";
import type { SendOptions } from "../api/jobs.js";
import { LIMITS } from "../api/limits.js";
import type { Check, Expiry, InitialExpiry, Key, Operation, Storable, Value } from "../api/operations.js";
import type { JoinOptions } from "../api/participants.js";
import type {
  ClearQuery,
  Entry,
  KeyPage,
  ReadResult,
  ScanPage,
  ScanQuery,
  Snapshot,
  SnapshotQuery,
  SnapshotScan,
} from "../api/reads.js";
import type { Transaction } from "../api/transactions.js";
import { facadeOf, handled } from "../async/handled-promises.js";
import { currentCall } from "../async/nesting.js";
import { isRecordKey, markedCollection } from "../encoding/hidden-keys.js";
import { shownKey, shownSubject } from "../encoding/user-keys.js";
import { copyOf } from "../encoding/values.js";
import { flawOf, isAbout } from "../engines/retries.js";
import type { Branches } from "../participants/branches.js";
import { refusing } from "../participants/sql-branch/statement-gate.js";
import { copying, copyOfArgument } from "../support/copied-arguments.js";
import { compact } from "../support/defined-properties.js";
import { describe } from "../support/json-shape.js";
import { isInstance } from "../support/thrown-values.js";
import { withCheckedCalls } from "../validation/call-forms.js";
import { checkKey } from "../validation/keys.js";
import { requireOptions, requireRecord } from "../validation/options.js";
import { checkScan, checkSnapshot, scanOf } from "../validation/reads.js";
import { checkRange, checkTtl } from "../validation/transactions.js";
import { AfterCommit } from "./after-commit.js";
import { clearIn } from "./clear.js";
import { DraftCollection } from "./collections.js";
import { Enlisted } from "./enlisted.js";
import type { Stagings } from "./files/stagings.js";
import { AttemptFiles, type Rows } from "./files/transaction-files.js";
import type { NestedCollections } from "./nested-collections.js";
import { outerReadAdvice } from "./outer-calls.js";
import { isOver, PendingCalls, returnedBefore } from "./pending-calls.js";
import { checkOfKey, checkOfPage, NOTHING, Reads, readsTooMuch, takeBatch, together, type Wanted } from "./read-set.js";
import { entriesInGrowingPages, keyPageOf, pageOf } from "./scans.js";
import { type BudgetShare, ENTRY_BYTES, NO_ROOM, writesHiddenKey } from "./write-budget.js";
import { Draft, PUT_UPDATED } from "./write-set.js";

/** Reads at one replica: at any, unless it is named. */
export type Look = (query: SnapshotQuery, replica: string | undefined) => Promise<Snapshot>;

type Wish = Wanted & { resolve(): void; reject(error: unknown): void };

export class Attempt implements Transaction {
  readonly #stagings: Stagings;
  #files: TransactionFiles | undefined;
  readonly #enlisted: Enlisted;
  readonly #look: Look;
  readonly #draft = new Draft((undo) => this.#onRollback(undo));
  readonly #checks: Check[] = [];
  readonly jobDraft: JobDraft = new JobDraft((undo) => this.#onRollback(undo));
  /** The prompt has none, because nothing would release it. */
  readonly #budget: BudgetShare | undefined;
  readonly #reads = new Reads();
  /** Reads of the attempt before, which are asked for in one go, so that a function can succeed on keys that change all the time. */
  #expected: Wanted;
  #missed: Wanted = NOTHING;
  #replica: string | undefined;
  #wishes: Wish[] = [];
  #asking = false;
  #flaw: Why | undefined;
  /** Resolves when the latest read through the store has left the function's connection. */
  #lentRead: Promise<void> | undefined;
  #refusal: Why | undefined;
  readonly #afterCommit = new AfterCommit();
  readonly #calls = new PendingCalls((isPending) => this.#enlisted.branches?.refuseRollback(isPending));
  #isOver = false;
  /** The prompt has none, because it has no collections. */
  nested: NestedCollections | undefined;

  constructor(
    look: Look,
    stagings: Stagings,
    enlisted = new Enlisted(),
    replica?: string,
    expected: Wanted = NOTHING,
    budget?: BudgetShare,
  ) {
    this.#stagings = stagings;
    this.#budget = budget;
    this.#enlisted = enlisted;
    this.#look = look;
    this.#replica = replica;
    this.#expected = expected;
    withCheckedCalls("t", this);
  }

  get files(): TransactionFiles {
    const view = () => facadeOf(new AttemptFiles(this.#rows(), this.#stagings), {}, handled, copying({ write: [1] }));
    this.#files ??= withCheckedCalls("t.files", view());
    return this.#files;
  }

  get<T = Value>(key: Key): Promise<ReadResult<T>> {
    return handled(this.#get(key)) as Promise<ReadResult<T>>;
  }

  async #get(key: Key): Promise<ReadResult | undefined> {
    this.#requireOpen();
    return (await this.#read([checkKey(key)]))[0];
  }

  read<T = Value>(keys: readonly Key[]): Promise<ReadResult<T>[]> {
    this.#requireOpen();
    if (!Object(keys)[Symbol.iterator]) throw new AyesError("invalid", `keys must be an array, not ${describe(keys)}`);
    return handled(this.#read([...keys].map((key) => checkKey(key)))) as Promise<ReadResult<T>[]>;
  }

  async #read(wanted: readonly string[]): Promise<ReadResult[]> {
    this.#requireOpen();
    const unseen = wanted.filter((key) => !this.#draft.settles(key) && !this.#reads.key(key));
    if (unseen.length > 0) await this.#wish({ keys: unseen, scans: [] });
    return wanted.map((key) => this.#result(key));
  }

  scan<T = Value>(given: ScanQuery = {}): Promise<ScanPage<T>> {
    return handled(pageOf(given, (part) => this.#page(part))) as Promise<ScanPage<T>>;
  }

  keys(query: ScanQuery = {}): Promise<KeyPage> {
    return handled(pageOf(query, (part) => this.#page({ ...part, values: false })).then(keyPageOf));
  }

  async #page(given: SnapshotScan): Promise<ScanPage> {
    this.#requireOpen();
    const asked = checkScan(given);
    const query = scanOf(asked);
    if (!this.#reads.page(query)) await this.#wish({ keys: [], scans: [query] });
    return this.#draft.overlay(copyOf(this.#reads.page(query) as ScanPage), asked);
  }

  scanAll<T = Value>(query?: ScanQuery): AsyncIterable<Entry<T>> {
    return facadeOf(entriesInGrowingPages(copyOfArgument(query), (page) => this.scan(page))) as AsyncIterable<Entry<T>>;
  }

  collection<T, Input = T>(about: CollectionName | AnyCollection<T, Input>, schema?: Schema<Input, T>) {
    this.#requireOpen();
    return DraftCollection.of(this, this.#calls, this.nested, about, schema);
  }

  folder(name: string): TransactionFolder {
    this.#requireOpen();
    const folder = this.#enlisted.folders.of(name, (undo) => this.#onRollback(undo));
    const calls = this.#calls;
    const view = facadeOf<TransactionFolder>({
      read: (path) => calls.track(folder.read(path)),
      stat: (path) => calls.track(folder.stat(path)),
      exists: (path) => calls.track(folder.exists(path)),
      list: (prefix) => calls.track(folder.list(prefix)),
      write: (path, source) =>
        calls.write(
          "t.folder().write",
          folder.write(path, this.#stagings.sources.take(source, { folder: name, path })),
        ),
      delete: (path) => calls.write("t.folder().delete", folder.delete(path)),
    });
    return withCheckedCalls("t.folder()", view);
  }

  join(name: string, options?: JoinOptions): Promise<never> {
    const joining = refusing(() => {
      this.#requireOpen();
      return this.#enlisted.join(name, copyOfArgument(options), () => this.#calls.isBusy) as Promise<never>;
    });
    return this.#calls.track(joining);
  }

  put<T>(key: Key, value: Storable<T>, options: Expiry = {}): void {
    requireRecord("t.put", options);
    this.write({ ...options, op: "put", key, value: value as Value });
  }

  del(key: Key): void;
  del(key: Key, options: { existed: true }): Promise<boolean>;
  del(key: Key, options?: { existed?: true }): Promise<boolean> | undefined {
    requireOptions("t.del", options, { existed: "checked" });
    if (options?.existed) return this.#calls.write("t.del", this.#delSeen(key));
    this.write({ op: "del", key });
    return undefined;
  }

  async #delSeen(key: Key): Promise<boolean> {
    const checked = checkKey(key);
    const written = this.#draft.leavesValue(checked);
    // The delete takes its place at once, so that it cannot undo a later write that has not awaited it.
    const reading = written === undefined ? handled(this.get(key)) : undefined;
    this.del(key);
    await reading;
    return written ?? this.#reads.key(checked)?.value !== undefined;
  }

  clear(query: ClearQuery, options?: unknown): Promise<number> {
    return this.#calls.write("t.clear", clearIn(this, copyOfArgument(query), options));
  }

  add(key: Key, delta: number, options?: InitialExpiry): void {
    requireOptions("t.add", options, { ttlMs: "checked" });
    this.write({ op: "add", key, delta, ...compact({ ttlMs: options?.ttlMs }) });
  }

  [PUT_UPDATED](key: Key, value: Value, ttlMs: number | undefined): void {
    const [checked, initial] = [checkKey(key), checkTtl(ttlMs)];
    const kept = this.#draft.lifetime(checked, this.#reads.lifetime(checked)) ?? initial;
    this.write({ op: "put", key, value, ...compact({ ttlMs: kept.ttlMs, expiresAt: kept.expiresAt }) });
  }

  write(operation: Operation): void {
    this.#requireOpen();
    if (!writesHiddenKey(operation)) this.#requireRoom();
    this.#draft.write(operation);
    this.#budget?.hold(this.#heldBytes);
  }

  get #heldBytes(): number {
    return this.#draft.bytes + this.#draft.size * ENTRY_BYTES + this.jobDraft.heapBytes;
  }

  /** The function is retried, because other writes will have finished by then. */
  #requireRoom(): void {
    if (!this.#budget || this.#budget.hasRoom) return;
    this.#flaw ??= NO_ROOM;
    throw new AyesError(NO_ROOM.code, NO_ROOM.detail, compact({ next: NO_ROOM.next }));
  }

  send(queue: unknown, data: unknown, options?: SendOptions): string {
    this.#requireOpen();
    this.#requireRoom();
    const id = this.jobDraft.send(queue, data, options);
    this.#budget?.hold(this.#heldBytes);
    return id;
  }

  cancel(queue: unknown, id: string): void {
    this.#requireOpen();
    this.jobDraft.cancel(queue, id);
  }

  notify(queue: unknown, id: string, name: string, value?: unknown): void {
    this.#requireOpen();
    this.jobDraft.notify(queue, id, name, value);
  }

  check(check: Check): void {
    this.#requireOpen();
    this.#draft.reserve(check);
    this.#checks.push(copyOf(check));
  }

  /** `about` is internal. It holds the result of `because`. */
  abort(reason: string, about?: object): never {
    this.#requireOpen();
    if (typeof reason !== "string")
      throw new AyesError("invalid", `the reason for t.abort() must be a string, not ${describe(reason)}`);
    this.#refusal ??= { code: "declined", detail: reason, ...because(reasonOf(about)) };
    throw new AyesError("declined", reason);
  }

  afterCommit(work: () => unknown): void {
    this.#requireOpen();
    this.#onRollback(this.#afterCommit.add(work));
  }

  #onRollback(undo: () => void): void {
    this.#enlisted.branches?.onRollback(undo);
  }

  /** Makes a read through the store part of this attempt. It sees only committed data, so it must not cover the attempt's own writes. */
  async readOuter(query: SnapshotQuery, read: (branches?: Branches) => Promise<Snapshot>): Promise<Snapshot> {
    const { keys, ranges } = checkSnapshot(query);
    if (ranges.length === 0 && keys.every(isHiddenKey))
      return keys.some(markedCollection) ? this.#readOnConnection(read) : read();
    const call = currentCall() ?? "scanAll";
    const written = ranges.length > 0 ? this.#draft.keys() : [];
    refuseWritten(
      call,
      keys.find((key) => this.#draft.writes(key)),
    );
    const snapshot = await this.#readOnConnection(read);
    if (this.#isOver) return snapshot;
    for (const [index, key] of keys.entries())
      this.#reads.takeOuter(
        { keys: [key], scans: [] },
        copyOf(checkOfKey(snapshot.entries[index] as ReadResult)),
        call,
      );
    for (const [index, asked] of ranges.entries()) {
      if (isHiddenKey(asked.range.start ?? "")) continue;
      const page = snapshot.pages[index] as ScanPage;
      const covered = checkRange(page.range);
      refuseWritten(
        call,
        written.find((key) => isWithin(key, covered)),
      );
      this.#reads.takeOuter({ keys: [], scans: [scanOf(asked)] }, copyOf(checkOfPage(page)), call);
    }
    return snapshot;
  }

  /** The pool serves the read only if the function's connection cannot, as behind an open cursor, after a failed statement, or after the end. */
  async #readOnConnection(read: (branches?: Branches) => Promise<Snapshot>): Promise<Snapshot> {
    const { branches } = this.#enlisted;
    if (!branches?.canLend) return read();
    // The driver `pg` warns if a statement is queued behind others, and the application has sent none of these.
    const reading = this.#lentRead?.then(() => (branches.canLend ? read(branches) : read())) ?? read(branches);
    const ended = Promise.allSettled([reading]).then(() => {
      if (this.#lentRead === ended) this.#lentRead = undefined;
    });
    this.#lentRead = ended;
    try {
      return await this.#calls.track(reading);
    } catch (error) {
      const flaw = this.#isOver ? undefined : flawOf(error);
      if (!flaw) return read();
      this.#flaw ??= flaw;
      throw error;
    }
  }

  /** The downloads of a read through the store, if they can use the function's connection. */
  get outerTraffic(): Promise<FileTraffic> | undefined {
    return this.#enlisted.branches?.canLend ? this.#stagings.traffic() : undefined;
  }

  /** Adds to the reason of a failure which read through the store has caused it, if one has. */
  blame(why: Why): Why {
    const outer = [...this.#reads.outer.values()];
    const usesKeysOtherwise = !this.onlyReads || this.#reads.size > outer.length;
    const isOfAll = reasonOf(why) === "too-many-reads" || (reasonOf(why) === "two-deciders" && !usesKeysOtherwise);
    const cause = outer.findLast(({ check }) => isOfAll || ((why.key ?? why.file ?? why.range) && isAbout(check, why)));
    return cause ? { ...why, next: sentences(outerReadAdvice(cause.call), why.next) } : why;
  }

  /** Like `blame`, for the refusals that are thrown. */
  blameThrown(error: unknown): unknown {
    if (!isInstance(error, AyesError) || error.kind !== "request" || !reasonOf(error.why)) return error;
    const why = this.blame(error.why);
    return why === error.why ? error : new AyesError(why.code, why.detail, why);
  }

  get hasOuterReads(): boolean {
    return this.#reads.outer.size > 0;
  }

  /** For calls that take `t` as an option. Throws if the attempt is over. */
  get openBranches(): Enlisted["branches"] {
    this.#requireOpen();
    return this.#enlisted.branches;
  }

  #rows(): Rows {
    return {
      row: async (key) => (await this.#read([key]))[0] as ReadResult,
      page: (query) => this.scan(query),
      write: (operation) => this.write(operation),
      written: (path) => this.#draft.file(path),
      forget: (path) => this.#draft.forgetFile(path),
      calls: this.#calls,
      spoil: (path) => {
        this.#flaw ??= { code: "check-failed", file: path, detail: "the file has changed since it was read" };
      },
    };
  }

  /**
   * Why it cannot commit any more, whatever the function returns. A refusal by the function may rest on what has
   * changed since.
   */
  get flaw(): Why | undefined {
    return this.#flaw ?? this.#enlisted.failure ?? this.#refusal;
  }

  /** Runs the work for after the commit, if there is any. Resolves when all of it has ended. */
  finish(): Promise<void> | undefined {
    return this.#afterCommit.run();
  }

  /** Is called when the function has returned. Waits for what it has not awaited, or throws. */
  settle(writesJobs = !this.jobDraft.isEmpty): Promise<void> | undefined {
    this.jobDraft.requireChecked();
    this.#enlisted.branches?.requireUnambiguous();
    // Writing jobs takes time, and these calls have until then to finish.
    if (!writesJobs) {
      this.#calls.requireWritten();
      this.#enlisted.branches?.requireBegun();
    }
    return this.#calls.settle(this.#enlisted.branches);
  }

  /** Throws if code that was not awaited has begun a write or sent a job since `settle`. */
  requireWritten(): void {
    this.#calls.requireWritten();
    if (this.jobDraft.hasUnwritten) throw returnedBefore("t.send");
  }

  /** Refuses all further calls. */
  end(): void {
    this.#isOver = true;
    this.#enlisted.close();
    for (const wish of this.#wishes.splice(0)) wish.reject(isOver());
  }

  /** Its reads, checks and writes, to be committed. */
  get content(): { read: Check[]; required: Check[]; written: Operation[] } {
    return { read: this.#reads.checks(), required: [...this.#checks], written: this.#draft.operations() };
  }

  /** The number of its reads, checks and writes. */
  get size(): { reads: number; checks: number; writes: number } {
    return { reads: this.#reads.size, checks: this.#checks.length, writes: this.#draft.size };
  }

  /** What the function has read of this key. */
  seen(key: Key): ReadResult | undefined {
    return this.#reads.key(checkKey(key));
  }

  /** Whether the cluster has nothing to commit: it only read, and all its reads were true together. */
  get onlyReads(): boolean {
    return this.#draft.size === 0 && this.#checks.length === 0 && this.jobDraft.rows.length === 0;
  }

  /** All reads, also those that failed. */
  get reads(): Wanted {
    return together([this.#reads.all(), this.#missed]);
  }

  /** Its own writes have no version yet. */
  #result(key: string): ReadResult {
    const seen = this.#reads.key(key);
    if (seen && !this.#draft.has(key)) return copyOf(seen);
    return { ...(seen ?? OWN), key: shownKey(key), value: this.#draft.see(key, seen?.value), version: undefined };
  }

  /** Fetches the reads of the attempt before. Ahead of `join`, they run outside of the transaction, and take no predicate locks. */
  async readAhead(): Promise<void> {
    const expected = this.#expected;
    if (expected.keys.length + expected.scans.length > 0) await this.#wish(NOTHING);
  }

  /**
   * Asks for reads of the same moment together, and otherwise one after the other: each has to include the earlier
   * ones.
   */
  #wish(wanted: Wanted): Promise<void> {
    if (this.#reads.size + wanted.keys.length + wanted.scans.length > LIMITS.checks) throw readsTooMuch();
    const reading = new Promise<void>((resolve, reject) => {
      this.#wishes.push({ ...wanted, resolve, reject });
      if (this.#asking) return;
      this.#asking = true;
      queueMicrotask(() => void this.#ask());
    });
    return this.#calls.track(reading);
  }

  async #ask(): Promise<void> {
    while (this.#wishes.length > 0) await this.#fulfil(takeBatch(this.#wishes));
    this.#asking = false;
  }

  async #fulfil(batch: readonly Wish[]): Promise<void> {
    try {
      const { wanted, snapshot } = await this.#lookAhead(batch);
      if (this.#isOver) throw isOver();
      if (wanted.scans.length > 0 || !wanted.keys.every(isRecordKey)) this.#replica = snapshot.replica;
      this.#reads.take(wanted, snapshot);
      for (const wish of batch) {
        for (const key of wish.keys) this.#reads.key(key);
        for (const query of wish.scans) this.#reads.page(query);
        wish.resolve();
      }
    } catch (error) {
      this.#missed = together(batch);
      this.#flaw ??= flawOf(error);
      for (const wish of batch) wish.reject(error);
    }
  }

  /** Reads what is asked for, and with it what the attempt before has read, unless that is too much at once. */
  async #lookAhead(batch: readonly Wish[]): Promise<{ wanted: Wanted; snapshot: Snapshot }> {
    const expected = this.#expected;
    this.#expected = NOTHING;
    this.#reads.forgetAhead();
    const look = async (wanted: Wanted) => {
      // The function never sees its idempotency record, so only the commit checks it. A read without checks can share a request.
      const held = this.#reads.checks().filter((check) => !("key" in check && isRecordKey(check.key)));
      const query = { ...wanted, keys: wanted.keys.map(shownKey), held, expiries: true };
      return { wanted, snapshot: await this.#look(query, this.#replica) };
    };
    if (expected.keys.length + expected.scans.length === 0) return look(together(batch));
    return look(together([...batch, expected])).catch((error: unknown) => {
      if (asAyesError(error).code !== "too-large") throw error;
      return look(together(batch));
    });
  }

  #requireOpen(): void {
    if (this.#isOver) throw isOver();
    this.#calls.uses += 1;
  }
}

function refuseWritten(call: string, key: string | undefined): void {
  if (key === undefined) return;
  const detail = `${call}() would miss what this transaction function has written`;
  const next =
    "read through the function's argument `t`. To read the committed data, wrap the call in app.outside(() => ...)";
  throw new AyesError("invalid", detail, { ...shownSubject(key), next });
}

const OWN = { replica: "", read: "linearizable", waited: false } as const;
