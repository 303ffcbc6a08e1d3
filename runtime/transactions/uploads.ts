/** Implements `Uploads`: checks the arguments of each call, and adds its change to the transaction that the caller has named. */

import { randomBytes } from "node:crypto";
import { isSynchronous } from "../addons/databases/application-transaction.js";
import type { JobDraft } from "../addons/jobs/job-draft.js";
import type { Jobs } from "../addons/jobs/jobs.js";
import { DAY_MS } from "../addons/jobs/policy.js";
import { checkDuration } from "../addons/jobs/validation.js";
import { commitChanges, Deletions, deletionIn, queueOf, type Send } from "../addons/uploads/deletions.js";
import { Keeping } from "../addons/uploads/keeping.js";
import { Provisional } from "../addons/uploads/provisional.js";
import { Storage, storageFailure } from "../addons/uploads/storage.js";
import { Sweeper } from "../addons/uploads/sweeper.js";
import { AyesError } from "../api/errors.js";
import type { FileSource } from "../api/files.js";
import { LIMITS } from "../api/limits.js";
import type { BlobLike, Swept, Uploads } from "../api/uploads.js";
import { checkSignal } from "../async/abort-signals.js";
import { within } from "../async/deadline.js";
import { handled } from "../async/handled-promises.js";
import { isInside } from "../async/nesting.js";
import { Source } from "../encoding/source.js";
import type { Engine } from "../engines/engine.js";
import { tryOr } from "../support/thrown-values.js";
import { mustBe } from "../validation/expectations.js";
import { checkType } from "../validation/file-operations.js";
import { checkInteger, checkMs } from "../validation/numbers.js";
import { requireObject } from "../validation/transactions.js";
import { Attempt } from "./attempt.js";
import { jobTransactionOf } from "./job-transaction.js";

const MIN_EXPIRES_MS = 1000;
const CHANGED_KEYS = 1000;
const FIRST_CHECK_MS = 5000;
const OF_UPLOADS = ["newId", "detectCopies"];
const OF_RESERVE = ["expiresMs", "maxBytes"];
const randomId = (): string => randomBytes(16).toString("hex");

export class StoreUploads implements Uploads {
  readonly name: string;
  readonly #engine: Engine;
  readonly #jobs: Jobs;
  readonly #storage: Storage;
  readonly #deletions: Deletions;
  readonly #sweeper: Sweeper;
  readonly #newId: () => unknown;

  /** The calls with one name share a sweeper, because an application may make that call for each request. */
  constructor(engine: Engine, jobs: Jobs, name: string, storage: unknown, options: unknown = {}) {
    const queue = queueOf(name);
    if (!(storage instanceof Storage))
      throw new AyesError(
        "invalid",
        "the second argument of uploads() must be the result of s3(), disk() or customStorage()",
      );
    const { newId = randomId, detectCopies } = requireObject(options, "the options of uploads()", OF_UPLOADS);
    if (typeof newId !== "function") throw mustBe("newId", "a function such as randomUUID", newId);
    if (detectCopies !== undefined && typeof detectCopies !== "boolean")
      throw mustBe("detectCopies", "true or false", detectCopies);
    this.#sweeper = jobs.background(queue, () => new Sweeper(jobs, name, storage, detectCopies ?? true));
    if (detectCopies === !this.#sweeper.detectsCopies)
      throw mustBe("detectCopies", `the same as in the first call for the uploads "${name}"`, detectCopies);
    this.name = name;
    this.#engine = engine;
    this.#jobs = jobs;
    // The method of the global `crypto` throws without its object.
    this.#newId = () => (newId === globalThis.crypto?.randomUUID ? crypto.randomUUID() : newId());
    this.#storage = this.#sweeper.storages.add(name, storage);
    this.#deletions = new Deletions(name, this.#storage);
    jobs.store.prepare?.();
  }

  async write(keyOf: unknown, given: FileSource | BlobLike, options: unknown = {}): ReturnType<Uploads["write"]> {
    const blob = isBlob(given) ? given : undefined;
    const source = Source.of((blob?.stream() ?? given) as FileSource);
    source.drainsRequest = true;
    try {
      const fields = [...OF_RESERVE, "type", "signal", "parameters"];
      const { type = "", signal, parameters = {}, ...terms } = requireObject(options, "the options", fields);
      const file = this.#provisional("write", keyOf, terms);
      const headers = {
        type: type === "" ? undefined : checkType(type),
        ownType: blob && tryOr(undefined, () => checkType(blob.type)),
        parameters: { ...requireObject(parameters, "parameters") },
      };
      this.#storage.checkWrite?.(headers.parameters);
      file.requireFit(blob?.size ?? 0);
      await this.#prepare();
      const size = await file.write(source, headers, signal === undefined ? undefined : checkSignal(signal));
      return { id: file.id, key: file.key, size };
    } catch (error) {
      this.#sweeper.expect();
      throw error;
    } finally {
      source.stop();
    }
  }

  async reserve(keyOf: unknown, options: unknown = {}): ReturnType<Uploads["reserve"]> {
    const file = this.#provisional("reserve", keyOf, requireObject(options, "the options", OF_RESERVE));
    await this.#prepare();
    await this.#storage.prepare?.(file.key).catch((error: unknown) => {
      throw storageFailure(this.#storage, "reserve", file.key, error);
    });
    await file.reserve();
    return { id: file.id, key: file.key };
  }

  #provisional(call: string, keyOf: unknown, { expiresMs = DAY_MS, maxBytes }: Record<string, unknown>): Provisional {
    requireOwnCommit(call, "call it before the transaction, and call keep() inside");
    const { closing, newKeys } = this.#sweeper;
    const parts = { keys: this.#jobs.keys, storage: this.#storage, deletions: this.#deletions, closing };
    const file = new Provisional(parts, keyOf, {
      id: this.#newId(),
      expiresMs: checkMs(expiresMs, "expiresMs", MIN_EXPIRES_MS, LIMITS.ttlMs),
      maxBytes: maxBytes === undefined ? undefined : checkInteger(maxBytes, "maxBytes", 0, Number.MAX_SAFE_INTEGER),
    });
    if (newKeys.get(file.key)) throw mustBe("the result of newId", "a new id for each call", file.id);
    newKeys.set(file.key, true);
    return file;
  }

  /** The commit that follows reports a database that is unavailable, and the sweeper repeats a check that has failed. */
  async #prepare(): Promise<void> {
    await this.#storage.identify();
    await within(FIRST_CHECK_MS, this.#sweeper.firstCheck.get()).catch(() => undefined);
  }

  keep(key: unknown, options: unknown = {}): Promise<void> {
    return this.#call("keep", options, [], ({ transaction }) => {
      if (typeof key !== "string") throw mustBe("the key of a file", "a string", key);
      return this.#change(transaction, [key], []);
    });
  }

  delete(key: unknown, options: unknown = {}): Promise<void> {
    return this.#call("delete", options, ["delayMs"], ({ transaction, delayMs = 0 }) =>
      this.#change(transaction, [], [...keysIn([key])], delayMs),
    );
  }

  replace(before: unknown, after: unknown, options: unknown = {}): Promise<void> {
    return this.#call("replace", options, [], ({ transaction }) => {
      const [old, fresh] = [keysIn([before].flat()), keysIn([after].flat())];
      const [kept, deleted] = [[...fresh].filter((key) => !old.has(key)), [...old].filter((key) => !fresh.has(key))];
      if (kept.length + deleted.length <= CHANGED_KEYS) return this.#change(transaction, kept, deleted);
      const detail = `one call of replace() can keep and delete at most ${CHANGED_KEYS} files. Nothing was written`;
      throw new AyesError("too-large", detail, { next: "make several calls in the transaction" });
    });
  }

  /** The transaction gets the change before this waits for anything, because the transaction can end during a wait. */
  #change(transaction: unknown, kept: string[], deleted: string[], delayMs: unknown = 0): Promise<void> | undefined {
    if (kept.length + deleted.length === 0) return undefined;
    const keys = deleted.map((key) => this.#storage.checkKey(key));
    const canWait = transaction === undefined || transaction instanceof Attempt || !isSynchronous(transaction);
    const { sends, ready } = this.#deletions.requested(keys, checkDuration(delayMs, "delayMs"), canWait);
    const keeping = kept.length > 0 ? new Keeping(this.#deletions, kept) : undefined;
    const expect = (): undefined => void (sends.length > 0 && this.#sweeper.expect());
    if (transaction === undefined) return this.#commit(keeping, sends, ready).then(expect);
    if (!(transaction instanceof Attempt))
      return this.#inApplication(transaction, keeping, sends, ready)?.then(expect) ?? expect();
    this.#draftOf(transaction).onEnd(expect);
    return Promise.all([this.#inFunction(transaction, keeping, sends), ready]).then(() => undefined);
  }

  async #commit(keeping: Keeping | undefined, sends: readonly Send[], versions: unknown): Promise<void> {
    await Promise.all([keeping?.confirm(), this.#prepare(), versions]);
    await commitChanges(this.#jobs.keys, ...(keeping ? [keeping.withdrawal] : []), ...sends);
  }

  #inApplication(
    transaction: unknown,
    keeping: Keeping | undefined,
    sends: readonly Send[],
    versions: unknown,
  ): Promise<void> | undefined {
    const [{ writer }, jobs] = [this.#jobs.store, sends.map(({ job }) => job)];
    let ready: Promise<unknown> | undefined;
    if (isSynchronous(transaction)) keeping?.confirmNow();
    else if (keeping || versions || this.#storage.id === undefined)
      ready = handled(Promise.all([keeping?.confirm(), this.#storage.identify(), versions]));
    return keeping
      ? writer.withdrawIn(transaction, keeping.withdrawal, jobs, ready)
      : writer.sendIn(transaction, jobs, ready);
  }

  /** The commit decides. The earlier check of the jobs lets the function catch the refusal. */
  async #inFunction(t: Attempt, keeping: Keeping | undefined, sends: readonly Send[]): Promise<void> {
    // The getter throws if the function has ended, which a deletion must notice too.
    const branches = t.openBranches;
    if (!keeping) {
      for (const send of sends) t.jobDraft.addUndoable(send);
      // The deletions are part of the transaction now, so the call must not reject. Without an id, they name the label.
      return void (await this.#storage.identify()?.catch(() => undefined));
    }
    const [view, { withdrawal }] = [jobTransactionOf(t, this.#engine, branches), keeping];
    const check = async (): Promise<void> => {
      if (!(await this.#jobs.store.writer.mayWithdraw(view, withdrawal))) throw withdrawal.refusal();
      await keeping.confirm();
    };
    await t.jobDraft.withdraw(withdrawal, sends, check);
  }

  async discard(given: unknown): Promise<boolean> {
    requireOwnCommit("discard", "call it after the transaction");
    const { queue, ids } = this.#deletions.withdrawal([...keysIn([given])], ["not-kept"]);
    const [job] = ids.length > 0 ? await this.#jobs.store.reader.get(queue, ids) : [];
    if (job?.state !== "waiting") return false;
    try {
      await commitChanges(this.#jobs.keys, ...this.#deletions.ofDiscarded(deletionIn(job)));
    } catch (error) {
      if (error instanceof AyesError && error.code === "not-found") return false;
      throw error;
    }
    this.#sweeper.expect();
    return true;
  }

  async sweep(): Promise<Swept> {
    requireOwnCommit("sweep", "call it after the transaction");
    return this.#sweeper.sweep();
  }

  /** Like `send`, the call writes or throws before it returns if the application's transaction is synchronous. */
  #call(
    call: string,
    options: unknown,
    fields: readonly string[],
    work: (options: Record<string, unknown>) => Promise<void> | undefined,
  ): Promise<void> {
    const { transaction } = Object(options);
    try {
      if (transaction === undefined) requireOwnCommit(call, "pass { transaction: t }");
      return Promise.resolve(work(requireObject(options, "the options", ["transaction", ...fields])));
    } catch (error) {
      if (isSynchronous(transaction)) throw error;
      return Promise.reject(error);
    }
  }

  #draftOf(t: Attempt): JobDraft {
    if (t.jobDraft.sink === this.#jobs) return t.jobDraft;
    throw new AyesError("invalid", "the transaction belongs to another client than these uploads. Nothing was written");
  }
}

/** Forms deliver an empty string for a field without a file. */
function keysIn(given: readonly unknown[]): Set<string> {
  const keys = given.filter((key) => (key ?? "") !== "");
  for (const key of keys) if (typeof key !== "string") throw mustBe("the key of a file", "a string", key);
  return new Set(keys as string[]);
}

/** Form parsers have classes of their own for a `File`. */
function isBlob(given: unknown): given is BlobLike {
  return typeof Object(given).stream === "function" && typeof Object(given).size === "number";
}

function requireOwnCommit(call: string, next: string): void {
  if (!isInside()) return;
  const detail = `this call of uploads.${call}() would commit by itself, so it cannot be nested in a transaction function. Nothing was written`;
  throw new AyesError("invalid", detail, {
    next: `${next}. If the call is no part of the transaction, wrap it in app.outside(() => ...)`,
  });
}
