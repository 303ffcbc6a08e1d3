/**
 * Guards a store against mix-ups: each folder has a file with its identity, and one with a high-water mark. LMDB cannot
 * tell an emptied file from a new one, nor an older copy from the present one.
 */

import {
  closeSync,
  constants,
  existsSync,
  fstatSync,
  fsyncSync,
  mkdirSync,
  openSync,
  readFileSync,
  statSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import { Broken } from "../actors/protocol.js";
import type { Position, Reach } from "../actors/transaction.js";
import { sealText, unsealText } from "./codec.js";
import type { JournalPlace } from "./journal.js";
import { createFile, isLink, NO_LINK, requireHarmless, requireHarmlessIn } from "./links.js";
import { handOver } from "./ownership.js";
import { emptyDiskCache, flushFolder, replaceFile } from "./system.js";

/**
 * The format of a node's store. Raised, together with the format of the data folder (`runtime/cluster/data-folder/cluster-file.ts`), when an
 * older program could not read a newer store.
 */
export const FORMAT = 4;
/** Format 2 has no journal, which needs no change. Formats 2 and 3 need `migrations/expiries.ts`. */
const READABLE: readonly number[] = [2, 3, FORMAT];

export type Identity = { cluster: string; node: string };
/**
 * How far the store has certainly come: its commits, the size of its file in bytes, and the last frame of its journal.
 * `file`: the stamp of its file, if all rows were right then. `run`: the run that has the store open, or has not closed it.
 */
export type Mark = {
  commits: number;
  bytes: number;
  frame?: JournalPlace;
  file?: string | undefined;
  run?: number | undefined;
};

/** State of a store as a whole, written with each commit. */
export type Progress = Identity & {
  epoch: number;
  commits: number;
  reach: Reach;
  /** Changes up to this position were dropped. */
  left: Position;
  /** Rows of changes up to this one are in their place among the data. */
  placed: number;
  /** The frames that the environment holds. Absent when the journal is over: the store was closed in order. */
  journal?: JournalPlace | undefined;
  /** Whether every expiry is in the row of its value. False during the migration, and absent before it. */
  hasInlineExpiries?: boolean | undefined;
};

const UNREACHED: Reach = { clock: 0, begin: 0 };
/** The progress of a store without any commit. */
export const UNBEGUN: Omit<Progress, keyof Identity> = { epoch: 0, commits: 0, reach: UNREACHED, left: 0, placed: 0 };

type IdentityFile = Identity & { format: number };

export const IDENTITY_FILE = "node.json";
export const MARK_FILE = "mark";
const MARK_BYTES = 256;

/** Refuses a folder of another node, cluster or format. Returns the format if it holds a known store. */
export function checkIdentity(folder: string, identity: Identity): number | undefined {
  requireHarmlessIn(folder);
  const found = readSealed<IdentityFile>(join(folder, IDENTITY_FILE));
  if (!found) return undefined;
  if (!READABLE.includes(found.format)) {
    throw new Broken(
      "other-version",
      `${folder} has storage format ${found.format}, and this version of Ayes reads format ${FORMAT}`,
    );
  }
  if (found.cluster !== identity.cluster || found.node !== identity.node) {
    throw new Broken(
      "foreign-store",
      `${folder} belongs to node ${found.node} of cluster ${found.cluster}, not to node ${identity.node} of cluster ${identity.cluster}`,
    );
  }
  return found.format;
}

/** The node to which a folder belongs. Throws `Broken` if the folder is not that of a node. */
export function readIdentity(folder: string): Identity {
  const found = readSealed<IdentityFile>(join(folder, IDENTITY_FILE));
  if (!found) throw new Broken("no-store", `${folder} does not contain the storage of a node`);
  return { cluster: found.cluster, node: found.node };
}

/** Whether opening the store in this folder would raise its format. */
export function hasOlderFormat(folder: string): boolean {
  const format = readSealed<IdentityFile>(join(folder, IDENTITY_FILE))?.format ?? FORMAT;
  return format !== FORMAT && READABLE.includes(format);
}

export function writeIdentity(folder: string, identity: Identity): void {
  writeDurably(folder, IDENTITY_FILE, sealText(JSON.stringify({ format: FORMAT, ...identity })));
}

/** Reads the mark; undefined before the first commit. */
export function readMark(folder: string): Mark | undefined {
  return readSealed<Mark>(join(folder, MARK_FILE));
}

/** Refuses a cut file, which would end the process by a signal when read, and an emptied one, which would open as new. */
export function checkFile(folder: string, file: string, known: boolean): void {
  const mark = readMark(folder);
  if (!mark) {
    if (known && !existsSync(file)) throw missing(folder);
    return;
  }
  if (!isFile(file) || statSync(file).size === 0) throw missing(folder);
  const bytes = statSync(file).size;
  if (bytes < mark.bytes) {
    throw new Broken(
      "damaged-store",
      `${file} was truncated or replaced by an older copy: it had ${mark.bytes} bytes and now has ${bytes}`,
    );
  }
}

/** Refuses an environment that is empty, belongs to another node, or is older than what is known from elsewhere. */
export function checkProgress(
  folder: string,
  identity: Identity,
  found: Progress | undefined,
  known: { mark: Mark | undefined; sinceEpoch: number },
): void {
  if (!found) {
    if (known.mark) throw missing(folder);
    return;
  }
  if (found.cluster !== identity.cluster || found.node !== identity.node) {
    throw new Broken("foreign-store", `${folder} holds the data of node ${found.node} of cluster ${found.cluster}`);
  }
  if (known.mark && found.commits < known.mark.commits) {
    throw new Broken(
      "stale-store",
      `${folder} is an older copy: it ends at commit ${found.commits}, but the node had reached commit ${known.mark.commits}`,
    );
  }
  if (found.epoch < known.sinceEpoch) {
    throw new Broken(
      "stale-store",
      `${folder} is an older copy: it was last written in run ${found.epoch} of the node, but the node had reached run ${known.sinceEpoch}`,
    );
  }
}

/** Refuses a journal that ends before its mark. */
export function checkJournal(folder: string, found: JournalPlace, mark: Mark | undefined): void {
  const { epoch, number } = mark?.frame ?? { epoch: 0, number: 0 };
  if (epoch !== found.epoch || number <= found.number) return;
  throw new Broken(
    "damaged-store",
    `${folder}: the journal is damaged, missing or an older copy: it ends at frame ${found.number} of ${number}`,
  );
}

function missing(folder: string): Broken {
  return new Broken(
    "empty-store",
    `${folder} is empty, but it held data before. Ayes will not start the node with empty storage`,
  );
}

/**
 * Keeps the mark current: one small write to an open file after each commit, never ahead of what is durable. On macOS
 * this also makes a commit of LMDB durable. The first mark is written whole and durable at once: a crash must not leave an
 * empty file, which would be refused as damaged.
 */
export class MarkWriter {
  readonly #folder: string;
  #file: number | undefined;

  constructor(folder: string) {
    this.#folder = folder;
    mkdirSync(folder, { recursive: true, mode: 0o700 });
  }

  /** `isJournaled`: the commit went only to the journal, whose flush has emptied the disk's cache already. */
  write(mark: Mark, isJournaled = false): void {
    const text = sealText(JSON.stringify(mark).padEnd(MARK_BYTES));
    if (this.#file === undefined) {
      const path = join(this.#folder, MARK_FILE);
      if (!isFile(path) || isLink(path)) writeDurably(this.#folder, MARK_FILE, text);
      this.#file = openSync(path, constants.O_RDWR | NO_LINK);
      // Earlier releases wrote a shorter file. A power cut must not leave a long mark in a file that is still short.
      const { size } = fstatSync(this.#file);
      if (size < text.length) {
        writeSync(this.#file, " ".repeat(text.length - size), size);
        fsyncSync(this.#file);
      }
    }
    writeSync(this.#file, text, 0);
    if (!isJournaled) emptyDiskCache(this.#file);
  }

  close(): void {
    if (this.#file !== undefined) closeSync(this.#file);
  }
}

/** Replaces a small file so that a crash leaves the old or the new one. The new one is on disk on return. */
export function writeDurably(folder: string, name: string, text: string): void {
  // An empty file is always whole, so writers that share no lock need not share a draft.
  const draft = join(folder, text === "" ? name : `${name}.draft`);
  const file = createFile(draft);
  try {
    handOver(draft);
    writeFileSync(file, text);
    fsyncSync(file);
  } finally {
    closeSync(file);
  }
  if (text !== "") replaceFile(draft, join(folder, name));
  flushFolder(folder);
}

export function isFile(path: string): boolean {
  return readable(() => statSync(path, { throwIfNoEntry: false })?.isFile() ?? false);
}

/** Reads a small file; undefined when there is none. Throws `Broken`: what cannot be read is neither missing nor damaged. */
export function readText(path: string): string | undefined {
  requireHarmless(path);
  return isFile(path) ? readable(() => readFileSync(path, "utf8")) : undefined;
}

function readable<T>(look: () => T): T {
  try {
    return look();
  } catch (error) {
    throw new Broken(refusalOf(error), error instanceof Error ? error.message : String(error));
  }
}

/** Names an error of the system: rights are missing, or the disk fails. */
export function refusalOf(error: unknown): "not-writable" | "storage-failed" {
  return FORBIDDEN.test(String(error)) ? "not-writable" : "storage-failed";
}

/** As Node says it, and as LMDB does. */
const FORBIDDEN = /\b(EACCES|EPERM)\b|Permission denied|Operation not permitted/;

function readSealed<T>(path: string): T | undefined {
  // A read can overlap the owner's write of the mark. So the file is damaged only if two reads agree.
  for (let last: string | undefined; ;) {
    const sealed = readText(path);
    if (sealed === undefined) return undefined;
    const text = unsealText(sealed);
    if (text !== undefined) return JSON.parse(text) as T;
    if (sealed === last) throw new Broken("damaged-store", `${path} is damaged. Restore the file if you have a copy`);
    last = sealed;
  }
}
