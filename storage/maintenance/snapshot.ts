/**
 * Reads a store at one moment from outside of its node: to be scrubbed, compared or copied. What the environment does not
 * hold yet is read from the journal.
 */

import { Broken } from "../../actors/protocol.js";
import type { LogRecord } from "../../actors/record.js";
import type { Key } from "../../actors/transaction.js";
import { decodeChanges, decodeFrame, decodeRecords } from "../codec.js";
import {
  checkFile,
  checkIdentity,
  checkJournal,
  checkProgress,
  type Identity,
  type Mark,
  type Progress,
  readMark,
  refusalOf,
  UNBEGUN,
} from "../guard.js";
import { framesOf, type JournalPlace } from "../journal.js";
import { fileOf, isDamage } from "../lmdb/environment.js";
import { laidOver } from "../lmdb/log-table.js";
import { DataFile, type Tables, tablesAt } from "../lmdb/table-pages.js";
import { isPageDamage, soundMeta } from "../lmdb/tree.js";
import { flushToRead } from "../system.js";
import { checkVerdict } from "../verdict.js";
import { ownPin, type Pin } from "./pins.js";
import { readableTables } from "./readable-tables.js";
import { type Found, soundRows } from "./scrub.js";

/**
 * A store, and the last incarnation that is known from elsewhere. `mayBeStale` ignores the verdict that it is not current.
 * `mayLackFrames` ignores the mark and a damaged identity file, needs only one meta page, and reads a damaged journal up to the damage.
 * `pinned` is the `inode` of a `Pin` that another process holds for this reader.
 */
export type Target = {
  folder: string;
  identity: Identity;
  sinceEpoch: number;
  mayBeStale?: boolean;
  mayLackFrames?: boolean;
  pinned?: string;
};

export type SealedRow = { key: Buffer; value: Buffer };
export type LogRow = { key: number; value: Buffer; records: LogRecord[] };

/** How often to look again at a store whose journal goes on while it is opened. */
const LOOKS = 100;

export class Snapshot {
  readonly #file: DataFile;
  readonly #pin: Pin | undefined;
  /** The tables without the frames of the journal. */
  readonly tables: Tables;
  /** What the journal adds to the environment. */
  readonly #late = { log: new Map<number, Buffer | undefined>(), changes: new Map<number, Buffer>() };
  readonly progress: Progress;

  /** Refuses what the owner would refuse. The owner may have the store open; its later commits are not seen here. */
  constructor(target: Target) {
    const { folder, identity } = target;
    // The row `progress` has the identity too.
    if (!despiteDamage(target, true, () => checkIdentity(folder, identity) !== undefined)) {
      throw new Broken("no-store", `${folder} does not contain the storage of node ${identity.node}`);
    }
    if (!target.mayBeStale) checkVerdict(folder);
    // Read before the moment: while the owner commits, the mark follows the store.
    const mark = checkedMark(target);
    this.#file = readable(folder, () => new DataFile(folder));
    try {
      // No owner writes to a file that the library cannot open, so that file needs no pin.
      this.#pin = despiteDamage(target, undefined, () => readable(folder, () => ownPin(this.#file, target.pinned)));
      for (let looks = 1, last = ""; ; looks += 1) {
        this.tables = readable(folder, () => durableTables(this.#file, target, mark));
        const found = this.tables.progress;
        checkProgress(folder, identity, found, { mark, sinceEpoch: target.sinceEpoch });
        const progress = found ?? { ...identity, ...UNBEGUN };
        try {
          this.progress = progress.journal ? this.#withJournal(target, progress, progress.journal, mark) : progress;
          return;
        } catch (error) {
          // A read is not atomic against the owner's writes. But the owner's progress changes the commit or the place of the finding.
          if (!(error instanceof Broken) || last === `${progress.commits} ${error.message}`) throw error;
          last = `${progress.commits} ${error.message}`;
        }
        if (looks === LOOKS)
          throw new Broken("overloaded", `${folder} was written faster than its journal could be read. Try again`);
      }
    } catch (error) {
      this.close();
      throw error;
    }
  }

  /** About how many rows there are. */
  get size(): number {
    const { data, log, changes } = this.tables;
    return data.size + log.size + changes.size + this.#late.changes.size;
  }

  /** Reads the journal behind this moment. Throws `Broken` also when its owner has gone on since. */
  #withJournal(
    { folder, mayLackFrames }: Target,
    progress: Progress,
    place: JournalPlace,
    mark: Mark | undefined,
  ): Progress {
    const { bodies, last, isOvertaken } = framesOf(folder, place, mayLackFrames);
    if (isOvertaken) throw new Broken("stale-store", `${folder} has a data file that is older than its journal`);
    checkJournal(folder, { epoch: place.epoch, number: last }, mark);
    const frames = bodies.map(decodeFrame);
    for (const { log, changes } of frames) {
      for (const [row, value] of log) this.#late.log.set(row, value && Buffer.from(value));
      for (const [row, value] of changes) this.#late.changes.set(row, Buffer.from(value));
    }
    const { journal: _, ...rest } = progress;
    return { ...rest, reach: frames.at(-1)?.reach ?? progress.reach };
  }

  /** The committed data, sealed: rows in their place, then those that wait for it; each in order. */
  *data(found: Found, prefix: Key = ""): Iterable<SealedRow> {
    const waiting = this.#waiting(found);
    for (const row of soundRows(this.tables.data, "data", found)) {
      const key = row.key.toString();
      if (key.startsWith(prefix)) {
        if (!waiting.has(key)) yield row;
      } else if (key > prefix) break;
    }
    const late = [...waiting].sort(([left], [right]) => (left < right ? -1 : 1));
    for (const [key, row] of late)
      if (row && key.startsWith(prefix)) yield { key: Buffer.from(key), value: Buffer.from(row) };
  }

  /** The log, oldest row first; with `held`, only rows that contain these bytes. */
  *log(found: Found, held?: Buffer): Iterable<LogRow> {
    const rows = soundRows(this.tables.log, "log", found);
    for (const { key, value } of laidOver(rows, this.#late.log)) {
      if (held && !value.includes(held)) continue;
      const records = decodeRecords(String(key), value);
      if (records) yield { key, value, records };
    }
  }

  /** The rows of changes, sealed, oldest first. */
  *changes(found: Found): Iterable<{ key: number; value: Buffer }> {
    yield* laidOver(soundRows(this.tables.changes, "changes", found), this.#late.changes);
  }

  /** The rows of changes after this one, oldest first; undefined when some of them were dropped. */
  changesSince(number: number): Iterable<{ key: number; value: Buffer }> | undefined {
    if (this.firstChange > number + 1) return undefined;
    const rows = this.tables.changes.rowsFrom(number + 1);
    return laidOver(rows, new Map([...this.#late.changes].filter(([late]) => late > number)));
  }

  /** The oldest row of changes that is kept, or the number of the next one. */
  get firstChange(): number {
    const [first] = this.tables.changes.rowsFrom(0);
    return first?.key ?? this.progress.placed + 1;
  }

  close(): void {
    this.#pin?.release();
    this.#file.close();
  }

  #waiting(found: Found): Map<Key, Uint8Array | undefined> {
    const waiting = new Map<Key, Uint8Array | undefined>();
    for (const { key, value } of this.changes(found)) {
      const parts = key > this.progress.placed ? decodeChanges(key, value)?.parts() : undefined;
      for (const { rows } of parts ?? []) for (const [place, row] of rows) waiting.set(place, row);
    }
    return waiting;
  }
}

function durableTables(file: DataFile, { mayLackFrames }: Target, mark: Mark | undefined): Tables {
  const tables = mayLackFrames ? readableTables(file) : tablesAt(file, soundMeta(file.descriptor));
  // A meta page can be read before it is on disk. The owner writes the mark afterwards.
  if ((tables.progress?.commits ?? 0) > (mark?.commits ?? 0)) flushToRead(fileOf(file.folder));
  return tables;
}

function despiteDamage<T>({ mayLackFrames }: Target, fallback: T, work: () => T): T {
  try {
    return work();
  } catch (error) {
    if (mayLackFrames && error instanceof Broken && error.code === "damaged-store") return fallback;
    throw error;
  }
}

function checkedMark({ folder, mayLackFrames }: Target): Mark | undefined {
  if (mayLackFrames) return undefined;
  checkFile(folder, fileOf(folder), true);
  return readMark(folder);
}

function readable<T>(folder: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    const message = `${folder}: cannot open the storage: ${error instanceof Error ? error.message : error}`;
    throw new Broken(isDamage(error) || isPageDamage(error) ? "damaged-store" : refusalOf(error), message);
  }
}
