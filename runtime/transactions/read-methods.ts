/** The read methods of a store, which are all made of `snapshot`. A thread that has attached to a cluster has only these. */

import { AyesError } from "../api/errors.js";
import { LIMITS } from "../api/limits.js";
import type { Check, Key, Value } from "../api/operations.js";
import type {
  Entry,
  KeyPage,
  ReadOptions,
  ReadResult,
  ScanAllOptions,
  ScanPage,
  ScanQuery,
  Snapshot,
  SnapshotQuery,
} from "../api/reads.js";
import { grouped } from "../support/text.js";
import { checkKey } from "../validation/keys.js";
import { requireRecord } from "../validation/options.js";
import { checkScan } from "../validation/reads.js";
import { entriesOf, isQuery, keyPageOf, pageOfOneSnapshot, scanOfOneMoment } from "./scans.js";

/** The read methods. `Cluster` documents their guarantees. */
export abstract class ReadMethods {
  abstract snapshot(query: SnapshotQuery, options?: ReadOptions): Promise<Snapshot>;

  /** Reads one key. `value` is undefined if the key does not exist. */
  async get<T = Value>(key: Key, options?: ReadOptions): Promise<ReadResult<T>> {
    checkKey(key);
    const { entries } = await this.snapshot({ keys: [key] }, options);
    return entries[0] as ReadResult<T>;
  }

  /** Reads up to 1,000 keys from one consistent snapshot. */
  async read<T = Value>(keys: readonly Key[], options?: ReadOptions): Promise<ReadResult<T>[]> {
    return (await this.snapshot({ keys }, options)).entries as ReadResult<T>[];
  }

  /** Reads one page of a range from a consistent snapshot. */
  async scan<T = Value>(query: ScanQuery = {}, options?: ReadOptions): Promise<ScanPage<T>> {
    checkScan(query);
    return pageOfOneSnapshot(query, (asked) => this.snapshot(asked, options)) as Promise<ScanPage<T>>;
  }

  /** Iterates over all entries of a range, page by page. */
  scanAll<T = Value>(query?: ScanQuery, given: ScanAllOptions = {}): AsyncIterable<Entry<T>> {
    requireRecord("scanAll", given);
    const { oneMoment, ...options } = given ?? {};
    const scan = oneMoment
      ? scanOfOneMoment((asked) => this.snapshot(asked, options))
      : (page?: ScanQuery) => this.scan(page, options);
    return entriesOf(query, scan) as AsyncIterable<Entry<T>>;
  }

  /** Reads one page of the keys in a range, without their values. */
  keys(query: ScanQuery, options?: ReadOptions): Promise<KeyPage>;
  /** Returns the keys that start with `prefix`, in order. `limit` is 1 to 10,000. Without it, 10,000 keys or more reject with `too-large`. */
  keys(prefix?: Key, limit?: number): Promise<Key[]>;
  async keys(asked?: Key | ScanQuery, how?: number | ReadOptions): Promise<Key[] | KeyPage> {
    if (!isQuery(asked)) return how === undefined ? this.#allKeys(asked) : this.listKeys(asked, how as number);
    const options = how as ReadOptions | undefined;
    return keyPageOf(await pageOfOneSnapshot({ ...asked, values: false }, (query) => this.snapshot(query, options)));
  }

  async #allKeys(prefix: Key | undefined): Promise<Key[]> {
    const keys = await this.listKeys(prefix, LIMITS.pageEntries);
    if (keys.length < LIMITS.pageEntries) return keys;
    const detail = `at least ${grouped(keys.length)} keys start with ${JSON.stringify(prefix ?? "")}, which is too many for one list`;
    throw new AyesError("too-large", detail, { next: "read pages with keys({ prefix }), or pass a limit" });
  }

  /** The first keys with a prefix. Large values can end a page early, so each further page checks the earlier ones. */
  async listKeys(prefix: Key | undefined, limit: number): Promise<Key[]> {
    const held: Check[] = [];
    const keys: Key[] = [];
    for (let query: ScanQuery | undefined = { prefix, limit }; query;) {
      const { pages } = await this.snapshot({ scans: [{ ...query, values: false }], held });
      const { entries, range, version, next } = pages[0] as ScanPage;
      keys.push(...entries.map(({ key }) => key));
      held.push({ range, is: "rangeUnchanged", version });
      query = keys.length < limit ? next : undefined;
    }
    return keys.slice(0, limit);
  }
}
