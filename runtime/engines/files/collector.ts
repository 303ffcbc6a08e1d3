/**
 * FILE3. Deletes the chunks that no file needs. The collector replaces a header only if it is unchanged since no mark was found, and the
 * commit that adds the first mark requires the header and rewrites it. So one of the two fails, whatever their clocks say.
 */

import { marksOf } from "../../../actors/data/file.js";
import { prefixRange } from "../../../actors/data/key-order.js";
import type { Check, ClientOperation, Entry, KeyRange } from "../../../actors/transaction.js";
import { AyesError } from "../../api/errors.js";
import { Rounds } from "../../async/background-loop.js";
import { within } from "../../async/deadline.js";
import type { LoopHealth } from "../../diagnostics/outages.js";
import type { FileBackend } from "./backend.js";
import { chunksOf, firstKeys, HEADERS, putHeader, TOMBSTONES } from "./layout.js";

const ROUND_MS = 5 * 60_000;
const CLOSE_MS = 2000;
const PAGE = 1000;
/** The uploads in one transaction. Each needs up to three of etcd's 128 operations. */
const BATCH = 32;
const DISCARDED_MOST = 10_000;

export class Collector {
  readonly #backend: FileBackend;
  readonly #health: LoopHealth;
  readonly #rounds = new Rounds(() => this.#round());
  readonly #discarded: string[] = [];
  #isClosed = false;

  constructor(backend: FileBackend, health: LoopHealth) {
    this.#backend = backend;
    this.#health = health;
  }

  wake(afterMs: number = ROUND_MS): void {
    this.#rounds.wake(afterMs);
  }

  /** Ends the grace period of an upload that no transaction has taken. This also finds chunks that arrived after their collection. */
  discard(upload: string): void {
    // During an outage the list must not grow for ever. An upload that it lacks is collected after its grace period.
    if (this.#discarded.length < DISCARDED_MOST) this.#discarded.push(upload);
    this.wake(0);
  }

  /** It waits only briefly for an engine that is unavailable, because any other process can finish the round. */
  close(): Promise<unknown> {
    this.#isClosed = true;
    return within(CLOSE_MS, this.#rounds.close());
  }

  async #round(): Promise<number> {
    if (!this.#backend.isReady()) return ROUND_MS;
    try {
      while (this.#discarded.length > 0 && !this.#isClosed) {
        const headers = this.#discarded.slice(0, BATCH).map((upload) => putHeader(upload, 0));
        await this.#commit(headers, []);
        this.#discarded.splice(0, headers.length);
      }
      for await (const headers of this.#due(HEADERS)) await this.#examine(headers);
      for await (const tombstones of this.#due(TOMBSTONES)) await this.#delete(tombstones);
      this.#health.reset();
      return ROUND_MS;
    } catch (error) {
      return this.#isClosed ? ROUND_MS : this.#health.failed(error);
    }
  }

  async *#due(prefix: string): AsyncGenerator<Entry[]> {
    for (let range: KeyRange = prefixRange(prefix); !this.#isClosed;) {
      const [page] = (await this.#backend.reader()([], [{ range, limit: PAGE, reverse: false }])).pages;
      const due = page?.entries.filter(({ stored }) => Number(stored.value) <= Date.now()) ?? [];
      while (due.length > 0 && !this.#isClosed) yield due.splice(0, BATCH);
      if (!page?.more) return;
      range = { ...range, start: page.covered.end };
    }
  }

  /** An upload with marks loses only its header, so the cost of a round does not grow with the number of files. */
  async #examine(headers: readonly Entry[]): Promise<void> {
    const uploads = headers.map(({ key }) => key.slice(HEADERS.length));
    const marks = uploads.map((upload) => firstKeys(marksOf(upload), 1));
    const { pages } = await this.#backend.reader()([], marks);
    const unneeded = uploads.filter((_, index) => pages[index]?.entries.length === 0);
    const tombstones = unneeded.map((upload): ClientOperation => ({ op: "put", key: TOMBSTONES + upload, value: "0" }));
    await this.#commit(tombstones, headers);
  }

  async #delete(tombstones: readonly Entry[]): Promise<void> {
    for (const { key } of tombstones) {
      if (this.#isClosed) return;
      await this.#backend.deleteChunks(chunksOf(key.slice(TOMBSTONES.length)));
    }
    await this.#commit([], tombstones);
  }

  /** Commits only if the entries to delete are unchanged. If a commit or another collector was in the way, a later round tries again. */
  async #commit(puts: readonly ClientOperation[], deleted: readonly Entry[]): Promise<void> {
    const result = await this.#backend.commit(
      [...puts, ...deleted.map(({ key }): ClientOperation => ({ op: "del", key }))],
      deleted.map(({ key, stored: { version } }): Check => ({ key, is: "version", version })),
    );
    if ("why" in result && !["check-failed", "conflict"].includes(result.why.code)) throw AyesError.ofResult(result);
  }
}
