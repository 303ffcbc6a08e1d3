/** Reads keys and ranges of a database at one moment, by a single statement, and whether what was read earlier still holds. */

import { flawIn } from "../../../actors/data/check.js";
import { countIn, type RangeQuery } from "../../../actors/data/key-order.js";
import { pageOf } from "../../../actors/data/page.js";
import type { Page } from "../../../actors/message.js";
import type { Check, Entry, Key, KeyRange, Stored } from "../../../actors/transaction.js";
import { AyesError } from "../../api/errors.js";
import { SharedRuns } from "../../async/shared-runs.js";
import { scanIn } from "../../engines/fetched-entries.js";
import { belongsToFiles } from "../../engines/files/layout.js";
import type { Statement } from "../../participants/sql-branch/fragment.js";
import type { Ask, Row } from "../../participants/sql-branch/key-branch.js";
import type { Dialect, KeyTables } from "../databases/adapter.js";
import { KEYS_TABLE, keyIn } from "../databases/key-tables.js";
import type { CommitOrder } from "./commit-order.js";
import type { Moment } from "./positions.js";

/** The size of a list that fills a page in any case, and that of a whole answer. */
const PAGE_BYTES = 8 * 1024 * 1024;
const ALL_BYTES = 32 * 1024 * 1024;
/** Keys whose values are together not too large, whatever they are. */
const FEW = 16;

export type Question = {
  keys: readonly Key[];
  ranges: readonly RangeQuery[];
  checks: readonly Check[];
};
export type Found = {
  values: (Stored | undefined)[];
  pages: Page[];
  /** The check that does not hold. */
  flaw?: ReturnType<typeof flawIn>;
};

type Seen = Found & { moment: Moment };

/** Which part of the question a row answers. Ranges have the numbers from 0. */
const [TAKEN, IS_BEHIND, VALUE, VERSION] = [-4, -3, -2, -1];

/** Whether this read can share its statement with others. */
export function mayShare({ keys, ranges, checks }: Question): boolean {
  return keys.length + checks.length <= FEW && ranges.length + rangesIn(checks).length === 0;
}

export function readsFiles({ keys, ranges }: Question): boolean {
  return keys.some(belongsToFiles) || ranges.some(({ range }) => belongsToFiles(range.start ?? ""));
}

export class KeyReader {
  readonly #tables: KeyTables;
  readonly #elsewhere: Ask;
  readonly #order: CommitOrder;
  /** A statement for many keys takes a database little longer than a statement for a single key. */
  readonly #shared = new SharedRuns((wanted: readonly (Key | Check)[]) => this.#readForMany(wanted), {
    maxKeys: FEW,
    partOf: (seen, start, end) => ({ ...seen, values: seen.values.slice(start, end) }),
  });

  /** `elsewhere` asks for a transaction that keeps its own connection. */
  constructor(tables: KeyTables, order: CommitOrder, elsewhere: Ask) {
    this.#tables = tables;
    this.#elsewhere = elsewhere;
    this.#order = order;
  }

  /** With `branch`, over a connection that has a transaction already: there may be no other one. */
  async read(question: Question, branch?: Ask): Promise<Seen> {
    if (branch || !mayShare(question)) return await this.#read(question, branch);
    const { keys, checks } = question;
    const { flaw, values, pages, moment } = await this.#shared.run([...keys, ...checks]);
    // The check that has failed may be that of another read.
    return flaw && checks.length > 0 ? this.#read(question) : { values: values.slice(0, keys.length), pages, moment };
  }

  /** The result has a value for each key, and a gap for each check. */
  async #readForMany(wanted: readonly (Key | Check)[]): Promise<Seen> {
    const [keys, checks] = [
      wanted.filter((one) => typeof one === "string"),
      wanted.filter((one) => typeof one !== "string"),
    ];
    const seen = await this.#read({ keys, ranges: [], checks });
    return { ...seen, values: wanted.map((one) => (typeof one === "string" ? seen.values.shift() : undefined)) };
  }

  async #read(question: Question, branch?: Ask): Promise<Seen> {
    const ask: Ask = branch ?? ((texts) => this.#tables.ask(texts));
    const place = await this.#tables.make();
    const { dialect } = this.#tables;
    const columns = `${dialect.asText("number")} as name, ${dialect.storedText("txn")} as version, null as value, null as bytes, null as expires`;
    // Every commit appends to the change feed, so a predicate lock on its end would conflict with all of them.
    const unlocked = branch && dialect.snapshots ? ` where not ${dialect.snapshots.locksReads}` : "";
    const { answer, moment } = await this.#order.locate(async (queries) => {
      const tails = queries.map((query) => `select ${TAKEN} as part, ${columns} from (${query}) c${unlocked}`);
      const parts = [...this.#parts(question, place), ...tails];
      const rows = await ask(dialect.onPrimary(parts.join(" union all ")));
      return { answer: rows, changes: rowsOf(rows, TAKEN).map((row) => row.slice(1)) };
    }, branch);
    return { ...foundIn(question, answer, dialect), moment };
  }

  /** The newest moment. */
  async latest(): Promise<Moment> {
    return (await this.read({ keys: [], ranges: [], checks: [] })).moment;
  }

  /** Reads within a transaction, after statements that take its locks. */
  async readLocked(question: Question, locks: readonly Statement[], ask: Ask): Promise<Found> {
    const { dialect, isSingle } = this.#tables;
    const place = await this.#tables.make();
    const asked = this.#parts(question, place, dialect.latest).join(" union all ");
    const snapshots = isSingle ? undefined : dialect.snapshots;
    const table = place + KEYS_TABLE;
    const behind =
      snapshots &&
      `select ${IS_BEHIND}, ${snapshots.mayWrite(table)}, null, null, null, null where ${snapshots.isUsed}`;
    const rows = await ask([...locks, behind ? `${asked} union all ${behind}` : asked]);
    const [[, mayWrite] = []] = rowsOf(rows, IS_BEHIND);
    if (!snapshots || mayWrite === undefined) return foundIn(question, rows, dialect);
    // No statement can find keys that were added to a range since the snapshot. Another connection can, and the locks keep them as they are.
    if (question.ranges.length + rangesIn(question.checks).length > 0 || mayWrite !== "true") {
      return foundIn(question, await this.#elsewhere(dialect.onPrimary(asked)), dialect);
    }
    const { valued, versioned } = keysIn(question.keys, question.checks);
    const present = new Set([...rowsOf(rows, VALUE), ...rowsOf(rows, VERSION)].map(([, key]) => keyIn(key)));
    const absent = [...valued, ...versioned].filter((key) => !present.has(key));
    await ask([
      ...(present.size > 0 ? [snapshots.requireUnchanged(table, [...present])] : []),
      ...(absent.length > 0 ? snapshots.requireStillAbsent(table, absent) : []),
    ]);
    return foundIn(question, rows, dialect);
  }

  /** A statement for each part of the question: the part, the key, its version, its value as text or bytes, and its expiry. */
  #parts({ keys, ranges, checks }: Question, place: string, how = ""): string[] {
    const table = place + KEYS_TABLE;
    const { dialect } = this.#tables;
    const lives = `(expires is null or expires > ${dialect.now})`;
    const { valued, versioned } = keysIn(keys, checks);
    const among = (some: readonly Key[]) => {
      const encoded = some.map((key) => Buffer.from(key));
      return `encoded ${(some.length > FEW && dialect.among?.(encoded)) || `in (${encoded.map(dialect.bytes).join(", ")})`}`;
    };
    const parts: string[] = [];
    const all = `encoded, version, value, bytes, expires from ${table} where ${lives}`;
    if (valued.length > 0) {
      const rows = `select ${all} and ${among(valued)} ${how}`;
      parts.push(this.#shown(VALUE, valued.length > FEW ? this.#upTo(ALL_BYTES, rows, "asc") : rows));
    }
    const bare = `encoded, version, null as value, null as bytes from ${table} where ${lives}`;
    if (versioned.length > 0) parts.push(this.#bare(VERSION, `select ${bare} and ${among(versioned)} ${how}`));
    for (const [index, { range, limit, reverse, bare: isBare }] of ranges.entries()) {
      const order = reverse ? "desc" : "asc";
      const rest = `and ${this.#within(range)} order by encoded ${order} limit ${limit + 1} ${how}`;
      if (isBare) parts.push(this.#bare(index, `select ${bare} ${rest}`));
      else parts.push(this.#shown(index, this.#upTo(PAGE_BYTES, `select ${all} ${rest}`, order)));
    }
    const held = rangesIn(checks).map(({ range, version }) => ({
      within: this.#within(range),
      most: countIn(version) + 1,
    }));
    if (held.length > FEW) {
      // Databases need ever longer to plan many searches at once. One row too many is in one of the ranges.
      const within = held.map((one) => `(${one.within})`).join(" or ");
      const most = held.reduce((sum, one) => sum + one.most, 0);
      parts.push(this.#bare(ranges.length, `select ${bare} and (${within}) limit ${most} ${how}`));
    } else {
      for (const [index, { within, most }] of held.entries()) {
        const rows = `select ${bare} and ${within} order by encoded limit ${most} ${how}`;
        parts.push(this.#bare(ranges.length + index, rows));
      }
    }
    return parts;
  }

  #shown(part: number, rows: string): string {
    const { dialect } = this.#tables;
    const texts = `${dialect.storedText("version")} as version, ${dialect.storedText("value")} as value`;
    return `select ${part} as part, ${dialect.hex("encoded")} as name, ${texts}, ${dialect.hex("bytes")} as bytes, ${dialect.asText("expires")} as expires from (${rows}) r`;
  }

  #bare(part: number, rows: string): string {
    const { hex, storedText } = this.#tables.dialect;
    return `select ${part} as part, ${hex("encoded")} as name, ${storedText("version")} as version, null as value, null as bytes, null as expires from (${rows}) r`;
  }

  /** The first rows up to this size, and one more. */
  #upTo(bytes: number, rows: string, order: string): string {
    const { dialect } = this.#tables;
    const size = `coalesce(${dialect.size("value")}, 0) + coalesce(${dialect.size("bytes")}, 0)`;
    const before = `sum(${size}) over (order by encoded ${order} rows between unbounded preceding and 1 preceding)`;
    return `select * from (select encoded, version, value, bytes, expires, ${before} as above from (${rows}) s) s where coalesce(above, 0) <= ${bytes}`;
  }

  #within({ start, end }: KeyRange): string {
    const { dialect } = this.#tables;
    const from = start === undefined ? [] : [`encoded >= ${dialect.bytes(Buffer.from(start))}`];
    const to = end === undefined ? [] : [`encoded < ${dialect.bytes(Buffer.from(end))}`];
    return [...from, ...to].join(" and ") || "encoded is not null";
  }
}

/** The keys whose values are asked for, and those whose versions are enough. */
function keysIn(keys: readonly Key[], checks: readonly Check[]): { valued: Key[]; versioned: Key[] } {
  const compared = checks.flatMap((check) => (check.is === "equals" ? [check.key] : []));
  const valued = new Set([...keys, ...compared]);
  const versioned = checks.flatMap((check) => ("key" in check && !valued.has(check.key) ? [check.key] : []));
  return { valued: [...valued], versioned: [...new Set(versioned)] };
}

function rangesIn(checks: readonly Check[]) {
  return checks.filter((check) => check.is === "rangeUnchanged");
}

function rowsOf(rows: readonly Row[], part: number): readonly Row[] {
  return rows.filter((row) => Number(row[0]) === part);
}

function foundIn({ keys, ranges, checks }: Question, rows: readonly Row[], { idIn }: Dialect): Found {
  const stored = new Map<Key, Stored>();
  const lists = new Map<number, Entry[]>();
  let bytes = 0;
  for (const [part, key, version, value, hex, expires] of rows) {
    const place = Number(part);
    if (place === TAKEN || place === IS_BEHIND) continue;
    const entry = entryOf(key, idIn(version), value, hex);
    if (expires !== null && expires !== undefined) entry.stored.expiresAt = Number(expires);
    bytes += entry.stored.value.length;
    if (place < 0) stored.set(entry.key, entry.stored);
    else if (!lists.get(place)?.push(entry)) lists.set(place, [entry]);
  }
  if (bytes > ALL_BYTES)
    throw new AyesError("too-large", "the read would return more than 32 MiB", { next: "read fewer keys at a time" });
  // Ranges may overlap.
  const counted = rangesIn(checks).flatMap((_, index) => lists.get(ranges.length + index) ?? []);
  const checked = new Map(counted.map((entry) => [entry.key, entry]));
  const flaw = flawIn(checks, { read: (key) => stored.get(key), scan: scanIn([...checked.values()]) });
  return {
    values: keys.map((key) => stored.get(key)),
    pages: ranges.map((query, index) => pageOf(query, { scan: scanIn(lists.get(index) ?? []) })),
    ...(flaw && { flaw }),
  };
}

function entryOf(key: unknown, version: string, value: unknown, hex: unknown): Entry {
  const bytes = typeof hex === "string" ? new Uint8Array(Buffer.from(hex, "hex")) : "";
  return {
    key: keyIn(key),
    stored: { version, value: typeof value === "string" ? value : bytes },
  };
}
