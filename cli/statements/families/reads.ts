/** `get`, `scan` and `keys`: reads of keys, and values as text. */

import { AyesError, asAyesError } from "../../../runtime/api/errors.js";
import { LIMITS } from "../../../runtime/api/limits.js";
import type { Check, Key, Value } from "../../../runtime/api/operations.js";
import type {
  Entry,
  KeyPage,
  Reading,
  ReadOptions,
  ReadResult,
  ScanPage,
  ScanQuery,
} from "../../../runtime/api/reads.js";
import { EXIT } from "../../terminal/exit.js";
import { harmless, paint, type Shown, type View } from "../../terminal/view.js";
import { padded, widthOf, wrapped } from "../../terminal/width.js";
import { jsonLine, valueFacts, valueLine } from "../json.js";
import { keyText } from "../key-words.js";
import { type Arguments, integerOf, keyOf } from "../parsing/arguments.js";
import { READ_OPTIONS, READ_USAGE, readOptions } from "../read-options.js";
import type { Session } from "../session.js";
import type { Family } from "../statement-family.js";
import { raw, readable } from "../value-text.js";

export type ReadStatement =
  { kind: "get"; key: Key; options: ReadOptions } | { kind: "read"; keys: Key[]; options: ReadOptions } | Listing;

/** `rest` is the part of the range that the `earlier` pages have left. */
type Listing = { options: ReadOptions; rest?: ScanQuery; earlier?: Check[] } & (
  | { kind: "scan"; query: ScanQuery }
  | { kind: "keys"; prefix: Key; limit?: number }
);

/** `isPart` marks one of several pages of a whole listing, and `sequel` reads the next one. */
type Paged = { isPart?: true; sequel?: Listing };

/** Other requests wait for a replica while it checks pages. */
const PAGES_PER_CHECK = 10;

/** A read within an open transaction: `pending` marks a value that it writes itself. */
export type Pending<T> = T & { pending?: true };
export type PendingPage = Omit<ScanPage, "entries"> & { entries: Pending<Entry>[] };

export type ReadReply =
  /** `isFile`: there is no such key, and a file of this name. */
  | { kind: "read"; read: Pending<ReadResult>; isFile?: boolean; expiresAt?: number }
  | { kind: "reads"; reads: Pending<ReadResult>[] }
  | ({ kind: "scan"; page: PendingPage; query?: ScanQuery } & Paged)
  | ({ kind: "keys"; keys: Key[]; more: boolean; prefix?: Key } & Paged);

const SHOWN = 100;

const READ_HELP = [
  "A linearizable read (the default) waits if an in-doubt transaction is writing the key.",
  "A committed read returns the last committed value immediately.",
  "Inside a transaction, a read sees that transaction's writes and does not accept --read, --replica or --deadline.",
];

export const KEY_HELP = [
  'A key is a string, or an array of strings, numbers and booleans: ["accounts",5].',
  "Array keys sort element by element, before all string keys.",
  `Quote a string key that looks like an array: '["a"]'. In a shell, pass the key as \`ayes keys\` prints it.`,
];

export const READS = {
  commands: {
    get: {
      usage: `get KEY [KEY ...] ${READ_USAGE}`,
      says: "read a key, or several keys from one snapshot",
      details: ["Reading several keys takes no locks and uses one replica.", ...READ_HELP, "", ...KEY_HELP],
      examples: ["get a", 'get ["accounts",5]', "get a --read committed --replica n2", "get a b c"],
      options: READ_OPTIONS,
      names: "key",
      namesSeveral: true,
      parse: (input) => {
        const key = input.key();
        const others = input.rest().map((token) => keyOf(token, "the key"));
        const options = readOptions(input);
        return others.length === 0 ? { kind: "get", key, options } : { kind: "read", keys: [key, ...others], options };
      },
    },
    scan: {
      usage: `scan [PREFIX] [--start KEY] [--end KEY] [--limit N] [--reverse] ${READ_USAGE}`,
      says: "read a range of keys (in a terminal, 100 by default)",
      details: [
        "Reads the keys that start with PREFIX, or those from --start (inclusive) to --end (exclusive).",
        "--reverse starts at the last key.",
        "In a pipe or with --json, it reads the whole range, with one snapshot for each 10,000 keys or 4 MiB.",
        "Each key is printed on one line, with its value as JSON.",
        "With --json, the last line describes the last page: its range, the range's version, and whether more keys exist.",
        "",
        ...READ_HELP,
      ],
      examples: [
        "scan user/",
        'scan ["accounts"] --limit 10',
        'scan --start ["accounts",5] --end ["accounts",9] --reverse',
      ],
      options: { "--start": "KEY", "--end": "KEY", "--limit": "N", "--reverse": "", ...READ_OPTIONS },
      names: "key",
      parse: (input) => ({ kind: "scan", query: queryIn(input), options: readOptions(input) }),
    },
    keys: {
      usage: `keys [PREFIX] [--limit N] ${READ_USAGE}`,
      says: "list keys in order (in a terminal, 100 by default)",
      details: ["If PREFIX is an array, lists the array keys that start with its elements."],
      examples: ["keys", "keys user/ --limit 10", 'keys ["accounts"]'],
      options: { "--limit": "N", ...READ_OPTIONS },
      names: "key",
      parse: (input) => {
        const prefix = input.takeAny();
        return {
          kind: "keys",
          prefix: prefix ? keyOf(prefix, "the prefix") : "",
          ...input.optional("limit", "--limit", (token, what) => integerOf(token, what, 1)),
          options: readOptions(input),
        };
      },
    },
  },
  handlers: {
    get: async ({ key, options }, session) => {
      const read: Pending<ReadResult> = await (session.open ?? (await session.cluster())).get(key, options);
      if (read.version !== undefined) session.remember(read.version);
      const isFile = read.value === undefined && !session.open && (await session.filesNamed([key])).length > 0;
      const expiresAt =
        read.value !== undefined && session.isAtTerminal && !session.open && (await expiryOf(read, session));
      return { kind: "read", read, ...(isFile && { isFile }), ...(expiresAt && { expiresAt }) };
    },
    read: async ({ keys, options }, session) => {
      return { kind: "reads", reads: await (session.open ?? (await session.cluster())).read(keys, options) };
    },
    scan: async (listing, session) => {
      const { query, options, rest } = listing;
      const isWhole = session.listsAll && query.limit === undefined;
      const asked = isWhole ? { ...(rest ?? query), limit: LIMITS.pageEntries } : query;
      const page = await (session.open ?? (await session.cluster())).scan(asked, options);
      return { kind: "scan", page, query, ...(isWhole && (await pagedOf(listing, [page], session))) };
    },
    keys: async (listing, session) => {
      const { prefix, options, rest } = listing;
      const isWhole = session.listsAll && listing.limit === undefined;
      const limit = listing.limit ?? (isWhole ? LIMITS.pageEntries : SHOWN);
      const reader = session.open ?? (await session.cluster());
      const pages: KeyPage[] = [];
      let next: ScanQuery | undefined = rest ?? { prefix };
      // Large keys, or the end of one of a token's prefixes, end a page early.
      for (let left = limit; next && left > 0;) {
        const page: KeyPage = await reader.keys({ ...next, limit: left }, options);
        pages.push(page);
        left -= page.keys.length;
        next = page.next;
      }
      if (!isWhole) await requireOneMoment(pages.map(checkOf), options, session);
      const paged = isWhole && (await pagedOf(listing, pages, session));
      return { kind: "keys", keys: pages.flatMap(({ keys }) => keys), more: next !== undefined, prefix, ...paged };
    },
  },
  outputs: {
    read: {
      text: (view, { read, isFile = false, expiresAt }) => readText(view, read, isFile, expiresAt),
      json: ({ read }) => [readFacts(read)],
      exit: ({ read }) => (read.value === undefined ? EXIT.refused : EXIT.done),
    },
    reads: {
      text: (view, { reads }) => readsText(view, reads),
      json: ({ reads }) => reads.map(readFacts),
      exit: ({ reads }) => (reads.some(({ value }) => value === undefined) ? EXIT.refused : EXIT.done),
    },
    scan: {
      text: (view, { page, query, isPart }) => partOf(scanText(view, page, query), isPart),
      json: ({ page, sequel }) => pageFacts(page).slice(0, sequel ? -1 : undefined),
    },
    keys: {
      text: (view, { keys, more, prefix = "", isPart }) =>
        partOf(keys.length === 0 ? { remark: noKeys({ prefix }) } : keysText(view, keys, more), isPart),
      json: ({ keys }) => keys.map((key) => ({ key })),
    },
  },
} satisfies Family<ReadStatement, ReadReply>;

/** The value is worth showing even if this second read fails. */
async function expiryOf({ key, version }: Pending<ReadResult>, session: Session): Promise<number | undefined> {
  const cluster = await session.cluster();
  const again = await cluster.snapshot({ keys: [key], expiries: true }, { read: "committed" }).catch(() => undefined);
  return (again?.entries[0]?.version === version && again?.expiries?.[0]) || undefined;
}

async function pagedOf(listing: Listing, pages: readonly Omit<KeyPage, "keys">[], session: Session): Promise<Paged> {
  const earlier = [...(listing.earlier ?? []), ...pages.map(checkOf)];
  const rest = pages.at(-1)?.next;
  if (rest) return { isPart: true, sequel: { ...listing, rest, earlier } };
  await requireOneMoment(earlier, listing.options, session);
  return listing.rest ? { isPart: true } : {};
}

function checkOf({ range, version }: Omit<KeyPage, "keys">): Check {
  return { range, is: "rangeUnchanged", version };
}

/** Each page is a snapshot of its own. An open transaction checks its pages itself. */
async function requireOneMoment(pages: readonly Check[], options: ReadOptions, session: Session): Promise<void> {
  if (pages.length < 2 || session.open) return;
  try {
    for (let at = 0; at < pages.length; at += PAGES_PER_CHECK)
      await (await session.cluster()).snapshot({ keys: [], held: pages.slice(at, at + PAGES_PER_CHECK) }, options);
  } catch (error) {
    if (asAyesError(error).code !== "check-failed") throw error;
    throw new AyesError("check-failed", "the keys have changed while they were listed, so the list is incomplete", {
      next: "list them again, use a longer prefix, or take a snapshot with `ayes export`",
    });
  }
}

/** A remark about one page would be wrong for the whole listing. */
function partOf(shown: Shown, isPart: boolean | undefined): Shown {
  const { remark: _, ...result } = shown;
  return isPart ? result : shown;
}

function queryIn(input: Arguments): ScanQuery {
  const prefix = input.takeAny();
  return {
    ...(prefix && { prefix: keyOf(prefix, "the prefix") }),
    ...input.optional("start", "--start", keyOf),
    ...input.optional("end", "--end", keyOf),
    ...input.optional("limit", "--limit", (token, what) => integerOf(token, what, 1)),
    ...input.optional("reverse", "--reverse", () => true),
  };
}

type KeyAndValue = { key: Key; value: Value | undefined; pending?: true };

function readText(view: View, read: Pending<ReadResult>, isFile: boolean, expiresAt?: number): Shown {
  if (read.value === undefined) {
    const file = isFile ? `. A file with this name exists: ${view.prefix}read ${read.key}` : "";
    const says = view.terminal ? paint(view, "dim", `(not found${file})`) : `not found: ${jsonLine(read.key)}${file}`;
    return { remark: says };
  }
  if (!view.terminal) return { result: raw(read.value) };
  const expiry = expiresAt === undefined ? undefined : `expires at ${new Date(expiresAt).toISOString()}`;
  return { result: readable(read.value) + pendingMark(view, read), ...remarks(view, [waitRemark(read), expiry]) };
}

function readsText(view: View, reads: readonly Pending<ReadResult>[]): Shown {
  const slowest = reads.find(({ waited }) => waited);
  return { result: lines(view, reads), ...remarks(view, [slowest && waitRemark(slowest)]) };
}

/** A bare "no keys" would deny the keys that the query has left out. */
function noKeys({ prefix = "", start, end }: ScanQuery): string {
  if (start !== undefined || end !== undefined) return "no keys in this range";
  return prefix === "" ? "no keys" : harmless(`no key starts with ${JSON.stringify(prefix)}`);
}

function scanText(view: View, page: PendingPage, query: ScanQuery = {}): Shown {
  const { entries, next } = page;
  const more = next && "(more keys exist: raise --limit, or use a longer prefix or --start and --end)";
  if (entries.length === 0) return remarks(view, [noKeys(query), more, waitRemark(page)]);
  return { result: lines(view, entries), ...(more && { remark: more }), ...remarks(view, [more, waitRemark(page)]) };
}

function keysText(view: View, keys: readonly Key[], more: boolean): Shown {
  const result = keys.map((key) => keyText(view, key)).join("\n");
  return { result, ...(more && { remark: "(more keys exist: raise --limit or use a longer prefix)" }) };
}

/** One line for each key and value. Values are JSON also on a pipe, because they may have tabs and line ends. */
function lines(view: View, entries: readonly KeyAndValue[]): string {
  const names = entries.map(({ key }) => keyText(view, key));
  const width = Math.min(WIDEST, Math.max(...names.map(widthOf)));
  return entries
    .map((entry, index) => {
      const name = names[index] ?? "";
      if (!view.terminal) return `${name}\t${jsonIfAny(entry.value)}`;
      const value = entry.value === undefined ? paint(view, "dim", "(not found)") : readable(entry.value);
      return wrapped(`${padded(name, width)}  ${value}${pendingMark(view, entry)}`, view.columns);
    })
    .join("\n");
}

const WIDEST = 40;

function jsonIfAny(value: Value | undefined): string {
  return value === undefined ? "" : valueLine(value);
}

function pendingMark(view: View, { pending }: { pending?: true }): string {
  return pending ? paint(view, "dim", "  (not committed yet)") : "";
}

/** Explains a slow read to a person; with --json `waited` says so. */
function waitRemark({ waited, replica }: Reading): string | undefined {
  return waited ? `(${replica} waited for an in-doubt write)` : undefined;
}

function remarks(view: View, all: readonly (string | undefined)[]): Shown {
  const said = all.filter((remark) => remark !== undefined && view.terminal);
  return said.length > 0 ? { remark: paint(view, "dim", said.join("\n")) } : {};
}

/** Without a replica when none was asked: the open transaction writes the key itself. */
function readFacts({ value, version, replica, read, waited, ...rest }: Pending<ReadResult>): object {
  const found = value !== undefined;
  return {
    ...rest,
    ...(replica !== "" && { replica, read, waited }),
    found,
    ...(found && valueFacts(value)),
    ...(version !== undefined && { version }),
  };
}

/** One object for each entry, and a last one about the page. */
function pageFacts({ entries, next, ...page }: PendingPage): object[] {
  const lines = entries.map(({ key, value, version, ...rest }) => {
    return { key, ...valueFacts(value), ...(version !== "" && { version }), ...rest };
  });
  return [...lines, { page: { ...page, more: next !== undefined, ...(next && { next }) } }];
}
