/** Loads the same page of keys or files from every replica, and puts them side by side. */

import type { FilePage, FileStat } from "../../../runtime/api/files.js";
import { LIMITS } from "../../../runtime/api/limits.js";
import type { Key } from "../../../runtime/api/operations.js";
import { ask } from "../live/ask.js";
import { bytesText } from "../parts/amounts.js";
import { keyText, type Shown, valueText } from "../parts/key.js";

/** The value or file of one replica under a name. */
export type Held<Item> = { text: string; version: string; item: Item };
export type ComparedRow<Item> = { name: string; held: Record<string, Held<Item>>; differs: boolean };
/** The keys that a page shows, or the file that comes before it. */
export type PageStart = { prefix?: Key; start?: Key; end?: Key; after?: string };
export type Compared<Item> = { rows: ComparedRow<Item>[]; next: PageStart | undefined };

export type Entry = Shown & { key: Key; version: string; expiresAt?: number };
type Page = { entries: Entry[]; range: PageStart; next?: PageStart };
/** The entries of a replica, in its order. */
type Listed<Item> = { replica: string; entries: [name: string, held: Held<Item>][] };

const ROWS = 50;
/** Stands for the only source of an engine that has no replicas. */
export const THE_DATABASE = "";

function readOptions(replica: string): { read?: string; replica?: string } {
  return replica === THE_DATABASE ? {} : { read: "committed", replica };
}

/** The first replica says which keys the page is about; the others are asked for all of those. */
export async function readKeys(
  [first = THE_DATABASE, ...others]: readonly string[],
  place: PageStart,
): Promise<Compared<Entry>> {
  const page = await scan(first, place, ROWS, "true");
  const rest = others.map(async (replica) => listed(replica, await scanAll(replica, page.range)));
  return { rows: sideBySide([listed(first, page.entries), ...(await Promise.all(rest))]), next: page.next };
}

/** The committed value of one key at one replica, as text. Undefined if the key does not exist there. */
export async function readKey(replica: string, key: Key): Promise<string | undefined> {
  const [entry] = (await scan(replica, { start: key }, 1)).entries;
  return entry && json(entry.key) === json(key) ? valueText(entry) : undefined;
}

export async function hasFile(replica: string, path: string): Promise<boolean> {
  const { files } = await ask<FilePage>("v1/files", { prefix: path, limit: "1", read: "committed", replica });
  return files[0]?.path === path;
}

/** Compares a page of files. They are in the order of their paths. */
export async function readFiles(
  replicas: readonly string[],
  { prefix, after }: PageStart,
): Promise<Compared<FileStat>> {
  const query = { prefix: typeof prefix === "string" ? prefix : undefined, after };
  const [first, ...others] = await Promise.all(
    replicas.map((replica, index) => {
      const limit = String(index === 0 ? ROWS : 2 * ROWS);
      return ask<FilePage>("v1/files", { ...query, limit, ...readOptions(replica) });
    }),
  );
  if (!first) return { rows: [], next: undefined };
  const last = first.next?.after;
  const lists = [first, ...others].map(({ files }, index): Listed<FileStat> => {
    const within = files.filter(({ path }) => last === undefined || path <= last);
    return { replica: replicas[index] ?? "", entries: within.map((file) => [file.path, heldFile(file)]) };
  });
  return {
    rows: sideBySide(lists),
    next: last === undefined ? undefined : { ...(prefix !== undefined && { prefix }), after: last },
  };
}

/** Names in the order in which the replicas have them; what only a later one has comes behind what it has before it. */
function sideBySide<Item>(lists: readonly Listed<Item>[]): ComparedRow<Item>[] {
  const order: string[] = [];
  const rows = new Map<string, Record<string, Held<Item>>>();
  for (const { replica, entries } of lists) {
    let place = 0;
    for (const [name, held] of entries) {
      const known = rows.get(name);
      if (known) place = order.indexOf(name, place);
      else order.splice(place, 0, name);
      rows.set(name, { ...known, [replica]: held });
      place += 1;
    }
  }
  return order.map((name) => {
    const held = rows.get(name) ?? {};
    const [one, ...others] = lists.map(({ replica }) => held[replica]);
    return {
      name,
      held,
      differs: others.some((other) => other?.text !== one?.text || other?.version !== one?.version),
    };
  });
}

function listed(replica: string, entries: readonly Entry[]): Listed<Entry> {
  return {
    replica,
    entries: entries.map((entry) => [
      keyText(entry.key),
      { text: valueText(entry), version: entry.version, item: entry },
    ]),
  };
}

function heldFile(item: FileStat): Held<FileStat> {
  const { size, digest, version } = item;
  return { text: `${bytesText(size)}, sha256 ${digest.slice(0, 8)}…`, version, item };
}

/** A page may end early when it has some megabytes. */
async function scanAll(replica: string, place: PageStart): Promise<Entry[]> {
  const { entries, next } = await scan(replica, place, LIMITS.pageEntries);
  return next ? [...entries, ...(await scanAll(replica, next))] : entries;
}

function scan(replica: string, { prefix, start, end }: PageStart, limit: number, expiries?: "true"): Promise<Page> {
  const bounds = { prefixJson: json(prefix), startJson: json(start), endJson: json(end) };
  return ask("v1/scan", { ...bounds, limit: String(limit), expiries, ...readOptions(replica) });
}

function json(key: Key | undefined): string | undefined {
  return key === undefined ? undefined : JSON.stringify(key);
}
