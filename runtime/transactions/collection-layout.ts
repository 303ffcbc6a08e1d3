/** Maps the ids of a collection to keys, and applies its schema to the values that are written and read. */

import { isDeepStrictEqual } from "node:util";
import { afterKey, compareKeys } from "../../actors/data/key-order.js";
import { sameValue } from "../../actors/data/value.js";
import type { Value as CoreValue } from "../../actors/transaction.js";
import {
  COLLECTION_QUERY_RULES,
  type CollectionEvent,
  type CollectionId,
  type CollectionPage,
  type CollectionQuery,
  type Schema,
  type SchemaAnswer,
} from "../api/collections.js";
import { AyesError } from "../api/errors.js";
import { DEFAULT_ENTRIES } from "../api/limits.js";
import type { Key } from "../api/operations.js";
import type { ReadResult, ScanPage, ScanQuery } from "../api/reads.js";
import type { WatchEvent } from "../api/watches.js";
import { handled } from "../async/handled-promises.js";
import { copyOf, decodeValue, encodeValue } from "../encoding/values.js";
import { describe } from "../support/json-shape.js";
import { tryOr } from "../support/thrown-values.js";
import { checkKey } from "../validation/keys.js";
import { requireOptions } from "../validation/options.js";
import { checkSchema, parsedBy } from "../validation/schemas.js";
import { requireObject } from "../validation/transactions.js";
import { type Difference, differences, HiddenFields } from "./hidden-fields.js";
import { widerScan } from "./scans.js";

/** The key after all that begin with `name/`. */
const AFTER_SLASH = "0";

/** A stamp can be the start of the day, in any time zone. */
const CURRENT_MS = 2 * 24 * 3_600_000;

type Fault = "reject" | "change" | undefined;
export type Change<T, Input> = (value: T | undefined) => Input | Promise<Input>;

/** Resolves with the keys that belong to a collection with a longer name. */
export type FindNested = (keys: readonly Key[]) => Promise<ReadonlySet<Key>>;

/** Where the values of a collection stand, and what they must be. */
export class Layout<T, Input> {
  readonly #name: string | readonly (string | number | boolean)[];
  readonly #schema: Schema<Input, T> | undefined;

  constructor(name: unknown, schema?: unknown) {
    const parts = Array.isArray(name) ? [...name] : undefined;
    const last = parts ? parts.at(-1) : name;
    if (typeof last !== "string" || last === "") {
      throw new AyesError(
        "invalid",
        `the name of a collection must be a non-empty string, or an array that ends with one, not ${describe(name)}`,
      );
    }
    this.#name = parts ?? last.replace(/\/$/, "");
    checkKey(this.#name);
    this.#schema = checkSchema(schema);
  }

  key(id: CollectionId): Key {
    if (!Number.isFinite(id) && (typeof id !== "string" || id === "")) {
      throw new AyesError("invalid", `an id must be a number or a non-empty string, not ${describe(id)}`);
    }
    return typeof this.#name === "string" ? `${this.#name}/${id}` : [...this.#name, id];
  }

  get prefix(): Key {
    return typeof this.#name === "string" ? `${this.#name}/` : this.#name;
  }

  /** Keys below another id have a longer list of parts, and belong to another collection. */
  idOf(key: Key): CollectionId | undefined {
    if (typeof key === "string") return key.slice(this.prefix.length) || undefined;
    const id = key.length === this.#name.length + 1 ? key.at(-1) : undefined;
    return typeof id === "boolean" ? undefined : id;
  }

  /** The items that belong to this collection, and not to one below it. */
  async own<Item>(items: readonly Item[], keyOf: (item: Item) => Key, findNested: FindNested): Promise<Item[]> {
    const nested = await findNested(items.map(keyOf));
    return items.filter((item) => this.idOf(keyOf(item)) !== undefined && !nested.has(keyOf(item)));
  }

  /** No query leaves the collection, so one that comes from a client can be passed on. */
  range({ start, end, after, limit, reverse }: CollectionQuery): ScanQuery {
    const number = [start, end, after].find((bound) => typeof bound === "number");
    if (number !== undefined && typeof this.#name === "string") throw numericBound(this.#name, number);
    const how = { limit, reverse };
    if (start === undefined && end === undefined && after === undefined) return { prefix: this.prefix, ...how };
    const bounds = {
      start: checkKey(this.#start(start)),
      end: checkKey(end === undefined ? this.#end : this.key(end)),
    };
    const last = after === undefined ? undefined : checkKey(this.key(after));
    if (last !== undefined && reverse && compareKeys(last, bounds.end) < 0) bounds.end = last;
    if (last !== undefined && !reverse && compareKeys(last, bounds.start) >= 0) bounds.start = afterKey(last);
    return { ...bounds, ...how };
  }

  #start(id: CollectionId | undefined): Key {
    return id === undefined ? this.prefix : this.key(id);
  }

  /** First key behind the collection: its ranges end before it. */
  get #end(): Key {
    if (typeof this.#name === "string") return `${this.#name}${AFTER_SLASH}`;
    return [...this.#name.slice(0, -1), `${this.#name.at(-1)}\0`];
  }

  /** Validates a value, and resolves with what the schema makes of it. Rejects with `invalid`. */
  async fit(value: unknown, key: Key): Promise<T> {
    return this.#accept(await this.#schema?.["~standard"].validate(value), value, key);
  }

  /** Like `fit`, for a value that will be written. It returns a promise only if the schema is asynchronous. */
  fitSoon(value: unknown, key: Key): { value: T } | Promise<T> {
    const schema = this.#schema?.["~standard"];
    if (!schema) return { value: value as T };
    const original = encodedIfValid(value);
    const answer = schema.validate(value);
    const requireStable = (output: T) =>
      this.#requireStable(output, () => (original === undefined ? value : decodeValue(original)), key);
    if (!("then" in answer)) return requireStable(this.#accept(answer, value, key));
    return handled(this.#fitLater(answer, value, key).then((output) => settled(requireStable(output))));
  }

  /** Every read validates the stored value again, so the schema must accept its own output and leave it as it is. */
  #requireStable(output: T, input: () => unknown, key: Key): { value: T } | Promise<T> {
    const stored = encodedIfValid(output);
    // The write itself refuses a value that cannot be stored.
    if (stored === undefined) return { value: output };
    const check = (fault: Fault): void => {
      if (!fault) return;
      const detail = `the schema would ${fault} its own output at the next read of ${JSON.stringify(key)}. The value was not written`;
      throw new AyesError("invalid", detail, {
        next: "convert the value before you write it, and give the collection a schema of the stored form",
      });
    };
    const fault = this.#faultOfRead(decodeValue(stored), stored, input);
    // The output can share parts with the caller's value, which may change during the wait.
    if (fault instanceof Promise) return handled(fault.then(check).then(() => decodeValue(stored) as T));
    check(fault);
    return { value: output };
  }

  /**
   * How the schema's output for `value` differs from `expected`, which is its earlier output for `input`. A difference does not count if
   * it is one between two current times, and `input` now gives it too. The result would otherwise depend on when the clock ticks.
   */
  #faultOfRead(value: unknown, expected: CoreValue, input: () => unknown): Fault | Promise<Fault> {
    const validate = (given: unknown) => (this.#schema as Schema<Input, T>)["~standard"].validate(given);
    return whenAnswered(validate(value), (answer): Fault | Promise<Fault> => {
      if (answer.issues) return "reject";
      const changed = changedPaths(answer.value, expected);
      if (changed.length === 0) return undefined;
      if (!changed.every(({ parts }) => parts.every(isCurrentTime))) return "change";
      return whenAnswered(validate(input()), (again): Fault => {
        const volatile = again.issues ? [] : changedPaths(again.value, expected);
        return changed.every(({ path }) => volatile.some((other) => other.path === path)) ? undefined : "change";
      });
    });
  }

  /**
   * Resolves with the result of an update, and with the value to store. That value keeps the fields that the schema hides, unless they
   * would change what the schema reads, as the old fields of a migration can.
   */
  async update(read: ReadResult, change: Change<T, Input>): Promise<{ changed: T; written: unknown }> {
    const stored = this.#schema && copyOf(read.value);
    const { value } = await this.read(read);
    const [seen, hidden] = [this.#schema && copyOf(value), new HiddenFields()];
    const given = hidden.untagged(await change(this.#schema ? (hidden.tagged(value, stored) as T) : value));
    const changed = await settled(this.fitSoon(given, read.key));
    const merged = this.#schema ? hidden.restore(changed, given, { seen, stored }) : changed;
    const plain = merged === changed ? undefined : encodedIfValid(changed);
    const isKept = plain && !(await this.#faultOfRead(copyOf(merged), plain, () => decodeValue(plain)));
    return { changed, written: isKept ? merged : changed };
  }

  /** If the caller has changed the value meanwhile, the answer may contain that change. The original value is then validated again. */
  async #fitLater(answer: PromiseLike<SchemaAnswer<T>>, value: unknown, key: Key): Promise<T> {
    const original = encodedIfValid(value);
    const later = await answer;
    if (original === undefined || isDeepStrictEqual(original, encodedIfValid(value)))
      return this.#accept(later, value, key);
    return this.fit(decodeValue(original), key);
  }

  fitAtOnce(value: unknown, key: Key): T {
    const fitting = this.fitSoon(value, key);
    if (fitting instanceof Promise) {
      fitting.catch(() => {});
      throw new AyesError(
        "invalid",
        "the schema validates asynchronously, but `put` is synchronous inside a transaction. Use `update` instead",
      );
    }
    return fitting.value;
  }

  #accept(answer: SchemaAnswer<T> | undefined, value: unknown, key: Key): T {
    return answer === undefined ? (value as T) : parsedBy(answer, () => `the value of ${JSON.stringify(key)}`);
  }

  async read({ value, ...result }: ReadResult): Promise<ReadResult<T>> {
    return { ...result, value: value === undefined ? undefined : await this.fit(value, result.key) };
  }

  /** The first page of a query that has entries. If keys of other collections leave it short, a wider scan from the same start fills it. */
  async page(
    query: CollectionQuery,
    findNested: FindNested,
    scan: (range: ScanQuery) => Promise<ScanPage>,
    following: (range: ScanQuery, page: ScanPage) => ScanQuery = (_range, { next }) => next as ScanQuery,
  ): Promise<CollectionPage<T>> {
    requireOptions("collection.scan", query, COLLECTION_QUERY_RULES);
    const { limit = DEFAULT_ENTRIES } = query ?? requireObject(query, "the query");
    let range = this.range(query);
    let page = await scan(range);
    let own = await this.own(page.entries, keyIn, findNested);
    while (page.next && own.length < limit) {
      const wider = widerScan(range, page);
      if (own.length > 0 && wider === page.next) break;
      range = own.length > 0 ? wider : following(range, page);
      page = await scan(range);
      own = await this.own(page.entries, keyIn, findNested);
    }
    const { next, ...about } = page;
    const entries = await Promise.all(own.slice(0, limit).map((entry) => this.#shown(entry)));
    const last = next || own.length > limit ? entries.at(-1) : undefined;
    return { ...about, entries, ...(last && { next: { ...query, after: last.id } }) };
  }

  /** Adds the id to an entry or a change of this collection, and validates its value. */
  async #shown<Item extends { key: Key; value: unknown }>(
    item: Item,
  ): Promise<Omit<Item, "value"> & { id: CollectionId; value: T }> {
    const value = item.value === undefined ? (undefined as T) : await this.fit(item.value, item.key);
    return { ...item, id: this.idOf(item.key) as CollectionId, value };
  }

  /** Resolves with undefined if the commit has changed only other collections. */
  async event({ changes, ...event }: WatchEvent, findNested: FindNested): Promise<CollectionEvent<T> | undefined> {
    const own = await this.own(changes, keyIn, findNested);
    if (own.length === 0) return undefined;
    return { ...event, changes: await Promise.all(own.map(({ key, value }) => this.#shown({ key, value }))) };
  }
}

function keyIn({ key }: { key: Key }): Key {
  return key;
}

function numericBound(name: string, bound: CollectionId): AyesError {
  const quoted = JSON.stringify(name);
  const detail = `collection ${quoted} orders its ids as text, where 1000 comes before 500, so the number ${bound} cannot be a bound. Nothing was read or deleted`;
  return new AyesError("invalid", detail, {
    next: `pass a string to compare the ids as text. A collection named [${quoted}] has other keys, and orders numbers by value`,
  });
}

function settled<T>(fitting: { value: T } | Promise<T>): T | Promise<T> {
  return fitting instanceof Promise ? fitting : fitting.value;
}

export function encodedIfValid(value: unknown): CoreValue | undefined {
  return tryOr(undefined, () => encodeValue(value));
}

function whenAnswered<T, Next>(
  answer: SchemaAnswer<T> | PromiseLike<SchemaAnswer<T>>,
  next: (answer: SchemaAnswer<T>) => Next | Promise<Next>,
): Next | Promise<Next> {
  return "then" in answer ? Promise.resolve(answer).then(next) : next(answer);
}

/** Whether this is a date, its text, or a number of seconds or milliseconds, and not far from now. */
function isCurrentTime(value: unknown): boolean {
  const ms =
    typeof value === "string"
      ? Date.parse(value)
      : Number(value instanceof Date || typeof value === "number" ? value : undefined);
  return [ms, 1000 * ms].some((time) => Math.abs(time - Date.now()) < CURRENT_MS);
}

/** The paths at which a value would be stored differently. */
function changedPaths(value: unknown, expected: CoreValue): Difference[] {
  const stored = encodedIfValid(value);
  if (stored === undefined) return [{ path: "", parts: [value] }];
  return sameValue(stored, expected) ? [] : differences(decodeValue(stored), decodeValue(expected));
}
