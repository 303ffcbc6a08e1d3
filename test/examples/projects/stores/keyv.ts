/** Keeps what Keyv caches, for all programs that share the store: `new Keyv({ store: new KeyvStore(cluster) })`. */

import { EventEmitter } from "node:events";
import type { Cluster, Store } from "ayes";
import type { KeyvStoreAdapter } from "keyv";

export class KeyvStore extends EventEmitter implements KeyvStoreAdapter {
  readonly opts: object = {};
  /** Set by Keyv, which begins each key with it. */
  namespace?: string | undefined;
  readonly #keys: Store | Cluster;
  readonly #prefix: string;

  constructor(keys: Store | Cluster, prefix = "keyv/") {
    super();
    this.#keys = keys;
    this.#prefix = prefix;
  }

  async get(key: string): Promise<never> {
    return (await this.#keys.get(this.#prefix + key)).value as never;
  }

  async getMany(keys: string[]): Promise<never[]> {
    const found = await this.#keys.read(keys.map((key) => this.#prefix + key));
    return found.map(({ value }) => value as never);
  }

  async set(key: string, value: string, ttlMs?: number): Promise<void> {
    await this.#keys.put(this.#prefix + key, value, ttlMs ? { ttlMs } : {});
  }

  async delete(key: string): Promise<boolean> {
    return (await this.#keys.del(this.#prefix + key, { existed: true })).existed === true;
  }

  async clear(): Promise<void> {
    const prefix = this.#prefix + (this.namespace === undefined ? "" : `${this.namespace}:`);
    await this.#keys.clear(prefix === "" ? { all: true } : { prefix });
  }
}
