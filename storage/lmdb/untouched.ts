/**
 * Tells whether the file of a store is still what its node, or a look at all its rows, has left. The file system knows: a write
 * gives a file another time, and one that is put in its place has another number.
 */

import { type BigIntStats, statSync, utimesSync } from "node:fs";
import { type Mark, MarkWriter, readMark } from "../guard.js";
import { bytesOf, fileOf } from "./environment.js";
import { checkTrees } from "./tree.js";

/** Number, size and times of a file. */
export type Stamp = string;
export type Trust = {
  folder: string;
  /** Whether to trust the rows even if others have written the file. Otherwise all are checked then. */
  scrubbed?: boolean;
  /** Runs a check, which does not use the library yet. */
  aside?: (check: () => void) => void;
  /** A positive number for the run of the process that supervises the node. */
  run?: number | undefined;
  /** Gets the steps of a start that can take long. `says` continues a sentence that begins with the node's name. */
  report?: (entry: StartEntry) => void;
};
export type StartEntry = { level: "info" | "warn"; event: string; says: string; bytes: number };

/** A part of a millisecond. No clock of a file system has it. */
const FRACTION_MS = 0.347;
/** No run has this number. */
const CRASHED = 0;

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
 * Checks a store that is about to be opened. If it is untouched or `scrubbed`, the rows of its data are left out. Nothing then vouches
 * for a `scrubbed` store. `isOutdated`: the library is about to read the whole store, to migrate it.
 */
export function stampOfWhole(trust: Trust, isOutdated: boolean): Stamp | undefined {
  const { folder, aside = (check) => check(), report } = trust;
  const reason = isOutdated ? "it has an earlier format" : reasonToCheck(trust);
  if (reason === undefined) {
    const stamp = isUntouched(folder) ? presentStamp(folder) : undefined;
    aside(() => checkTrees(folder, "structure"));
    return stamp;
  }
  const stamp = stamped(folder);
  const bytes = bytesOf(folder);
  const says = `checks all ${mebibytes(bytes)} of its storage before it starts, because ${reason}`;
  report?.({ level: "info", event: "storage-check", says, bytes });
  aside(() => checkTrees(folder, "all"));
  return stamp;
}

/**
 * A disk damages a file without changing its stamp, and the damage may be what has ended a process. So a store that another `run` has
 * left open is always checked. The mark names this run before the library reads the first page.
 */
function reasonToCheck({ folder, scrubbed, run }: Trust): string | undefined {
  const mark = readMark(folder);
  if (mark?.run === CRASHED) return "its process has crashed with a signal";
  if (mark?.run !== undefined && mark.run !== run) return "the last process ended without closing it";
  if (mark?.run !== run) amendMark(folder, { run });
  if (scrubbed || isUntouched(folder)) return undefined;
  return mark?.file === undefined
    ? "a read has failed, or nothing shows that its file is unchanged"
    : "its file was copied or changed while the node was down";
}

export function mebibytes(bytes: number): string {
  return `${Math.ceil(bytes / 2 ** 20)} MiB`;
}

/** Makes the next start check the store. Nobody may have the store open. */
export function requestCheck(folder: string): void {
  amendMark(folder, { run: CRASHED });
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
