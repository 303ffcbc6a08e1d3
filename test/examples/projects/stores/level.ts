/** A database for all that is written over Level: `new LevelStore(cluster, "name")`. Its values are texts, or what Level makes of them. */

import { AbstractIterator, type AbstractIteratorOptions, AbstractLevel } from "abstract-level";
import type { Cluster, Key, ScanQuery, Store } from "ayes";

type Keys = Store | Cluster;
type Batch = ({ type: "put"; key: string; value: string } | { type: "del"; key: string })[];
type Bounds = { gt?: string; gte?: string; lt?: string; lte?: string; reverse?: boolean; limit?: number };

export class LevelStore extends AbstractLevel<string, string, string> {
  readonly #keys: Keys;
  readonly #name: string;

  constructor(keys: Keys, name: string, options: object = {}) {
    super({ encodings: { utf8: true }, has: true, seek: true, implicitSnapshots: false }, options);
    this.#keys = keys;
    this.#name = name;
  }

  async _get(key: string): Promise<string | undefined> {
    return (await this.#keys.get<string>([this.#name, key])).value;
  }

  async _getMany(keys: string[]): Promise<(string | undefined)[]> {
    return (await this.#keys.read(keys.map((key) => [this.#name, key]))).map(
      ({ value }) => value as string | undefined,
    );
  }

  async _has(key: string): Promise<boolean> {
    return (await this._get(key)) !== undefined;
  }

  async _hasMany(keys: string[]): Promise<boolean[]> {
    return (await this._getMany(keys)).map((value) => value !== undefined);
  }

  async _put(key: string, value: string): Promise<void> {
    await this.#keys.put([this.#name, key], value);
  }

  async _del(key: string): Promise<void> {
    await this.#keys.del([this.#name, key]);
  }

  /** In a function the last operation on a key counts, as Level has it. */
  async _batch(operations: Batch): Promise<void> {
    await this.#keys.transaction((t) => {
      for (const operation of operations) {
        const key = [this.#name, operation.key];
        if (operation.type === "put") t.put(key, operation.value);
        else t.del(key);
      }
    });
  }

  async _clear({ limit = -1, reverse = false, ...bounds }: Bounds): Promise<void> {
    const range = new Range(this.#name, bounds);
    if (limit === 0 || range.isEmpty) return;
    await this.#keys.clear({ ...range.query, reverse, limit: limit < 0 ? undefined : limit });
  }

  _iterator(options: AbstractIteratorOptions<string, string> & Bounds): AbstractIterator<this, string, string> {
    return new StoreIterator(this, options, this.#keys, this.#name);
  }
}

class StoreIterator<Level extends LevelStore> extends AbstractIterator<Level, string, string> {
  readonly #keys: Keys;
  readonly #reverse: boolean;
  readonly #range: Range;
  #next: ScanQuery | undefined;

  constructor(db: Level, options: AbstractIteratorOptions<string, string> & Bounds, keys: Keys, name: string) {
    super(db, options);
    this.#keys = keys;
    this.#reverse = options.reverse === true;
    this.#range = new Range(name, options);
    this.#next = this.#range.isEmpty ? undefined : this.#range.query;
  }

  async _next(): Promise<[string, string] | undefined> {
    return (await this._nextv(1))[0];
  }

  async _nextv(size: number): Promise<[string, string][]> {
    if (!this.#next) return [];
    const { entries, next } = await this.#keys.scan({
      ...this.#next,
      reverse: this.#reverse,
      limit: Math.min(size, 1000),
    });
    this.#next = next;
    return entries.map(({ key, value }) => [String(key[1]), value as string]);
  }

  _seek(target: string): void {
    const rest = this.#range.from(target, this.#reverse);
    this.#next = rest.isEmpty ? undefined : rest.query;
  }
}

/** The keys from a text on, and before another one. */
class Range {
  readonly #name: string;
  readonly #start: string;
  readonly #end: string | undefined;

  constructor(name: string, { gt, gte, lt, lte }: Bounds) {
    this.#name = name;
    this.#start = gte ?? (gt === undefined ? "" : after(gt));
    this.#end = lte === undefined ? lt : after(lte);
  }

  get query(): { start: Key; end: Key } {
    const end = this.#end === undefined ? [after(this.#name)] : [this.#name, this.#end];
    return { start: [this.#name, this.#start], end };
  }

  get isEmpty(): boolean {
    return this.#end !== undefined && compare(this.#start, this.#end) >= 0;
  }

  /** What is left of it behind a text, or in reverse before it. */
  from(target: string, reverse: boolean): Range {
    const last = after(target);
    const end = reverse && (this.#end === undefined || compare(last, this.#end) < 0) ? last : this.#end;
    const start = !reverse && compare(target, this.#start) > 0 ? target : this.#start;
    return new Range(this.#name, { gte: start, ...(end !== undefined && { lt: end }) });
  }
}

function after(text: string): string {
  return `${text}\u0000`;
}

function compare(one: string, other: string): number {
  return Buffer.compare(Buffer.from(one), Buffer.from(other));
}
