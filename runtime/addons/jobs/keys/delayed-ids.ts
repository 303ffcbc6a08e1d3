/**
 * Tells whether a delayed job with some id can exist in a cluster, without reading all delayed jobs each time. A missing index entry
 * proves nothing, because a large transaction leaves the entries out. So this process remembers the ids of a large backlog, and follows
 * the changes to it. With 100,000 delayed jobs, a `get` of an unknown id then takes about 10 ms instead of 500 ms.
 */

import { Hash } from "../../../../actors/data/hash.js";
import { asAyesError } from "../../../api/errors.js";
import { LIMITS } from "../../../api/limits.js";
import type { Key } from "../../../api/operations.js";
import type { Store } from "../../../api/store.js";
import type { ChangesPage } from "../../../api/watches.js";
import { Semaphore } from "../../../async/semaphore.js";
import type { KeyAccess } from "../job-store.js";
import { entriesOf } from "../key-requests.js";
import { allOf, idIn } from "./layout.js";

/** A smaller backlog is searched directly. */
const MIN_BACKLOG = 100;
/** The ids take about 40 bytes each, and are dropped when they have not been needed for this long. */
const KEPT_MS = 10 * 60_000;

type ClusterKeys = Pick<KeyAccess, "snapshot"> & Pick<Store, "changes">;

const remembered = new WeakMap<ClusterKeys, Map<string, DelayedIds>>();

/** False proves that the job was not among the delayed jobs without a priority at some moment during the call. */
export async function mayBeDelayed(
  keys: Pick<KeyAccess, "snapshot" | "isCluster">,
  queue: string,
  id: string,
): Promise<boolean> {
  if (!keys.isCluster) return true;
  const cluster = keys as ClusterKeys;
  const queues = remembered.getOrInsertComputed(cluster, () => new Map<string, DelayedIds>());
  const prefix = allOf("waiting", queue, "then");
  if (!queues.has(queue)) {
    const [page] = (await keys.snapshot({ scans: [{ prefix, limit: MIN_BACKLOG, values: false }] })).pages;
    if (!page?.next) return page?.entries.some(({ key }) => idIn(key) === id) ?? false;
  }
  const ids = queues.getOrInsertComputed(queue, () => new DelayedIds(cluster, prefix, () => queues.delete(queue)));
  return ids.has(id);
}

class DelayedIds {
  readonly #keys: ClusterKeys;
  readonly #prefix: string;
  readonly #expiry: NodeJS.Timeout;
  readonly #updates = new Semaphore(1);
  #hashes = new Set<number>();
  /** The hashes include all changes up to here. */
  #position: string | undefined;

  constructor(keys: ClusterKeys, prefix: string, forget: () => void) {
    this.#keys = keys;
    this.#prefix = prefix;
    this.#expiry = setTimeout(forget, KEPT_MS).unref();
  }

  async has(id: string): Promise<boolean> {
    this.#expiry.refresh();
    const { position } = await this.#keys.changes();
    return this.#updates.run(async () => {
      if (!(await this.#follow(numberOf(position)))) await this.#scan(position);
      return this.#hashes.has(hashOf(id));
    });
  }

  /** Resolves with false if a scan is needed, or is cheaper than the changes up to `target`. */
  async #follow(target: number): Promise<boolean> {
    if (this.#position === undefined || target - numberOf(this.#position) > this.#hashes.size) return false;
    try {
      while (numberOf(this.#position) < target) {
        const query = { since: this.#position, prefix: this.#prefix, limit: LIMITS.changes, deadlineMs: 1 };
        const page: ChangesPage = await this.#keys.changes(query);
        // A replica that lags behind has nothing new.
        if (page.position === this.#position) return false;
        for (const { changes } of page.events) this.#apply(changes);
        this.#position = page.position;
      }
      return true;
    } catch (error) {
      if (asAyesError(error).code === "closed") throw error;
      // The changes may no longer be retained. In an outage, the scan fails too.
      return false;
    }
  }

  /** A job that gets another due time is deleted and put in one commit. */
  #apply(changes: readonly { key: Key; value?: unknown }[]): void {
    for (const { key, value } of changes) if (value === undefined) this.#hashes.delete(hashOf(idIn(key)));
    for (const { key, value } of changes) if (value !== undefined) this.#hashes.add(hashOf(idIn(key)));
  }

  /** The pages are later than `position`. Applying a change that they already show does no harm. */
  async #scan(position: string): Promise<void> {
    const hashes = new Set<number>();
    const scan = { prefix: this.#prefix, limit: LIMITS.pageEntries, values: false };
    for await (const { key } of entriesOf(this.#keys, scan)) hashes.add(hashOf(idIn(key)));
    [this.#hashes, this.#position] = [hashes, position];
  }
}

function hashOf(id: string): number {
  return new Hash().text(id).digest();
}

/** A position of a cluster ends with the number of its commit. */
function numberOf(position: string): number {
  return Number(position.slice(position.lastIndexOf(".") + 1));
}
