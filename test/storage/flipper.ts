/**
 * Flips one bit in a copy of a store, and compares the answers of its owner and its readers with a `Map`. It then writes into every
 * part of the store, and prints a line for each flip. It is a program of its own, so that a signal ends only this process.
 */

import { cpSync, existsSync, readFileSync, rmSync, writeFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { Random } from "../../cli/prove/simulation/random.js";
import { fileOf } from "../../storage/lmdb/environment.js";
import { PageReader } from "../../storage/lmdb/page-reader.js";
import { openLmdb } from "../../storage/open-lmdb.js";
import { StoreReader } from "../../storage/reader.js";
import type { Storage } from "../../storage/storage.js";
import { prepared, put } from "../contract/records.js";

const [top = "", seed, first, end] = process.argv.slice(2);
const PAGE = 4096;
const keyOf = (index: number) => `stock/${String(index).padStart(4, "0")}`;
// Every second key is absent. Most rows take 64 bytes, so that one bit can turn a pointer into that of another row.
const placed = Array.from({ length: 400 }, (_, index) =>
  put(keyOf(2 * index), index % 50 === 0 ? "x".repeat(5000) : String(index).padStart(36, "0")),
);
const waiting = [put(keyOf(10), "new", "t2"), put(keyOf(11), "new", "t2"), put(keyOf(12), undefined, "t2")];
const model = new Map([...placed, ...waiting].map(({ key, value }) => [key, value]));
const entries = [...model].filter(([, value]) => value !== undefined).sort(([a], [b]) => (a < b ? -1 : 1));
const records = ["a", "b", "c"].map(prepared);
const reach = { clock: 777, begin: 0 };

function opened(folder: string): Storage {
  return openLmdb({ folder, identity: { cluster: "abc", node: "n1" }, create: true, scrubbed: true });
}

function fill(folder: string): void {
  const draft = join(top, "draft");
  for (const writes of [placed, waiting]) {
    const storage = opened(draft);
    Array.from(storage.replay());
    storage.commit({ records: [], writes, reach });
    if (writes === waiting) {
      for (const record of records) storage.commit({ records: [record], writes: [] });
      storage.settle();
      cpSync(draft, folder, { recursive: true });
    }
    storage.close();
  }
}

/** Headers, pointers and the row `progress` take few bytes, so each kind of place is drawn equally often. */
function placesIn(bytes: Buffer): number[][] {
  const span = (from: number, to: number) => Array.from({ length: to - from }, (_, index) => from + index);
  const [headers, pointers, rows, nodes, branches, progress] = [
    span(0, 0),
    span(0, 0),
    span(0, 0),
    span(0, 0),
    span(0, 0),
    span(0, 0),
  ];
  for (let at = 2 * PAGE; at < bytes.length; at += PAGE) {
    const [kind = 0, lower = 0, upper = 0] = [18, 20, 22].map((offset) => bytes.readUInt16LE(at + offset));
    if (bytes.readUInt32LE(at) !== at / PAGE) continue;
    headers.push(...span(at, at + 24));
    if (kind !== 1 && kind !== 2) continue;
    for (let pointer = at + 24; pointer < at + 24 + lower; pointer += 2) {
      const node = at + 24 + bytes.readUInt16LE(pointer);
      nodes.push(...span(node, node + 8));
    }
    pointers.push(...span(at + 24, at + 24 + lower));
    const isMain = bytes.subarray(at, at + PAGE).includes("progress");
    (isMain ? progress : kind === 1 ? branches : rows).push(...span(at + 24 + upper, at + PAGE));
  }
  return [headers, pointers, rows, nodes, branches, progress, [...span(0, 160), ...span(PAGE, PAGE + 160)]];
}

function* questionsFor(
  reader: Pick<StoreReader, "get" | "scan">,
  random: Random,
): Iterable<[string, () => unknown, unknown]> {
  for (let index = 0; index < 800; index += 1)
    yield [`get ${index}`, () => reader.get(keyOf(index))?.value, model.get(keyOf(index))];
  for (let index = 0; index < 800; index += 3) {
    const [start, end, reverse] = [keyOf(index), keyOf(index + random.whole(0, 9)), random.chance(0.5)];
    const within = entries.filter(([key]) => key >= start && key < end);
    const limit = random.pick([1, 100]);
    const scan = () => reader.scan({ start, end }, limit, reverse).map(({ key, stored }) => [key, stored.value]);
    yield [`scan ${start} ${end} ${limit} ${reverse}`, scan, (reverse ? within.reverse() : within).slice(0, limit)];
  }
  yield ["count", () => reader.scan({}, 1000).length, entries.length];
}

/** Deletes a run of keys, so that leaves merge with neighbors that nothing writes, and puts some others. */
function rewrite(owner: Storage, random: Random) {
  const first = random.whole(0, 600);
  const deletions = Array.from({ length: 200 }, (_, index) => put(keyOf(first + index), undefined, "t3"));
  const puts = [100, 301, 500].map((step) => put(keyOf((first + 200 + step) % 800), "x".repeat(900), "t3"));
  owner.commit({ records: [], writes: [...deletions, ...puts] });
  owner.stats();
  owner.close();
  return { errors: 0, wrong: [] };
}

function judge(folder: string, random: Random) {
  const verdict = { errors: 0, wrong: [] as string[] };
  const ask = (who: string, [what, answer, right]: [string, () => unknown, unknown]) => {
    try {
      if (!isDeepStrictEqual(answer(), right)) verdict.wrong.push(`${who}: ${what}`);
    } catch {
      verdict.errors += 1;
    }
  };
  try {
    const owner = opened(folder);
    const log = Array.from(owner.replay());
    // A write that comes first meets the damage before any read has.
    if (random.chance(0.5)) return rewrite(owner, random);
    ask("owner", ["log", () => [log, owner.reach], [records, reach]]);
    for (const question of questionsFor(owner, random)) ask("owner", question);
    for (const [who, tables] of [["native", undefined] as const, ["pages", new PageReader(folder)] as const]) {
      const reader = new StoreReader(folder, new Set(), tables);
      if (!reader.renew(0)) throw new Error("the reader gives no answer");
      for (const question of questionsFor(reader, random)) ask(who, question);
      reader.close();
    }
    owner.close();
  } catch {
    verdict.errors += 1;
  }
  return { errors: verdict.errors, wrong: verdict.wrong.slice(0, 3) };
}

const whole = join(top, "whole");
if (!existsSync(whole)) fill(whole);
const pristine = readFileSync(fileOf(whole));
const places = placesIn(pristine);
for (let flip = Number(first); flip < Number(end); flip += 1) {
  const random = new Random(Number(seed), String(flip));
  const [folder, bytes, at] = [join(top, String(flip)), Buffer.from(pristine), random.pick(random.pick(places))];
  // Flip 0 changes nothing.
  if (flip > 0) bytes.writeUInt8(bytes.readUInt8(at) ^ (1 << random.whole(0, 7)), at);
  cpSync(whole, folder, { recursive: true });
  writeFileSync(fileOf(folder), bytes);
  writeSync(1, `${JSON.stringify({ flip, at, ...judge(folder, random) })}\n`);
  rmSync(folder, { recursive: true });
}
process.exit(0);
