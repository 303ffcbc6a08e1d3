/** Makes a provisional file: commits its deletions first, and then writes its bytes while it keeps postponing them. */

import { AyesError } from "../../api/errors.js";
import { UPLOAD_IDLE_MS } from "../../api/limits.js";
import { unlessAborted } from "../../async/abort-signals.js";
import { SingleFlight } from "../../async/single-flight.js";
import type { Source } from "../../encoding/source.js";
import { mustBe } from "../../validation/expectations.js";
import type { JobChange, KeyAccess } from "../jobs/job-store.js";
import { commitChanges, type Deletions } from "./deletions.js";
import { checkPortableKey, type Headers, type Storage, storageFailure, tooLarge, untilAborted } from "./storage.js";

const ID_CHARACTERS = 16;
const RENEWALS_PER_EXPIRY = 4;
const FINAL: readonly string[] = ["no-content", "closed"];

type Parts = { keys: KeyAccess; storage: Storage; deletions: Deletions; closing: AbortSignal };
type Terms = { id: unknown; expiresMs: number; maxBytes: number | undefined };

export class Provisional {
  readonly id: string;
  readonly key: string;
  readonly #parts: Parts;
  readonly #expiresMs: number;
  readonly #maxBytes: number | undefined;
  readonly #controller = new AbortController();
  readonly #renewal = new SingleFlight();
  /** When the latest commit of the deletions began, and when the source last delivered a chunk, by `performance.now()`. */
  #renewedAt = 0;
  #progressAt = 0;
  #size = 0;

  /** A key that is used twice could lose its second file to a late deletion of the first, so each key contains a new id. */
  constructor(parts: Parts, keyOf: unknown, { id, expiresMs, maxBytes }: Terms) {
    if (typeof keyOf !== "function") throw mustBe("the first argument", "a function from an id to a key", keyOf);
    if (typeof id !== "string" || id.length < ID_CHARACTERS)
      throw mustBe(
        "the result of newId",
        `a unique string of at least ${ID_CHARACTERS} characters, such as a UUID`,
        id,
      );
    this.id = id;
    this.key = parts.storage.checkKey(checkPortableKey(keyOf(id)));
    if (!this.key.includes(id)) throw mustBe("a new key", "made from the id that its function gets", this.key);
    this.#parts = parts;
    this.#expiresMs = expiresMs;
    this.#maxBytes = maxBytes;
  }

  /** Commits the deletions. To postpone them, `first` withdraws those that are stored. */
  async reserve(...first: JobChange[]): Promise<void> {
    const [{ keys, deletions }, startedAt] = [this.#parts, performance.now()];
    await commitChanges(keys, ...first, ...deletions.ofProvisional(this.key, this.#expiresMs, this.#maxBytes));
    this.#renewedAt = startedAt;
  }

  requireFit(size: number): void {
    if (this.#maxBytes !== undefined && size > this.#maxBytes) throw tooLarge(this.key, this.#maxBytes);
  }

  /** Resolves with the size of the file. The caller must stop the source. */
  async write(source: Source, headers: Headers, given: AbortSignal | undefined): Promise<number> {
    const cancel = (): never => {
      const error = new AyesError("cancelled", undefined, { next: "upload the file again if it is still needed" });
      this.#controller.abort(Object.assign(error, { cause: given?.reason }));
      throw error;
    };
    if (given?.aborted) cancel();
    await unlessAborted(given, this.reserve(), cancel);
    const { closing, storage } = this.#parts;
    try {
      const storing = unlessAborted(closing, this.#store(source, headers), () =>
        this.#controller.abort(closing.reason),
      );
      await unlessAborted(given, storing, cancel);
      this.#controller.signal.throwIfAborted();
      storage.written.set(this.key, this.#size);
      return this.#size;
    } catch (error) {
      const { aborted, reason } = this.#controller.signal;
      await this.#abandon();
      throw aborted ? reason : storageFailure(storage, "write", this.key, error);
    }
  }

  async #store(source: Source, headers: Headers): Promise<void> {
    const { signal } = this.#controller;
    const everyMs = Math.min(this.#expiresMs, UPLOAD_IDLE_MS) / RENEWALS_PER_EXPIRY;
    const timer = setInterval(() => this.#tick(source), everyMs);
    this.#progressAt = performance.now();
    const writing = this.#parts.storage.write(this.key, { chunks: this.#chunksOf(source), ...headers }, signal);
    await untilAborted(signal, writing).finally(() => clearInterval(timer));
    await this.#renewal.running?.catch(() => undefined);
    signal.throwIfAborted();
    // If the process was frozen, the file may have arrived after its deletion.
    if (performance.now() - this.#renewedAt >= this.#expiresMs / 2) await this.#renew();
  }

  /** The error of a source is the application's own, and reaches it unchanged. */
  async *#chunksOf(source: Source): AsyncGenerator<Uint8Array> {
    try {
      for await (const chunk of source) {
        this.#progressAt = performance.now();
        this.#size += chunk.length;
        this.requireFit(this.#size);
        yield chunk;
        this.#progressAt = performance.now();
      }
    } catch (error) {
      this.#controller.abort(error);
      throw error;
    }
  }

  /** The progress within a request to the storage is not visible, so such a request gets `UPLOAD_IDLE_MS`. */
  #tick({ state }: Source): void {
    const isSource = state === "waiting";
    const limitMs = isSource ? Math.min(this.#expiresMs, UPLOAD_IDLE_MS) : UPLOAD_IDLE_MS;
    if (performance.now() - this.#progressAt > limitMs) {
      const what = isSource ? "its source has delivered nothing" : `${this.#parts.storage.label} has not responded`;
      this.#controller.abort(this.#expired(`${what} for ${limitMs} ms`));
    } else {
      // The next tick retries after an outage. If the outage lasts, the renewal at the end of the write reports it.
      this.#renew().catch((error: AyesError) => FINAL.includes(error.code) && this.#controller.abort(error));
    }
  }

  #renew(): Promise<void> {
    const refusal = (): AyesError => this.#expired("its deletion has begun");
    return this.#renewal.run(() => this.reserve({ ...this.#parts.deletions.withdrawal([this.key]), refusal }));
  }

  /** Has the file deleted now, even if its first deletion has run already. If this commit fails, the stored jobs delete it later. */
  async #abandon(): Promise<void> {
    await this.#renewal.running?.catch(() => undefined);
    await commitChanges(this.#parts.keys, ...this.#parts.deletions.ofFailedWrite(this.key)).catch(() => undefined);
  }

  #expired(reason: string): AyesError {
    const detail = `the upload of ${JSON.stringify(this.key)} has expired, because ${reason}. The file will be deleted`;
    return new AyesError("no-content", detail, { next: "upload the file again, or raise expiresMs" });
  }
}
