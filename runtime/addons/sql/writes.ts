/**
 * Writes the keys of a transaction in the database that keeps them, within the transaction of its rows: locks, checks, writes, and then
 * the number of the change, since only those who hold their locks may take one.
 */

import { pathIn } from "../../../actors/data/file.js";
import { isOwnKey } from "../../../actors/data/key-order.js";
import { isReading, lifetimeOf, writeOf } from "../../../actors/data/operations.js";
import type { Check, ClientOperation, Key, Stored } from "../../../actors/transaction.js";
import { AyesError } from "../../api/errors.js";
import { hiddenKey } from "../../encoding/hidden-keys.js";
import { refusal, shownKey } from "../../encoding/user-keys.js";
import { belongsToFiles, HEADERS, keysToRead, type ReadKeys } from "../../engines/files/layout.js";
import type { FileVote } from "../../engines/files/vote.js";
import type { Statement } from "../../participants/sql-branch/fragment.js";
import type { Closing, KeyBranch } from "../../participants/sql-branch/key-branch.js";
import type { KeyTables, Locks, WrittenKey } from "../databases/adapter.js";
import { CHANGES_TABLE, KEYS_TABLE, keyIn } from "../databases/key-tables.js";
import { requireRoom } from "../databases/statements.js";
import type { RowsPart } from "../jobs/tables/changes.js";
import type { KeyReader } from "./reads.js";

/** Keys that a transaction locks one by one. One with more commits alone: locks take memory of the server. */
export const LOCKS_MOST = 100;
const RECORDS = hiddenKey(["answer"]);
const UNREADABLE = /\p{Cc}/u;
const COLUMNS = ["encoded", "name", "value", "bytes", "version", "expires"] as const;

/** What a transaction does with keys, and its id. `once`: the key that notes an id of the program's own, with what it stands for. */
export type KeyPart = {
  txn: string;
  operations: readonly ClientOperation[];
  checks: readonly Check[];
  once?: { key: Key; value: string };
  rows?: RowsPart;
  files?: FileVote | undefined;
};

/** Keys as they are under their locks. */
type Seen = ReadonlyMap<Key, Stored | undefined>;

export class KeyWriter {
  readonly #tables: KeyTables;
  readonly #place: string;
  readonly #reader: KeyReader;

  /** `place` stands before the names of the tables. */
  constructor(tables: KeyTables, place: string, reader: KeyReader) {
    this.#tables = tables;
    this.#place = place;
    this.#reader = reader;
  }

  /**
   * Checks what the transaction rests on, and has its vote or commit write the rest. Throws why it cannot commit. `numbered` hears the
   * number of the change. `repeated` is thrown for a transaction that has committed under its id. Where nothing has to be read, there is
   * nothing to wait for.
   */
  enter(branch: KeyBranch, part: KeyPart, numbered: (number: number) => void): Promise<void> | undefined {
    const { operations, checks, once } = part;
    const rows = part.rows?.statements ?? [];
    branch.seal();
    const locks = locksOf(part);
    const { write: stored } = this.#tables;
    if (part.files) return this.#enterWithFiles(branch, part, part.files, locks, numbered);
    const write = locks.isAlone || !operations.every(fitsStoredFunction) ? undefined : stored;
    const keys = write ? [] : keysToRead(operations);
    const append = (first: readonly Statement[], needed?: Locks, seen?: Seen): void => {
      if (operations.length === 0) return this.#appendRows(branch, first, part.rows, needed);
      const closing = write?.(part.txn, operations.map(forStoredFunction), needed);
      const last: Closing | Statement[] = closing
        ? (decision) => [...first, ...closing(decision), ...rows]
        : this.#fitting([...first, ...this.#statements(part.txn, operations, seen, needed), ...rows]);
      branch.append(last, ([row]) => numbered(Number(row?.[0])));
    };
    const blind = keys.length > 0 || once ? undefined : this.#blindChecks(checks, locks);
    if (!blind) return this.#read(branch, part, keys, locks).then((seen) => append([], undefined, seen));
    append([...(part.rows?.guards ?? []), ...blind], blind.length === 0 ? locks : undefined);
    return undefined;
  }

  async #enterWithFiles(
    branch: KeyBranch,
    part: KeyPart,
    files: FileVote,
    locks: Locks,
    numbered: (number: number) => void,
  ): Promise<void> {
    const seen = await this.#read(branch, part, keysToRead(part.operations), locks);
    const read: ReadKeys = (keys, ranges) =>
      this.#reader.readLocked({ keys, ranges, checks: [] }, [], (texts) => branch.ask(texts));
    const operations = await files.cast(part.operations, read, true);
    if ("code" in operations) throw refusal(operations);
    // Only the vote finds the headers of the replaced files. Marks need no locks, because the rows of their files are locked.
    const headers = locks.isAlone ? [] : operations.map(({ key }) => key).filter((key) => key.startsWith(HEADERS));
    const more = headers.length > 0 ? { written: headers, read: [], isAlone: false } : undefined;
    const statements = this.#statements(part.txn, operations, seen, more);
    branch.append(this.#fitting([...statements, ...(part.rows?.statements ?? [])]), ([row]) =>
      numbered(Number(row?.[0])),
    );
  }

  /**
   * The statements that lock and check within the commit's message, or undefined if the checks need a read. A failure is an error in the
   * log of the database, so this is only for a check that rarely fails: that an idempotency key is still unused.
   */
  #blindChecks([check, another]: readonly Check[], locks: Locks): Statement[] | undefined {
    if (!check) return [];
    const { lock, requireAbsent } = this.#tables.dialect;
    const isRecord = check.is === "absent" && check.key.startsWith(RECORDS) && locks.written.includes(check.key);
    if (another || !isRecord || !requireAbsent) return undefined;
    return [...lock(locks, this.#place), requireAbsent(this.#place + KEYS_TABLE, check.key)];
  }

  #appendRows(branch: KeyBranch, first: readonly Statement[], part: RowsPart | undefined, locks?: Locks): void {
    const rows = part?.statements ?? [];
    if (first.length + rows.length === 0) return;
    const taken = locks?.written.length ? this.#tables.dialect.lock(locks, this.#place) : [];
    branch.append(this.#fitting([...first, ...taken, ...rows]), (selected) => part?.take?.(selected));
  }

  #fitting(statements: Statement[]): Statement[] {
    const { packetLimit } = this.#tables;
    if (packetLimit) requireRoom(statements.map(String), packetLimit);
    return statements;
  }

  /** Takes the locks and reads these keys. Throws what the checks and an earlier transaction under its id refuse. */
  async #read(branch: KeyBranch, { checks, once, rows }: KeyPart, wanted: readonly Key[], locks: Locks): Promise<Seen> {
    const keys = once ? [...wanted, once.key] : wanted;
    const { dialect } = this.#tables;
    const asked = new Set([...keys, ...checks.flatMap((check) => ("key" in check ? [check.key] : []))]);
    const both = locks.written.filter((key) => asked.has(key) || pathIn(key) !== undefined);
    const occupied = dialect.occupy && both.length > 0 ? [dialect.occupy(this.#place + KEYS_TABLE, both)] : [];
    const taken = [...(rows?.guards ?? []), ...dialect.lock(locks, this.#place), ...occupied];
    if (keys.length + checks.length === 0) return branch.ask(taken).then(() => new Map());
    const found = await this.#reader.readLocked({ keys, ranges: [], checks }, taken, (texts) => branch.ask(texts));
    const seen = new Map(keys.map((key, index) => [key, found.values[index]]));
    const earlier = once && seen.get(once.key)?.value;
    if (earlier !== undefined) throw new AyesError(earlier === once?.value ? "repeated" : "id-reused");
    if (found.flaw) throw refusal({ code: "check-failed", ...found.flaw });
    return seen;
  }

  /** Deletes those among these keys that have expired, and were not written since. */
  async expire(branch: KeyBranch, txn: string, keys: readonly Key[]): Promise<void> {
    const place = this.#place;
    const { dialect } = this.#tables;
    const locks = dialect.lock({ written: keys, read: [], isAlone: keys.length > LOCKS_MOST }, place);
    const among = keys.map((key) => dialect.bytes(Buffer.from(key))).join(", ");
    const late = `${place}${KEYS_TABLE} where encoded in (${among}) and expires <= ${dialect.now}`;
    const rows = await branch.ask([...locks, `select ${dialect.hex("encoded")} from ${late}`]);
    if (rows.length === 0) return;
    const gone = JSON.stringify(rows.map(([hex]) => [keyIn(hex)]));
    branch.append([`delete from ${late}`, ...dialect.insertChange(place + CHANGES_TABLE, txn, gone)], () => undefined);
  }

  #statements(txn: string, operations: readonly ClientOperation[], seen: Seen | undefined, locks?: Locks): string[] {
    const written = operations.map((operation) => writtenBy(operation, seen));
    const place = this.#place;
    const { dialect } = this.#tables;
    const change = dialect.insertChange(
      place + CHANGES_TABLE,
      txn,
      changesText(written.filter(({ key }) => !belongsToFiles(key))),
    );
    const taken = locks ? dialect.lock(locks, place) : [];
    return [...taken, ...this.#steps(place + KEYS_TABLE, txn, written), ...change];
  }

  #steps(table: string, txn: string, written: readonly WrittenKey[]): string[] {
    const { dialect } = this.#tables;
    const bytes = (key: Key) => dialect.bytes(Buffer.from(key));
    const gone = written.flatMap(({ key, value }) => (value === undefined ? [key] : []));
    const rows = written.flatMap(({ key, name, value, ttlMs, expiresAt }) => {
      if (value === undefined) return [];
      const [text, raw] = typeof value === "string" ? [dialect.text(value), "null"] : ["null", dialect.bytes(value)];
      // By the clock of the database.
      const expires = ttlMs === undefined ? String(expiresAt ?? "null") : `${dialect.now} + ${ttlMs}`;
      const columns = [bytes(key), dialect.text(name), text, raw, dialect.text(txn), expires];
      return [`(${columns.join(", ")})`];
    });
    return [
      ...(rows.length > 0 ? [dialect.replace(table, COLUMNS, rows)] : []),
      // A delete alone would miss a key that is newer than the snapshot.
      ...(gone.length > 0 && dialect.snapshots ? [dialect.snapshots.reserve(table, gone)] : []),
      ...(gone.length > 0 ? [`delete from ${table} where encoded in (${gone.map(bytes).join(", ")})`] : []),
    ];
  }
}

function locksOf({ operations, checks, rows, files }: KeyPart): Locks {
  const written = new Set(operations.map(({ key }) => key));
  for (const key of rows?.locked ?? []) written.add(key);
  for (const key of files?.locks.written ?? []) written.add(key);
  const read = new Set(checks.flatMap((check) => ("key" in check && !written.has(check.key) ? [check.key] : [])));
  for (const key of [...keysToRead(operations), ...(files?.locks.read ?? [])]) if (!written.has(key)) read.add(key);
  const isAlone = checks.some(({ is }) => is === "rangeUnchanged") || written.size + read.size > LOCKS_MOST;
  return { written: [...written], read: [...read], isAlone };
}

/** The stored function can compute only sums, and it adds all that it writes to the change feed. */
function fitsStoredFunction(operation: ClientOperation): boolean {
  return (operation.op === "add" || !isReading(operation)) && !belongsToFiles(operation.key);
}

function forStoredFunction(operation: ClientOperation): WrittenKey {
  if (operation.op !== "add") return writtenBy(operation, undefined);
  const { key, delta, ttlMs } = operation;
  return { key, name: nameOf(key), delta, ttlMs };
}

/** `seen` must have the key that the operation reads. Throws the reason for an abort. */
function writtenBy(operation: ClientOperation, seen: Seen | undefined): WrittenKey {
  const write = writeOf(operation, "", (key) => seen?.get(key)?.value);
  if ("code" in write) throw refusal(write);
  const { ttlMs, expiresAt } = lifetimeOf(operation, seen?.get(operation.key));
  return { key: write.key, name: nameOf(write.key), value: write.value, ttlMs, expiresAt };
}

/** A key as people read it. */
function nameOf(key: Key): string {
  if (isOwnKey(key)) return "";
  const shown = shownKey(key);
  return typeof shown === "string" && !UNREADABLE.test(shown) ? shown : JSON.stringify(shown);
}

/** Keys with their new values: text, bytes in base 64, or nothing for one that was deleted. */
function changesText(written: readonly WrittenKey[]): string {
  return JSON.stringify(
    written.map(({ key, value }) => {
      if (value === undefined) return [key];
      return typeof value === "string" ? [key, value] : [key, Buffer.from(value).toString("base64"), 1];
    }),
  );
}
