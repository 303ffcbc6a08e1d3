/** The storage of a node in one LMDB environment: data, log and incarnation change in one durable transaction. */

import { EXPIRIES } from "../../actors/data/expiry.js";
import { prefixRange } from "../../actors/data/key-order.js";
import { COPIES } from "../../actors/disk-space.js";
import { assert, Broken } from "../../actors/protocol.js";
import type { LogRecord } from "../../actors/record.js";
import type { ChangeQuery, ChangesFound, Entry, Key, KeyRange, Reach, Stored } from "../../actors/transaction.js";
import { encodeFrame, type Frame, openedRow } from "../codec.js";
import { collectGarbageAfter } from "../garbage.js";
import { checkProgress, FORMAT, MarkWriter, type Progress, readMark, UNBEGUN } from "../guard.js";
import { CAPACITY, FolderJournal } from "../journal.js";
import { recover } from "../journal-recovery.js";
import type { Batch, Storage, StorageStats } from "../storage.js";
import { ChangeTable, type Encoded, type Turnover } from "./change-table.js";
import { bytesOf, type Environment, openEnvironment, PAGE_BYTES, roomOf, transact } from "./environment.js";
import { guarded } from "./failure.js";
import { Fence, requireNoCommitSince } from "./fence.js";
import { KeyCount } from "./key-count.js";
import { type LogRows, LogTable } from "./log-table.js";
import type { LmdbOptions } from "./options.js";
import { overlaid } from "./overlay.js";
import { NOTHING, Redo, type Share } from "./redo.js";
import { Promised, preparedIn, Space } from "./space.js";
import { DataFile, type TablePages, type Tables, tablesAt } from "./table-pages.js";
import { soundMeta } from "./tree.js";
import { Following, stamped, stampOfWhole } from "./untouched.js";

/** Bytes that writes for the store's own sake leave free. */
const MARGIN_BYTES = 1024 * 1024;
/** Bytes of changes that are kept on a full disk. */
const LEAST_KEPT_BYTES = 64 * 1024;

export class LmdbStorage implements Storage {
  readonly epoch: number;
  readonly #folder: string;
  readonly #tables: Environment;
  readonly #data: DataFile;
  /** The tables at the last commit. The library only writes them, because a damaged page can make it end the process. */
  #pages: Tables | undefined;
  /** The data for reads. Its cache outlives the commits that write no data. */
  #cached: TablePages | undefined;
  readonly #mark: MarkWriter;
  readonly #redo = new Redo();
  readonly #keys: KeyCount;
  readonly #promised = new Promised();
  readonly #space: Space;
  readonly #fence: Fence;
  readonly #file: Following;
  readonly #log: LogTable;
  readonly #changes: ChangeTable;
  #progress: Progress;
  /** The commits up to which the environment has come. */
  #commits = 0;
  readonly #journal: FolderJournal;
  /** What has taken effect and is not durable. */
  #taken: { records: LogRecord[]; changes: Frame["changes"] } = { records: [], changes: [] };
  /** Whether a commit has begun and not ended. One that fails leaves this so: what it had to write is known in part. */
  #isCommitting = false;
  #lean = false;
  #run: number | undefined;

  /** `known` is the format of a store that exists. */
  constructor(options: LmdbOptions, known: number | undefined) {
    const { folder, identity, sinceEpoch = 0, retainedChanges, others = [] } = options;
    this.#folder = folder;
    this.#run = options.run;
    const stamp = known ? stampOfWhole(options, known !== FORMAT) : undefined;
    this.#tables = openEnvironment(folder, known ? "write" : "create");
    const found = this.#tables.root.get("progress");
    const mark = readMark(folder);
    checkProgress(folder, identity, found, { mark, sinceEpoch });
    this.#file = new Following(folder, known ? stamp : stamped(folder));
    this.#progress = {
      ...UNBEGUN,
      ...(found ?? { hasInlineExpiries: true }),
      ...identity,
      epoch: (found?.epoch ?? 0) + 1,
    };
    this.epoch = this.#progress.epoch;
    this.#keys = new KeyCount(() => this.#placed.data, this.#redo);
    this.#data = new DataFile(folder);
    this.#mark = new MarkWriter(folder);
    const { journal, ...begun } = this.#progress;
    if (journal) this.#progress = this.#file.write(() => recover(folder, this.#tables, { ...begun, journal }, mark));
    this.#commits = this.#progress.commits;
    this.#log = new LogTable(folder, this.#tables.log, () => this.#placed.log);
    this.#changes = new ChangeTable(
      folder,
      this.#tables.changes,
      () => this.#placed.changes,
      this.#progress,
      retainedChanges,
    );
    this.#space = new Space(folder, this.#tables, others);
    this.#fence = new Fence(folder, this.#tables, this.epoch);
    this.#journal = new FolderJournal(folder, this.epoch, this.#space);
    this.#fence.ownCommit = this.#placed.commit;
    this.#read(() => {
      for (const { number, rows } of this.#changes.unplaced(this.#progress.placed)) this.#redo.add(number, rows);
    });
    // What waits goes on waiting, and is put in its place beside later commits.
    const share = this.#redo.isOverdue ? this.#everything() : NOTHING;
    this.#transact(() => {
      requireNoCommitSince(folder, this.#tables, this.#progress);
      this.#settle(share);
      this.#advance({ journal: this.#journal.place });
    });
    this.#redo.done(share);
  }

  /** Moves the expiries of an earlier format or of a restored backup into their values, in several transactions. */
  migrate(migrationOf: (tables: Environment) => { step(): boolean }): void {
    if (this.#progress.hasInlineExpiries) return;
    if (this.scan(EXPIRIES, 1).length > 0) this.#write({ share: this.#redo.shareWithin(Number.POSITIVE_INFINITY) });
    this.#cached = undefined;
    const migration = migrationOf(this.#tables);
    while (!this.#progress.hasInlineExpiries) {
      this.#transact(() => {
        this.#fence.check();
        this.#advance({ hasInlineExpiries: migration.step() });
      });
    }
  }

  get reach(): Reach {
    return this.#progress.reach;
  }

  get(key: Key): Stored | undefined {
    if (!this.#redo.has(key)) return this.#read(() => this.#rows.get(key));
    const row = this.#redo.get(key);
    return row && openedRow(this.#folder, key, row);
  }

  changes(query: ChangeQuery): ChangesFound {
    return this.#read(() => this.#changes.select(query, this.reach));
  }

  keys(prefix: string, limit: number): Key[] {
    return this.scan(prefixRange(prefix), limit).map(({ key }) => key);
  }

  scan(range: KeyRange, limit: number, reverse = false): Entry[] {
    const open = (key: Key, row: Uint8Array) => openedRow(this.#folder, key, row);
    return this.#read(() => overlaid(this.#rows.range(range, reverse), this.#redo, { range, limit, reverse }, open));
  }

  get #rows(): TablePages {
    this.#cached ??= this.#placed.data;
    return this.#cached;
  }

  get #placed(): Tables {
    this.#pages ??= tablesAt(this.#data, soundMeta(this.#data.descriptor));
    return this.#pages;
  }

  #read<Found>(work: () => Found): Found {
    try {
      return guarded(this.#folder, "a read failed", work);
    } catch (error) {
      // The pages that another instance has overwritten are not damaged.
      this.#fence.check();
      // Without a stamp, the next start checks every page.
      this.#file.stamp = undefined;
      this.#leaveMark();
      throw error;
    }
  }

  *replay(): Iterable<LogRecord> {
    const isFirst = !this.#log.isNoted;
    for (const record of this.#log.replay()) {
      if (isFirst) this.#promised.note(record);
      yield record;
    }
    // Only the log knows how much room the prepared transactions need.
    if (isFirst && this.#fence.isCurrent()) {
      this.#file.write(() => this.#space.trim(this.#backlog));
      this.#leaveMark();
    }
    yield* this.#taken.records;
  }

  commit({ records, writes, reach }: Batch): void {
    assert(this.#log.isNoted, "a store is replayed before it is written");
    const encoded = this.#changes.encode(writes);
    this.#hold(preparedIn(records), encoded.sealed.length);
    if (this.#journaled(records, encoded, reach)) return this.#show(records, encoded);
    const { placed } = this.#progress;
    this.#write({ share: this.#share(), turnover: this.#changes.turnover(placed, encoded), reach });
    this.#remember(records, encoded);
  }

  take({ records, writes }: Omit<Batch, "reach">): void {
    assert(this.#log.isNoted, "a store is replayed before it is written");
    const encoded = this.#changes.encode(writes);
    this.#show(records, encoded);
    const { row, sealed } = encoded;
    for (const record of records) this.#taken.records.push(record);
    if (row) this.#taken.changes.push([row.number, sealed]);
    collectGarbageAfter(sealed.length);
  }

  get owes(): boolean {
    return this.#taken.records.length + this.#taken.changes.length > 0;
  }

  get isBehind(): boolean {
    // Rows that no frame can hold would otherwise share a commit with the next large write, and LMDB copies all rows of a commit.
    return this.#journal.isLong || this.#changes.takenBytes > CAPACITY;
  }

  get frame(): number {
    return this.#journal.place.number;
  }

  settle(): void {
    if (this.#journal.bytes === 0 && !this.owes) return;
    this.#write({ share: this.#share() });
  }

  /**
   * Makes a batch durable in the journal, with all that was taken before. False if the environment has to take it: its
   * log waits there already.
   */
  #journaled(records: readonly LogRecord[], encoded: Encoded, said: Reach | undefined): boolean {
    const { reach } = this.#changes.progress(this.#progress, encoded, said);
    const { row, sealed } = encoded;
    const changes: Frame["changes"] = row ? [...this.#taken.changes, [row.number, sealed]] : this.#taken.changes;
    this.#isCommitting = true;
    const log = this.#append(records);
    let bytes = this.#changes.takenBytes + sealed.length;
    for (const logRow of log.values()) bytes += logRow?.length ?? 0;
    collectGarbageAfter(bytes);
    // Such a frame cannot fit, so encoding would copy its rows in vain.
    if (bytes > CAPACITY) return false;
    const isWritten = guarded(this.#folder, "a commit failed", () =>
      this.#journal.append(encodeFrame({ reach, log, changes })),
    );
    if (!isWritten) return false;
    // Looked at after the flush: an incarnation that has opened the store before that reads what was written.
    this.#fence.check();
    this.#isCommitting = false;
    this.#taken.changes = [];
    this.#progress = { ...this.#progress, reach, commits: this.#progress.commits + 1 };
    this.#leaveMark(true);
    return true;
  }

  /** Takes the room for a batch from the disk. The disk may have filled since `room`, and then the node must not vote yes. */
  #hold(prepared: number, changed: number): void {
    const backlog = this.#backlog + COPIES * (prepared + changed);
    if (!this.#space.lacks(backlog) || this.#file.write(() => this.#space.hold(backlog))) return;
    if (prepared > LEAST_KEPT_BYTES && COPIES * prepared > this.spare())
      throw new Broken("disk-full", `${this.#folder}: the disk has filled up, so a transaction was not prepared`);
  }

  /** Works out the rows of the log, with those of all records that were taken before. */
  #append(records: readonly LogRecord[] = []): LogRows {
    const taken = this.#taken.records;
    this.#taken.records = [];
    return this.#read(() => this.#log.append(taken.length > 0 ? [...taken, ...records] : records));
  }

  /** Lets a batch take effect in memory. */
  #show(records: readonly LogRecord[], encoded: Encoded): void {
    this.#changes.take(encoded);
    this.#remember(records, encoded);
  }

  #remember(records: readonly LogRecord[], { row, rows }: Encoded): void {
    this.#keys.writing(rows);
    if (row) this.#redo.add(row.number, rows);
    for (const record of records) this.#promised.note(record);
  }

  room(isReport = false): number {
    const free = this.#space.free - this.#owed;
    this.#lean = false;
    if (free > this.#redo.bytes + this.#changes.bytes + MARGIN_BYTES) return free;
    this.#makeRoom();
    if (!isReport) this.#space.keep(PAGE_BYTES);
    const { free: found, longest } = this.#space.measure(this.#owed);
    // Changes for followers can be dropped, but for the least.
    const growth = found + this.#changes.bytes - LEAST_KEPT_BYTES;
    this.#lean = growth < 0;
    return Math.max(0, COPIES * Math.min(growth, longest));
  }

  spare(): number {
    return COPIES * this.#space.measure(this.#promised.bytes).longest;
  }

  get lean(): boolean {
    return this.#lean;
  }

  stats(): StorageStats {
    const keys = this.#read(() => this.#keys.total);
    return { keys, logRecords: this.#log.size, logBytes: roomOf(this.#tables.log), bytes: bytesOf(this.#folder) };
  }

  close(): void {
    const share = this.#everything();
    const isDue = share !== NOTHING || this.frame > 0 || this.owes;
    const isOver = isDue && !this.#isCommitting && this.#fence.isCurrent();
    if (isOver) this.#write({ share, isLast: true });
    // A mark without a run shows a clean close.
    this.#run = undefined;
    if (!this.#isCommitting && this.#fence.isCurrent()) this.#leaveMark();
    this.#journal.close(isOver);
    this.#data.close();
    this.#mark.close();
    this.#fence.close();
    this.#space.close();
    this.#tables.root.close();
  }

  /** Runs one durable transaction. A throw inside rolls it back. */
  #transact(work: () => void): void {
    // The library will read the file, so the checks before its writes must not use cached pages.
    this.#pages = undefined;
    this.#file.write(() => {
      this.#fence.ownCommit = guarded(this.#folder, "a commit failed", () => transact(this.#tables, work));
      this.#space.keep();
    });
    this.#commits = this.#progress.commits;
    this.#pages = undefined;
    this.#leaveMark();
  }

  #leaveMark(isJournaled = false): void {
    const { stamp: file } = this.#file;
    const mark = { commits: this.#commits, bytes: this.#space.taken, frame: this.#journal.place, file, run: this.#run };
    this.#mark.write(mark, isJournaled);
  }

  #advance(news: Partial<Progress> = {}): void {
    this.#progress = { ...this.#progress, ...news, commits: this.#progress.commits + 1 };
    this.#tables.root.putSync("progress", this.#progress);
  }

  /** Bytes that are promised or committed, and not written to their place yet. */
  get #owed(): number {
    return this.#promised.bytes + this.#redo.bytes + Math.max(this.#changes.takenBytes, this.#journal.bytes);
  }

  /** The room that these bytes can take, because rows land on pages that are half full. */
  get #backlog(): number {
    return 2 * this.#owed;
  }

  /** The rows that go to their place with a commit. */
  #share(): Share {
    const share = this.#redo.nextShare();
    return this.#space.free > 2 * PAGE_BYTES * share.rows.length ? share : NOTHING;
  }

  /**
   * All rows that wait for their place, if there is plenty of room. Otherwise they wait on, and are found again at the
   * next start.
   */
  #everything(): Share {
    const pages = Math.min(roomOf(this.#tables.data), PAGE_BYTES * this.#redo.size);
    const isPlenty = this.#space.free > 4 * (this.#redo.bytes + pages);
    return isPlenty ? this.#redo.shareWithin(Number.POSITIVE_INFINITY) : NOTHING;
  }

  /** Frees space on a disk that fills up: puts waiting rows in their place, and drops changes for followers. */
  #makeRoom(): void {
    this.#tables.root.readerCheck();
    for (let hasWritten = false; ;) {
      const { free } = this.#space;
      const turnover = this.#changes.turnover(this.#progress.placed, undefined, Math.max(LEAST_KEPT_BYTES, free / 2));
      const { longest, single, waiting } = this.#space.measure(this.#promised.bytes);
      let share = this.#redo.shareWithin(Math.max(free / 4, longest));
      if (share.rows.length + share.numbers.length === 0) share = this.#redo.shareWithin(single);
      const isDone = turnover.dropped.length + share.rows.length + share.numbers.length === 0;
      // While nothing can be promised, no other commit would come that lets freed pages be used.
      if (isDone && (!hasWritten || waiting <= longest)) return;
      hasWritten = !isDone;
      this.#write({ share, turnover });
    }
  }

  /** Writes all that waits. `isLast`: then the journal is over. */
  #write({ share, turnover = this.#changes.turnover(this.#progress.placed), reach, isLast = false }: Written): void {
    this.#isCommitting = true;
    if (this.#taken.records.length > 0) this.#append();
    this.#transact(() => {
      this.#fence.check();
      this.#read(() => {
        this.#log.checkPages();
        this.#changes.checkPages(turnover);
      });
      this.#log.write();
      this.#settle(share);
      this.#changes.write(turnover);
      const journal = isLast ? undefined : this.#journal.place;
      this.#advance({ ...this.#changes.progress(this.#progress, turnover, reach), journal });
    });
    this.#isCommitting = false;
    this.#taken.changes = [];
    this.#log.done();
    this.#redo.done(share);
    this.#changes.done(turnover);
    this.#journal.restart();
  }

  /** Puts rows in their place. */
  #settle({ rows, numbers }: Share): void {
    this.#read(() => this.#placed.data.checkBeforeWriting(rows));
    this.#keys.placing(rows);
    if (rows.length > 0) this.#cached = undefined;
    for (const [key, row] of rows) {
      if (row === undefined) this.#tables.data.removeSync(Buffer.from(key));
      else this.#tables.data.putSync(Buffer.from(key), row as Buffer);
    }
    this.#progress = { ...this.#progress, placed: numbers.at(-1) ?? this.#progress.placed };
  }
}

type Written = { share: Share; turnover?: Turnover; reach?: Reach | undefined; isLast?: boolean };
