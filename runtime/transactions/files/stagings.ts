/** Uploads the contents of files for all attempts of one transaction function. A retry does not upload the same content again. */

import { AyesError, asAyesError, type Why } from "../../api/errors.js";
import type { FileTraffic, StagedContent, WriteFileOptions } from "../../api/files.js";
import { UPLOAD_IDLE_MS } from "../../api/limits.js";
import type { Operation } from "../../api/operations.js";
import { requireDeclared, type Sent, send, uploadLost } from "../../encoding/file-sources.js";
import type { Source } from "../../encoding/source.js";
import type { Engine, FunctionFiles } from "../../engines/engine.js";
import { flawOf } from "../../engines/retries.js";
import type { Branches } from "../../participants/branches.js";
import { hasField } from "../../validation/file-operations.js";
import type { FunctionDeadline } from "../function-deadline.js";
import { isStaged } from "./files.js";
import { FunctionSources } from "./function-sources.js";

type Store = (ids: readonly string[]) => Promise<void>;

/** `current` returns the branches of the function's attempt. All transfers stop the clock of the deadline. */
export function stagingsFor(
  { capabilities }: Engine,
  deadline: FunctionDeadline,
  current: () => Branches | undefined,
): Stagings {
  let own: FunctionFiles | undefined;
  const traffic = async (): Promise<FileTraffic> => {
    own ??= capabilities.functionFiles?.(current);
    return deadline.sparing(own?.traffic ?? capabilities.files);
  };
  const store: Store = (ids) => deadline.moving(async (count) => own?.store(ids, count));
  return new Stagings(traffic, capabilities.functionFiles && store);
}

export class Stagings {
  readonly #traffic: () => Promise<FileTraffic>;
  readonly #store: Store | undefined;
  readonly #sent = new WeakMap<Source, Promise<Sent>>();
  readonly #staged: StagedContent[] = [];
  #sources: FunctionSources | undefined;
  #firstStagedAt: number | undefined;
  #isOver = false;

  constructor(traffic: () => Promise<FileTraffic>, store?: Store) {
    this.#store = store;
    this.#traffic = traffic;
  }

  /** The sources of the function, also those for attached folders. */
  get sources(): FunctionSources {
    this.#sources ??= new FunctionSources();
    return this.#sources;
  }

  async send(source: Source, options: WriteFileOptions): Promise<Sent> {
    const known = this.#sent.get(source);
    if (known) {
      const sent = await known;
      requireDeclared(sent, options);
      return sent;
    }
    const sending = this.#send(source, options);
    this.#sent.set(source, sending);
    // After a failure, another write can read the source again, or gets the reason why it cannot.
    sending.catch(() => this.#sent.delete(source));
    return sending;
  }

  async #send(source: Source, options: WriteFileOptions): Promise<Sent> {
    const traffic = await this.#traffic();
    const upload: FileTraffic["upload"] = async (id, bytes) => {
      if (this.#isOver)
        throw new AyesError("invalid", "the transaction function ended before the upload of a file had finished");
      await traffic.upload(id, bytes);
    };
    const sent = await send({ ...traffic, upload }, source, options);
    if (isStaged(sent)) {
      this.#staged.push(sent);
      this.#firstStagedAt ??= performance.now();
    }
    if (this.#isOver) await this.release();
    return sent;
  }

  /** Has the engine store the contents that it has held back while the function ran. Resolves with the reason of a transient failure. */
  store(written: () => readonly Operation[]): Promise<Why | undefined> | undefined {
    if (!this.#store || this.#staged.length === 0) return undefined;
    const ids = written().flatMap((one) =>
      hasField(one, "content") && isStaged(one.content) ? [one.content.staged] : [],
    );
    return this.#store([...new Set(ids)]).then(
      () => undefined,
      (error: unknown) => flawOf(error) ?? Promise.reject(error),
    );
  }

  /** The error to report for a refused commit. A repeated call cannot help if the caller staged the content, or if it has expired. */
  explain(error: unknown, operations: readonly Operation[]): unknown {
    if (this.#firstStagedAt === undefined || asAyesError(error).code !== "no-content") return error;
    const own = new Set(this.#staged.map(({ staged }) => staged));
    const isForeign = (operation: Operation): boolean =>
      hasField(operation, "content") && isStaged(operation.content) && !own.has(operation.content.staged);
    const mayHaveExpired = performance.now() - this.#firstStagedAt >= UPLOAD_IDLE_MS;
    return mayHaveExpired || operations.some(isForeign) ? error : uploadLost(error);
  }

  /** The uploads and downloads to use. */
  traffic(): Promise<FileTraffic> {
    return this.#traffic();
  }

  /** Must be called before the function is retried. */
  endAttempt(): void {
    this.#sources?.endAttempt();
  }

  /** Ends the streams, and releases what no transaction has taken, when the function has ended for good. */
  release(): Promise<void> | undefined {
    this.#isOver = true;
    this.#sources?.stop();
    return this.#staged.length > 0 ? this.#drop(this.#staged.splice(0)) : undefined;
  }

  async #drop(staged: readonly StagedContent[]): Promise<void> {
    const traffic = await this.#traffic();
    await Promise.all(staged.map(({ staged: id }) => traffic.dropUpload(id).catch(() => undefined)));
  }
}
