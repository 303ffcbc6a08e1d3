/**
 * Tells whether the file of a store is still what its node, or a look at all its rows, has left. The file system knows: a write
 * gives a file another time, and one that is put in its place has another number.
 */

import { type BigIntStats, statSync, utimesSync } from "node:fs";
import { type Mark, MarkWriter, readMark } from "../guard.js";
import { fileOf } from "./environment.js";
import { checkTrees } from "./tree.js";

/** Number, size and times of a file. */
export type Stamp = string;
export type Trust = {
  /** Whether to trust the rows even if others have written the file. Otherwise all are checked then. */
  scrubbed?: boolean;
  /** Runs that check, which does not use the library yet. */
  aside?: (check: () => void) => void;
  /** A positive number for the run of the process that supervises the node. */
  run?: number | undefined;
};

/** A part of a millisecond. No clock of a file system has it. */
const FRACTION_MS = 0.347;

/**
 * Gives the file a time that no write gives it: the clock for writes stands still for some milliseconds. Undefined where
 * the file system has no such times, or the file belongs to another user.
 */
export function stamped(folder: string): Stamp | undefined {
  const seconds = (Date.now() + FRACTION_MS) / 1000;
  try {
    utimesSync(fileOf(folder), seconds, seconds);
  } catch {
    return undefined;
  }
  const found = statSync(fileOf(folder), { bigint: true });
  return found.mtimeNs % 1_000_000n === 0n ? undefined : stampOf(found);
}

/** Whether the rows of a store need not be looked at before it is opened. */
export function isUntouched(folder: string): boolean {
  try {
    return readMark(folder)?.file === presentStamp(folder);
  } catch {
    return false;
  }
}

/**
 * Checks a store that is about to be opened, unless it is untouched. `aside` runs the check, which takes long. A `scrubbed` store is
 * opened as it is, and nothing vouches for it.
 *
 * A disk damages a file without changing its stamp, and a damaged page can end the whole process. So a store that another `run` has
 * left open is always checked. The mark names this run before the library reads the first page.
 */
export function stampOfWhole(folder: string, { scrubbed, run, aside = (check) => check() }: Trust): Stamp | undefined {
  const last = readMark(folder)?.run;
  if (last === undefined || last === run) {
    if (last !== run) amendMark(folder, { run });
    if (isUntouched(folder)) return presentStamp(folder);
    if (scrubbed) return undefined;
  }
  const stamp = stamped(folder);
  aside(() => checkTrees(folder));
  return stamp;
}

/** Makes the next start check the store, because no run has the number 0. Nobody may have the store open. */
export function requestCheck(folder: string): void {
  amendMark(folder, { run: 0 });
}

/** Notes that all rows were right in the file with this stamp, or without one that they have to be looked at. Nobody may have the store open. */
export function vouchFor(folder: string, file: Stamp | undefined): void {
  amendMark(folder, { file });
}

function amendMark(folder: string, news: Partial<Mark>): void {
  const mark = readMark(folder);
  if (!mark) return;
  const writer = new MarkWriter(folder);
  writer.write({ ...mark, ...news });
  writer.close();
}

/**
 * Follows the file while its node writes it. When somebody else has written it too, there is no stamp any more, and the
 * next start looks at all rows.
 */
export class Following {
  readonly #folder: string;
  /** Undefined when somebody else may have written the file since all rows were right. */
  stamp: Stamp | undefined;

  constructor(folder: string, stamp: Stamp | undefined) {
    this.#folder = folder;
    this.stamp = stamp;
  }

  /** Does what writes the file. */
  write<T>(work: () => T): T {
    const isOwn = this.stamp !== undefined && this.stamp === presentStamp(this.#folder);
    const done = work();
    this.stamp = isOwn ? stamped(this.#folder) : undefined;
    return done;
  }
}

function presentStamp(folder: string): Stamp {
  return stampOf(statSync(fileOf(folder), { bigint: true }));
}

function stampOf({ ino, size, mtimeNs, ctimeNs }: BigIntStats): Stamp {
  return [ino, size, mtimeNs, ctimeNs].join(" ");
}
