/** Reads keys and ranges of etcd at one revision, if all checks hold at it. */

import { flawIn } from "../../../actors/data/check.js";
import { afterKey, countIn, isWithin, type RangeQuery } from "../../../actors/data/key-order.js";
import { pageOf } from "../../../actors/data/page.js";
import type { Page } from "../../../actors/message.js";
import type { Check, Entry, Key, Stored } from "../../../actors/transaction.js";
import { AyesError, asAyesError } from "../../api/errors.js";
import type { ReadAnswer } from "../../encoding/results.js";
import { scanIn } from "../../engines/fetched-entries.js";
import type { EtcdClient } from "../../network/etcd/client.js";
import type { AskOptions } from "../../network/etcd/gateway.js";
import type { Action, Condition, EtcdEntry, Found } from "../../network/etcd/messages.js";
import { areaOf, entryOf, keyAt, LATEST } from "./key-layout.js";
import type { History } from "./restore-detection.js";
import { expiryOf, storedIn } from "./values.js";
import { type Known, placeOf } from "./version-cache.js";

const TRIES = 3;
/** Reads in one request. */
const BATCH = 100;
const FIRST_CHUNK = 32;
const CHUNK_MOST = 1000;
/** The size of an answer that is aimed at, and the size of a list that fills a page in any case. */
const CHUNK_BYTES = 4 * 1024 * 1024;
const PAGE_BYTES = 8 * 1024 * 1024;
const ALL_BYTES = 32 * 1024 * 1024;

export type Question = {
  keys: readonly Key[];
  ranges: readonly RangeQuery[];
  checks: readonly Check[];
  withinMs?: number;
};

/** `flaw`: the check that does not hold. `unchanged`: that nothing on which the checks rest has changed since. */
export type Moment = Pick<ReadAnswer, "values" | "pages" | "position"> & {
  flaw?: ReturnType<typeof flawIn>;
  unchanged: readonly Check[];
  mark: string;
};

export class Moments {
  readonly #etcd: EtcdClient;
  readonly #known: Known;
  readonly #history: History;

  constructor(etcd: EtcdClient, known: Known, history: History) {
    this.#etcd = etcd;
    this.#known = known;
    this.#history = history;
  }

  /** Begins again when etcd has compacted what it was about to read, or was restored meanwhile. */
  async read(question: Question): Promise<Moment> {
    for (let tries = 1; ; tries += 1) {
      try {
        return await this.#read(question);
      } catch (error) {
        if (asAyesError(error).code !== "watch-too-old" || tries === TRIES) throw error;
      }
    }
  }

  async #read({ keys, ranges, checks, withinMs }: Question): Promise<Moment> {
    if (checks.length > 0) await this.#history.confirm();
    const held = this.#known.conditions(checks);
    const quick =
      held && held.length <= BATCH ? await this.#look(keys, ranges, new Reader(this.#etcd, held, withinMs)) : undefined;
    if (quick) return { ...quick.answer, unchanged: checks };
    // Something has changed, or is not known here: the checks are read themselves.
    const checked = checks.flatMap((check) => ("key" in check ? [check.key] : []));
    const counted = checks.flatMap((check) => {
      return "range" in check ? [{ range: check.range, limit: countIn(check.version) + 1, reverse: false }] : [];
    });
    const look = await this.#look([...keys, ...checked], [...ranges, ...counted], new Reader(this.#etcd, [], withinMs));
    if (!look) throw new AyesError("unavailable", "etcd returned no result for the read");
    const { answer, lists } = look;
    const values = new Map(checked.map((key, index) => [key, answer.values[keys.length + index]]));
    // The ranges of the checks can overlap, and a version counts each key once and in order.
    const byKey = new Map(lists.slice(ranges.length).flatMap((list) => list.map((entry) => [entry.key, entry])));
    const flaw = flawIn(checks, { read: (key) => values.get(key), scan: scanIn([...byKey.values()]) });
    return {
      values: answer.values.slice(0, keys.length),
      pages: answer.pages.slice(0, ranges.length),
      position: answer.position,
      mark: answer.mark,
      unchanged: checks.map((check) => ("key" in check ? unchangedAt(check.key, values.get(check.key)) : check)),
      ...(flaw && { flaw }),
    };
  }

  /** Undefined when the conditions do not hold. */
  async #look(keys: readonly Key[], ranges: readonly RangeQuery[], reader: Reader) {
    const gets = keys.map((key): Action => ({ get: entryOf(key) }));
    const found = await reader.all([...gets, ...ranges.map((query) => firstOf(query))]);
    if (!found) return undefined;
    const { revision: position, mark } = reader;
    this.#history.note(reader);
    const values = keys.map((key, index) => this.#stored(key, found[index]));
    const lists: Entry[][] = [];
    const pages: Page[] = [];
    for (const [index, query] of ranges.entries()) {
      const entries = await reader.rest(query, found[keys.length + index] as Seen);
      this.#known.noteEntries(entries);
      const list = entries.map((entry) => ({ key: keyOf(entry), stored: storedIn(entry.value) }));
      const page = pageOf(query, { scan: scanIn(list) });
      const inside = entries.filter((entry) => isWithin(keyOf(entry), page.covered));
      this.#known.noteRange(page.covered, page.version, position, inside);
      lists.push(list);
      pages.push(page);
    }
    return { answer: { values, pages, position, mark }, lists };
  }

  #stored(key: Key, { entries: [entry], last }: Seen = NOTHING): Stored | undefined {
    if (!entry) {
      this.#known.noteAbsent(key, last);
      return undefined;
    }
    this.#known.noteEntries([entry]);
    const [stored, expiresAt] = [storedIn(entry.value), expiryOf(entry)];
    return Number.isFinite(expiresAt) ? { ...stored, expiresAt } : stored;
  }
}

/** That a key is as it was seen. */
export function unchangedAt(key: Key, stored: Stored | undefined): Check {
  return stored ? { key, is: "version", version: stored.version } : { key, is: "absent" };
}

/** What was found and has not expired. `last`: the last entry, whether it has or not. */
type Seen = Found & { last: EtcdEntry | undefined };
const NOTHING: Seen = { entries: [], more: false, last: undefined };

/** Reads at the revision of its first answer, and leaves out what had expired when it began. */
class Reader {
  readonly #etcd: EtcdClient;
  readonly #conditions: readonly Condition[];
  readonly #how: AskOptions;
  readonly #begunAt = Date.now();
  revision = 0;
  mark = "";
  #bytes = 0;

  constructor(etcd: EtcdClient, conditions: readonly Condition[], withinMs: number | undefined) {
    this.#etcd = etcd;
    this.#conditions = conditions;
    this.#how = { isRepeatable: true, withinMs };
  }

  async all(actions: readonly Action[]): Promise<Seen[] | undefined> {
    const found: Seen[] = [];
    for (let start = 0; start === 0 || start < actions.length; start += BATCH) {
      const asked = [...actions.slice(start, start + BATCH), { get: LATEST }];
      const isFirst = this.revision === 0;
      const revised = isFirst ? asked : asked.map((action) => ({ ...action, revision: this.revision }));
      const answer = await this.#etcd.transact({ if: isFirst ? this.#conditions : [], do: revised }, this.#how);
      if (!answer.held) return undefined;
      const mark = answer.found.pop()?.entries[0]?.value ?? "";
      if (isFirst) Object.assign(this, { revision: answer.revision, mark });
      else if (mark !== this.mark) throw new AyesError("watch-too-old");
      found.push(...answer.found.map((some) => this.#seen(some)));
      for (const { entries } of answer.found) this.#count(entries);
    }
    return found;
  }

  /** All that a page of the range may need: one entry more than it holds. */
  async rest({ range, limit, reverse }: RangeQuery, first: Seen): Promise<EtcdEntry[]> {
    const entries = [...first.entries];
    let { more, last } = first;
    while (more && last && entries.length <= limit && sizeOf(entries.slice(0, -1)) < PAGE_BYTES) {
      const mostly = Math.floor((CHUNK_BYTES * Math.max(1, entries.length)) / sizeOf([last, ...entries]));
      // Many that have expired may stand between two that have not.
      const wanted = Math.max(1, Math.min(CHUNK_MOST, mostly, Math.max(FIRST_CHUNK, limit + 1 - entries.length)));
      const rest = reverse ? { ...range, end: keyOf(last) } : { ...range, start: afterKey(keyOf(last)) };
      const [next = NOTHING] = (await this.all([actionFor({ range: rest, limit: wanted, reverse })])) ?? [];
      entries.push(...next.entries);
      ({ more, last } = next);
    }
    return entries;
  }

  #seen({ entries, more }: Found): Seen {
    return { entries: entries.filter((entry) => expiryOf(entry) > this.#begunAt), more, last: entries.at(-1) };
  }

  #count(entries: readonly EtcdEntry[]): void {
    this.#bytes += sizeOf(entries);
    if (this.#bytes > ALL_BYTES)
      throw new AyesError("too-large", "the read would return more than 32 MiB", { next: "read fewer keys at a time" });
  }
}

function firstOf({ limit, ...query }: RangeQuery): Action {
  return actionFor({ ...query, limit: Math.min(limit + 1, FIRST_CHUNK) });
}

function actionFor({ range, limit, reverse }: RangeQuery): Action {
  const { key, end } = placeOf(areaOf(range.start), range);
  return { get: key, end, limit, reverse };
}

function keyOf({ key }: EtcdEntry): Key {
  return keyAt(key);
}

function sizeOf(entries: readonly EtcdEntry[]): number {
  return entries.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
}
