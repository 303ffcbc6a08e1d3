/**
 * Storage in memory, for simulation and tests: a storage on a disk that loses what was not flushed, and contents of files.
 *
 * A commit is a frame in the journal, as in a real store (`journal.ts`). What waits there is put in its place later: its
 * rows are written beside the older ones and flushed, then one row that says how far the store has come is written and
 * flushed (Gray and Reuter 13: shadow pages). Rows of a lost or torn commit are beyond that number.
 */

import { deserialize, serialize } from "node:v8";
import type { Digest } from "../actors/data/file.js";
import { compareKeys, isOwnKey, isWithin, prefixRange } from "../actors/data/key-order.js";
import { Broken } from "../actors/protocol.js";
import type { LogRecord } from "../actors/record.js";
import type {
  Change,
  ChangeQuery,
  ChangesFound,
  Effect,
  Entry,
  Key,
  KeyRange,
  Position,
  Reach,
  Stored,
} from "../actors/transaction.js";
import { storedBy } from "../actors/transaction.js";
import { beyond, ChangeIndex, type ChangeRow, type Retention, sizeOf, spanOf } from "./changes.js";
import type { Contents } from "./contents/contents.js";
import { framesIn, Journal, type JournalPlace } from "./journal.js";
import { LogIndex } from "./log-index.js";
import { type MemoryDisk, MemoryFile, type Row } from "./memory-disk.js";
import type { Batch, Storage, StorageStats } from "./storage.js";

export const PROGRESS = "progress";
export const LOG = "log/";
const DATA = "data/";
const CHANGES = "changes/";

/** Small, so that it is soon full. */
const JOURNAL_BYTES = 64 * 1024;

/** How far a store has come with a commit. */
type Come = { reach: Reach; left: Position; next: number };
/** `journal`: the last frame that is in its place. */
export type Progress = Come & { epoch: number; journal: JournalPlace };
const UNBEGUN: Progress = {
  epoch: 0,
  reach: { clock: 0, begin: 0 },
  left: 0,
  next: 1,
  journal: { epoch: 0, number: 0 },
};
type Frame = { come: Come; rows: [string, unknown][] };

/** Records and rows that have taken effect and are not on the disk, and the highest position among them. */
type Taken = { records: LogRecord[]; rows: [string, unknown][]; high: Position };

export class MemoryStorage implements Storage {
  readonly epoch: number;
  readonly #disk: MemoryDisk;
  readonly #index = new LogIndex();
  readonly #log = new Map<number, LogRecord[]>();
  readonly #data = new Map<Key, Stored>();
  readonly #changes = new Map<number, Change[]>();
  readonly #kept: ChangeIndex;
  #progress: Progress;
  #commits: number;
  readonly #journal: Journal;
  /** Rows that are in the journal only. */
  #waiting: [string, unknown][] = [];
  #taken: Taken = { records: [], rows: [], high: 0 };
  /** The number of the next row of changes. */
  #next: number;

  constructor(disk: MemoryDisk, retained?: Retention) {
    this.#disk = disk;
    const progress = disk.lastOf(PROGRESS);
    const commits = progress?.commit ?? 0;
    const valid = newest(disk.rows().filter(({ commit }) => commit <= commits));
    disk.replace([...valid.values()]);
    for (const { place, content } of valid.values()) this.#apply(place, content);
    this.#commits = commits;
    let found = (progress?.content as Progress | undefined) ?? UNBEGUN;
    for (const { come, rows } of this.#left(found.journal)) {
      found = { ...found, ...come };
      this.#keep(rows);
    }
    for (const [row, records] of inOrder(this.#log)) this.#index.note(row, records);
    this.epoch = found.epoch + 1;
    this.#progress = { ...found, epoch: this.epoch };
    this.#next = found.next;
    this.#kept = new ChangeIndex(found.left, retained);
    for (const [number, changes] of inOrder(this.#changes)) this.#kept.add(rowOf(number, changes));
    const file = new MemoryFile(disk, JOURNAL_BYTES);
    disk.journals.set(this.epoch, file);
    this.#journal = new Journal(file, JOURNAL_BYTES);
    this.#settle();
    for (const epoch of disk.journals.keys()) if (epoch < this.epoch) disk.journals.delete(epoch);
  }

  /** The frames that an earlier incarnation has left. */
  #left({ epoch, number }: JournalPlace): Frame[] {
    const file = this.#disk.journals.get(epoch);
    if (!file) return [];
    return framesIn(file.bytes, number).bodies.map((body) => deserialize(Buffer.from(body)) as Frame);
  }

  get reach(): Reach {
    return this.#progress.reach;
  }

  changes(query: ChangeQuery): ChangesFound {
    return this.#kept.select(query, this.reach.begin, (number) => this.#changes.get(number) ?? []);
  }

  get(key: Key): Stored | undefined {
    return this.#data.get(key);
  }

  keys(prefix: string, limit: number): Key[] {
    return this.scan(prefixRange(prefix), limit).map(({ key }) => key);
  }

  scan(range: KeyRange, limit: number, reverse = false): Entry[] {
    const sign = reverse ? -1 : 1;
    const keys = [...this.#data.keys()].filter((key) => isWithin(key, range));
    keys.sort((left, right) => sign * compareKeys(left, right));
    return keys.slice(0, limit).flatMap((key) => {
      const stored = this.#data.get(key);
      return stored ? [{ key, stored }] : [];
    });
  }

  *replay(): Iterable<LogRecord> {
    for (const [, records] of inOrder(this.#log)) yield* records;
    yield* this.#taken.records;
  }

  take(batch: Omit<Batch, "reach">): void {
    const { records, writes } = structuredClone(batch);
    const { row, rows } = this.#rowsFor(writes);
    const taken = this.#taken;
    this.#taken = {
      records: [...taken.records, ...records],
      rows: [...taken.rows, ...rows],
      high: Math.max(taken.high, row.high),
    };
    this.#show(row, rows);
  }

  get isBehind(): boolean {
    return this.#journal.bytes > JOURNAL_BYTES / 4;
  }

  get frame(): number {
    return this.#journal.number;
  }

  settle(): void {
    if (this.owes) this.commit({ records: [], writes: [] });
    if (this.#waiting.length > 0) this.#settle();
  }

  get owes(): boolean {
    return this.#taken.records.length + this.#taken.rows.length > 0;
  }

  commit(batch: Batch): void {
    // Copied first: a value that cannot be stored leaves nothing behind.
    const { records, writes, reach = this.reach } = structuredClone(batch);
    const taken = this.#taken;
    const logged = this.#logged([...taken.records, ...records]);
    const { row, rows } = this.#rowsFor(writes);
    const dropped = this.#kept.surplus(row.number);
    for (const { number } of dropped) rows.push([CHANGES + number, undefined]);
    const come = {
      reach: { ...reach, clock: Math.max(this.reach.clock, reach.clock, row.high, taken.high) },
      left: beyond(this.#progress.left, dropped),
      next: row.number + 1,
    };
    this.#write({ come, rows: [...taken.rows, ...logged, ...rows] });
    this.#taken = { records: [], rows: [], high: 0 };
    for (const [place, content] of logged) this.#apply(place, content);
    this.#kept.drop(dropped);
    this.#show(row, rows);
  }

  /** Writes a frame. What does not fit into the journal is put in its place at once, with all that waits. */
  #write({ come, rows }: Frame): void {
    const isJournaled = this.#journal.append(serialize({ come, rows }));
    // Looked at after the flush: an incarnation that has begun before that has read what was written.
    if (!this.#isCurrent) throw new Broken("fenced", "the storage was opened by another instance of this node");
    this.#progress = { ...this.#progress, ...come };
    for (const row of rows) this.#waiting.push(row);
    if (!isJournaled) this.#settle();
  }

  /** What these records do to the rows of the log. */
  #logged(records: readonly LogRecord[]): [string, unknown][] {
    const { put, drop, rewrite } = this.#index.append(records);
    return [
      ...drop.map((row): [string, unknown] => [LOG + row, undefined]),
      ...rewrite.map((row): [string, unknown] => [LOG + row, this.#index.alive(row, this.#log.get(row) ?? [])]),
      ...[...put].map(([row, living]): [string, unknown] => [LOG + row, living]),
    ];
  }

  /** The rows of data and of changes for these writes. */
  #rowsFor(writes: readonly Effect[]): { row: ChangeRow; rows: [string, unknown][] } {
    const changes = changesIn(writes);
    const row = rowOf(this.#next, changes);
    const rows = writes.map((write): [string, unknown] => [DATA + write.key, storedBy(write)]);
    if (row.count > 0) rows.push([CHANGES + row.number, changes]);
    return { row, rows };
  }

  /** Lets rows take effect in memory. */
  #show(row: ChangeRow, rows: readonly [string, unknown][]): void {
    this.#next = row.number + 1;
    for (const [place, content] of rows) this.#apply(place, content);
    if (row.count > 0) this.#kept.add(row);
  }

  room(): number {
    return this.#disk.room;
  }

  spare(): number {
    return this.#disk.spare;
  }

  get lean(): boolean {
    return false;
  }

  stats(): StorageStats {
    const keys = [...this.#data.keys()].filter((key) => !isOwnKey(key)).length;
    return { keys, logRecords: this.#index.size, logBytes: 0, bytes: 0 };
  }

  close(): void {
    if (this.owes && this.#isCurrent) this.commit({ records: [], writes: [] });
  }

  get #isCurrent(): boolean {
    return (this.#disk.lastOf(PROGRESS)?.content as Progress | undefined)?.epoch === this.epoch;
  }

  /** Puts in its place what waits, and then writes the commit point: from here on these rows count. */
  #settle(): void {
    this.#commits += 1;
    for (const [place, content] of this.#waiting) this.#disk.write({ place, commit: this.#commits, content });
    this.#disk.flush();
    this.#progress = { ...this.#progress, journal: { epoch: this.epoch, number: this.#journal.number } };
    this.#disk.write({ place: PROGRESS, commit: this.#commits, content: this.#progress });
    this.#disk.flush();
    this.#waiting = [];
    this.#journal.restart();
  }

  #keep(rows: readonly [string, unknown][]): void {
    for (const [place, content] of rows) {
      this.#waiting.push([place, content]);
      this.#apply(place, content);
    }
  }

  #apply(place: string, content: unknown): void {
    if (place.startsWith(DATA)) set(this.#data, place.slice(DATA.length), content as Stored | undefined);
    else if (place.startsWith(CHANGES))
      set(this.#changes, Number(place.slice(CHANGES.length)), content as Change[] | undefined);
    else if (place.startsWith(LOG)) set(this.#log, Number(place.slice(LOG.length)), content as LogRecord[] | undefined);
  }
}

/** The last version of each place that is not empty. */
function newest(rows: readonly Row[]): Map<string, Row> {
  const found = new Map<string, Row>();
  for (const row of rows) {
    if (row.content === undefined) found.delete(row.place);
    else found.set(row.place, row);
  }
  return found;
}

function set<K, V>(map: Map<K, V>, key: K, value: V | undefined): void {
  if (value === undefined) map.delete(key);
  else map.set(key, value);
}

/** Sorts rows: a commit may write its second row first. */
function inOrder<Row>(rows: Map<number, Row>): [number, Row][] {
  return [...rows].sort(([left], [right]) => left - right);
}

/** Groups the writes by transaction. Copies are no changes. */
function changesIn(writes: readonly Effect[]): Change[] {
  const changes: Change[] = [];
  for (const { key, value, version, position } of writes) {
    if (position === undefined) continue;
    const last = changes.at(-1);
    if (last?.txn === version && last.position === position) last.writes.push({ key, value });
    else changes.push({ position, txn: version, writes: [{ key, value }] });
  }
  return changes;
}

function rowOf(number: number, changes: readonly Change[]): ChangeRow {
  return { number, ...spanOf(changes), bytes: changes.reduce((sum, change) => sum + sizeOf(change), 0) };
}

/**
 * Contents in memory. They survive a crash of the node: the next one gets the same object. Changes that were not
 * flushed may be undone.
 */
export class MemoryContents implements Contents {
  /** Contents that were staged, whole and on disk. */
  readonly staged: Set<Digest>;
  readonly #kept: Set<Digest>;
  #durable: ReadonlySet<Digest>;

  /** A copy of the `original` shares its staged contents, which belong to clients. */
  constructor(original?: MemoryContents) {
    this.staged = original?.staged ?? new Set();
    this.#kept = new Set(original?.all());
    this.#durable = new Set(this.#kept);
  }

  take(digest: Digest): boolean {
    if (this.staged.has(digest)) this.#kept.add(digest);
    return this.#kept.has(digest);
  }

  mend(digest: Digest): boolean {
    return this.take(digest);
  }

  flush(): void {
    this.#durable = new Set(this.#kept);
  }

  all(): Iterable<Digest> {
    return [...this.#kept];
  }

  isThere(digest: Digest): boolean {
    return this.#kept.has(digest);
  }

  /** Whether a content survives a crash. */
  isDurable(digest: Digest): boolean {
    return this.#durable.has(digest);
  }

  remove(digest: Digest): void {
    this.#kept.delete(digest);
  }

  /** Cuts the power. Of the changes that were not flushed, those stay for which `survives` is true. */
  lose(survives: () => boolean): void {
    for (const digest of new Set([...this.#durable, ...this.#kept])) {
      const was = this.#durable.has(digest);
      if (was === this.#kept.has(digest) || survives()) continue;
      if (was) this.#kept.add(digest);
      else this.#kept.delete(digest);
    }
    this.flush();
  }
}
