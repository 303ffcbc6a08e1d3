/** Counts the time that a transaction function has left. Transfers of files stop the clock. */

import type { Moving } from "../addons/folders/staging.js";
import type { LimitedTraffic } from "../encoding/file-sources.js";

/** The least that a transfer has to move in each such time to count as one, as for bodies over HTTP. */
const FLOW_BYTES = 64 * 1024;
const FLOW_WITHIN_MS = 60_000;

export class FunctionDeadline {
  /** Transfers of the function that are under way. */
  readonly #transfers = new Set<unknown>();
  #isRunning = false;
  #leftMs: number;
  /** The instant that `#leftMs` is of. */
  #at = performance.now();
  /** Bytes that were transferred since then. */
  #bytes = 0;

  readonly #signal: AbortSignal | undefined;

  /** When the signal is aborted, time is up. */
  constructor(withinMs: number, signal?: AbortSignal) {
    this.#leftMs = withinMs;
    this.#signal = signal;
  }

  /** Milliseconds left; 0 or less when time is up. */
  get leftMs(): number {
    if (this.#signal?.aborted) return 0;
    const sinceMs = performance.now() - this.#at;
    const isSpared = this.#isRunning && this.#transfers.size > 0;
    return this.#leftMs - (isSpared ? Math.max(0, sinceMs - FLOW_WITHIN_MS) : sinceMs);
  }

  /** Whether the time is up for another reason than a cancellation. */
  get hasExpired(): boolean {
    return this.leftMs <= 0 && !this.#signal?.aborted;
  }

  /** The deadline for a call, in whole milliseconds. */
  get restMs(): number {
    return Math.max(1, Math.ceil(this.leftMs));
  }

  /** The deadline for a read: a little shorter, so that the function still hears why there is no answer. */
  get readMs(): number {
    return Math.max(1, Math.floor(this.leftMs - Math.min(100, this.leftMs / 4)));
  }

  /** The result of the work, or `late` when time is up first. */
  async during<Value, Late>(running: Promise<Value>, late: Late): Promise<Value | Late> {
    this.#settle();
    this.#isRunning = true;
    let timer: NodeJS.Timeout | undefined;
    let immediate: NodeJS.Immediate | undefined;
    let look = () => {};
    let isLate = false;
    // After a stall, the earlier timeouts of the function's own calls must come first, because they name what it waited for.
    const lookLast = (): void => {
      isLate = this.leftMs <= 0;
      immediate = setImmediate(look);
    };
    const first = new Promise<Value | Late>((resolve, reject) => {
      running.then((value) => resolve(isLate ? late : value), reject);
      look = () => {
        if (this.leftMs <= 0) resolve(late);
        else timer = setTimeout(lookLast, this.restMs);
      };
      look();
    });
    this.#signal?.addEventListener("abort", look);
    try {
      return await first;
    } finally {
      clearTimeout(timer);
      clearImmediate(immediate);
      this.#signal?.removeEventListener("abort", look);
      this.#settle();
      this.#isRunning = false;
    }
  }

  /** Stops the clock during this work, once that moves more than a few bytes. */
  readonly moving: Moving = (work) => {
    const transfer = {};
    let all = 0;
    const count = (bytes: number) => {
      all += bytes;
      if (all >= FLOW_BYTES) this.#begin(transfer);
      this.#count(bytes);
    };
    return this.#until(work(count), transfer);
  };

  /** The same file traffic, during which the clock stops. */
  sparing(traffic: LimitedTraffic): LimitedTraffic {
    return {
      maxBytes: traffic.maxBytes,
      beginUpload: async (options) => {
        const id = await traffic.beginUpload(options);
        this.#begin(id);
        return id;
      },
      upload: async (id, bytes) => {
        await traffic.upload(id, bytes);
        this.#count(bytes.length);
      },
      endUpload: (id, options) => this.#until(traffic.endUpload(id, options), id),
      dropUpload: (id) => this.#until(traffic.dropUpload(id), id),
      openFile: async (path, options) => {
        const file = await traffic.openFile(path, options);
        this.#begin(file.id);
        return file;
      },
      readFile: async (id, position) => {
        const bytes = await traffic.readFile(id, position);
        this.#count(bytes.length);
        return bytes;
      },
      closeFile: (id) => this.#until(traffic.closeFile(id), id),
    };
  }

  #begin(transfer: unknown): void {
    if (this.#transfers.has(transfer)) return;
    this.#settle();
    this.#transfers.add(transfer);
  }

  #count(bytes: number): void {
    this.#bytes += bytes;
    if (this.#bytes >= FLOW_BYTES) this.#settle();
  }

  /** The transfer ends with this work. */
  async #until<T>(work: Promise<T>, transfer: unknown): Promise<T> {
    try {
      return await work;
    } finally {
      this.#settle();
      this.#transfers.delete(transfer);
    }
  }

  #settle(): void {
    this.#leftMs = this.leftMs;
    this.#at = performance.now();
    this.#bytes = 0;
  }
}
