/**
 * Finds the free pages of an LMDB file, from the list that LMDB keeps of them.
 *
 * A large value needs pages side by side. The library tells how many pages are free, and not how they lie: whether a
 * value fits into a file that cannot grow shows only here. The layout is that of LMDB's data version 2.
 */

import { closeSync, openSync, readSync } from "node:fs";

export type FreePages = {
  count: number;
  /** The lengths of the runs of pages that the next commit may use. */
  runs: number[];
};

type Run = { first: number; length: number };
/** What the last commit says. `first`: the page that says it. */
export type Meta = { pageSize: number; pages: number; commit: number; root: bigint; first: Buffer };
/** The pages that one commit has freed. */
type Freed = { commit: number; runs: Run[] };

const MAGIC = 0xbeefc0de;
const DATA_VERSION = 2;
export const HEAD_BYTES = 24;
export const NODE_BYTES = 8;
/** Offsets in the first two pages, each of which says where the trees of one commit begin. */
const AT = { magic: 24, version: 28, pageSize: 48, freeRoot: 88, lastPage: 144, commit: 152 };
export const META_BYTES = 160;
const NO_ROOT = 0xffff_ffff_ffff_ffffn;
/** The flag of a page that only points to others. */
const BRANCH = 0x01;
/** The flag of a node whose data has pages of its own. */
const APART = 0x01;

/** Pages that commits before `oldest` have freed can be used again: no reader needs them. */
export function freePages(file: number, oldest: number): FreePages {
  const freed = freedIn(file, newestMeta(file));
  const usable = freed.flatMap(({ commit, runs }) => (commit < oldest ? runs : []));
  return { count: countOf(freed), runs: joined(usable).map(({ length }) => length) };
}

/** How many bytes of a store's file are in use, and up to where. */
export function usedBytes(path: string): { held: number; end: number } {
  const file = openSync(path, "r");
  try {
    const meta = newestMeta(file);
    if (!meta) return { held: 0, end: 0 };
    const { pages, pageSize } = meta;
    return { held: (pages - countOf(freedIn(file, meta))) * pageSize, end: pages * pageSize };
  } finally {
    closeSync(file);
  }
}

const commitNumber = Buffer.alloc(8);

/** Whether any process has committed after this commit. LMDB writes commit N to meta page N mod 2. */
export function hasCommitAfter(file: number, pageSize: number, commit: number): boolean {
  const read = readSync(file, commitNumber, 0, commitNumber.length, ((commit + 1) % 2) * pageSize + AT.commit);
  return read < commitNumber.length || numberAt(commitNumber, 0) !== commit - 1;
}

export function newestMeta(file: number): Meta | undefined {
  const first = bytesAt(file, 0, META_BYTES);
  const pageSize = first.readUInt32LE(AT.pageSize);
  const metas = [first, bytesAt(file, pageSize, META_BYTES)].filter(
    (page) => page.readUInt32LE(AT.magic) === MAGIC && (page.readUInt32LE(AT.version) & 0xffff) === DATA_VERSION,
  );
  const [newest] = metas.sort((left, right) => numberAt(right, AT.commit) - numberAt(left, AT.commit));
  if (!newest) return undefined;
  const root = newest.readBigUInt64LE(AT.freeRoot);
  return {
    pageSize,
    pages: numberAt(newest, AT.lastPage) + 1,
    commit: numberAt(newest, AT.commit),
    root,
    first: newest,
  };
}

/** Nothing where the list is damaged: the library says so itself when it needs the list. */
function freedIn(file: number, meta: Meta | undefined): Freed[] {
  if (!meta || meta.root === NO_ROOT) return [];
  try {
    return [...listsBelow(Number(meta.root), file, meta, new Set())];
  } catch (error) {
    if (error instanceof RangeError) return [];
    throw error;
  }
}

function* listsBelow(number: number, file: number, meta: Meta, seen: Set<number>): Iterable<Freed> {
  const { pageSize } = meta;
  if (seen.has(number)) throw new RangeError(`the list of free pages has a cycle at page ${number}`);
  seen.add(number);
  const page = bytesAt(file, number * pageSize, pageSize);
  const isBranch = (page.readUInt16LE(18) & BRANCH) !== 0;
  const end = HEAD_BYTES + page.readUInt16LE(20);
  for (let at = HEAD_BYTES; at < end; at += 2) {
    const node = HEAD_BYTES + page.readUInt16LE(at);
    const [low, flags] = [page.readUInt32LE(node), page.readUInt16LE(node + 4)];
    if (isBranch) {
      yield* listsBelow(low + flags * 2 ** 32, file, meta, seen);
      continue;
    }
    const key = node + NODE_BYTES;
    const data = key + page.readUInt16LE(node + 6);
    const isApart = (flags & APART) !== 0;
    const list = isApart
      ? bytesAt(file, numberAt(page, data) * pageSize + HEAD_BYTES, low)
      : page.subarray(data, data + low);
    yield { commit: numberAt(page, key), runs: runsIn(list) };
  }
}

/** A list begins with its length. A negative number says how many pages begin at the next one. */
export function runsIn(list: Buffer): Run[] {
  const runs: Run[] = [];
  const end = numberAt(list, 0);
  for (let index = 1; index <= end; index += 1) {
    const entry = numberAt(list, 8 * index);
    if (entry > 0) runs.push({ first: entry, length: 1 });
    if (entry >= 0) continue;
    index += 1;
    runs.push({ first: numberAt(list, 8 * index), length: -entry });
  }
  return runs;
}

function joined(runs: Run[]): Run[] {
  const whole: Run[] = [];
  for (const { first, length } of runs.sort((left, right) => left.first - right.first)) {
    const last = whole.at(-1);
    if (last && last.first + last.length === first) last.length += length;
    else whole.push({ first, length });
  }
  return whole;
}

function countOf(freed: readonly Freed[]): number {
  return freed.reduce((sum, { runs }) => runs.reduce((count, { length }) => count + length, sum), 0);
}

export function numberAt(bytes: Buffer, position: number): number {
  return bytes.readInt32LE(position + 4) * 2 ** 32 + bytes.readUInt32LE(position);
}

function bytesAt(file: number, position: number, length: number): Buffer {
  const bytes = Buffer.alloc(length);
  readSync(file, bytes, 0, length, position);
  return bytes;
}
