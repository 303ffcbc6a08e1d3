/** Implements `Uploads`: checks the arguments of each call, and adds its change to the transaction that the caller has named. */

import { AyesError } from "../api/errors.js";
import type { FileSource } from "../api/files.js";
import { LIMITS } from "../api/limits.js";
import type { Swept, Uploads } from "../api/uploads/uploads.js";
import { checkSignal } from "../async/abort-signals.js";
import { handled } from "../async/handled-promises.js";
import { isInside } from "../async/nesting.js";
import { Source } from "../encoding/source.js";
import type { Engine } from "../engines/engine.js";
import type { JobDraft } from "../jobs/job-draft.js";
import type { Withdrawal } from "../jobs/job-store.js";
import type { Jobs } from "../jobs/jobs.js";
import { DAY_MS } from "../jobs/policy.js";
import { checkDuration } from "../jobs/validation.js";
import { isSynchronous } from "../participants/database/application-transaction.js";
import { tryOr } from "../support/thrown-values.js";
import { commitChanges, Deletions } from "../uploads/deletions.js";
import { Provisional } from "../uploads/provisional.js";
import { checkPortableKey, inTime, Storage, storageFailure } from "../uploads/storage.js";
import { Sweeper } from "../uploads/sweeper.js";
import { mustBe } from "../validation/expectations.js";
import { checkType } from "../validation/file-operations.js";
import { checkInteger } from "../validation/numbers.js";
import { requireObject } from "../validation/transactions.js";
import { Attempt } from "./attempt.js";
import { jobTransactionOf } from "./job-transaction.js";

const MIN_EXPIRES_MS = 1000;

export class StoreUploads implements Uploads {
  readonly name: string;
  readonly #engine: Engine;
  readonly #jobs: Jobs;
  readonly #storage: Storage;
  readonly #deletions: Deletions;
  readonly #sweeper: Sweeper;

  /** The calls with one name share a sweeper, because an application may make that call for each request. */
  constructor(engine: Engine, jobs: Jobs, name: unknown, storage: unknown) {
    const deletions = new Deletions(name);
    if (!(storage instanceof Storage))
      throw new AyesError("invalid", "the second argument of uploads() must be the result of s3() or disk()");
    const { participants } = engine.capabilities;
    this.#sweeper = jobs.background(deletions.queue, () => new Sweeper(jobs, deletions, storage, participants));
    const { label } = this.#sweeper.storage;
    if (label !== storage.label) {
      const detail = `the uploads "${name}" are stored in ${label}, so they cannot also use ${storage.label}`;
      throw new AyesError("invalid", detail, { next: "give each storage a name of its own" });
    }
    this.name = deletions.name;
    this.#engine = engine;
    this.#jobs = jobs;
    this.#storage = storage;
    this.#deletions = deletions;
    jobs.store.prepare();
  }

  async write(keyOf: unknown, given: FileSource, options: unknown = {}): Promise<{ key: string; size: number }> {
    const source = Source.of(given);
    try {
      const { type, signal, expiresMs } = requireObject(options, "the options", ["type", "expiresMs", "signal"]);
      const file = this.#provisional("write", keyOf, expiresMs);
      const checkedType = type === undefined ? undefined : checkType(type);
      const size = await file.write(source, checkedType, signal === undefined ? undefined : checkSignal(signal));
      return { key: file.key, size };
    } catch (error) {
      this.#sweeper.expect();
      throw error;
    } finally {
      source.stop();
    }
  }

  async reserve(keyOf: unknown, options: unknown = {}): Promise<{ key: string }> {
    const file = this.#provisional("reserve", keyOf, requireObject(options, "the options", ["expiresMs"]).expiresMs);
    await file.reserve();
    return { key: file.key };
  }

  #provisional(call: string, keyOf: unknown, expiresMs: unknown = DAY_MS): Provisional {
    requireOwnCommit(call, "call it before the transaction, and call keep() inside");
    const parts = { keys: this.#jobs.keys, storage: this.#storage, deletions: this.#deletions };
    return new Provisional(parts, keyOf, checkInteger(expiresMs, "expiresMs", MIN_EXPIRES_MS, LIMITS.ttlMs));
  }

  /** A file that exists before its jobs are withdrawn still exists afterwards, because only a claim of those jobs leads to a deletion. */
  keep(key: unknown, options: unknown = {}): Promise<void> {
    return this.#call("keep", options, [], ({ transaction }) => {
      if (typeof key !== "string") throw mustBe("the key of a file", "a string", key);
      const withdrawal = this.#deletions.withdrawal(key);
      if (!tryOr(false, () => this.#storage.checkKey(checkPortableKey(key)))) throw withdrawal.refusal();
      if (transaction instanceof Attempt) return this.#keepIn(transaction, key, withdrawal);
      const { keys, store } = this.#jobs;
      if (transaction === undefined)
        return this.#requireFile(key, withdrawal).then(() => commitChanges(keys, withdrawal));
      if (!isSynchronous(transaction))
        return store.writer.withdrawIn(transaction, withdrawal, [], handled(this.#requireFile(key, withdrawal)));
      if (!this.#storage.confirmNow(key)) throw withdrawal.refusal();
      return store.writer.withdrawIn(transaction, withdrawal, []);
    });
  }

  /** The commit decides. The earlier check of the jobs lets the function catch the refusal. */
  #keepIn(t: Attempt, key: string, withdrawal: Withdrawal): Promise<void> {
    const view = jobTransactionOf(t, this.#engine, t.openBranches);
    const check = async (): Promise<void> => {
      if (!(await this.#jobs.store.writer.mayWithdraw(view, withdrawal))) throw withdrawal.refusal();
      await this.#requireFile(key, withdrawal);
    };
    return this.#draftOf(t).withdraw(withdrawal, check, () => t.size.writes > 0);
  }

  async #requireFile(key: string, { refusal }: Withdrawal): Promise<void> {
    const exists = await inTime((signal) => this.#storage.confirm(key, signal)).catch((error: unknown) => {
      throw storageFailure(this.#storage, "keep", key, error);
    });
    if (!exists) throw refusal();
  }

  delete(key: unknown, options: unknown = {}): Promise<void> {
    return this.#call("delete", options, ["delayMs"], ({ transaction, delayMs = 0 }) => {
      if (key === null || key === undefined) return undefined;
      const branches = transaction instanceof Attempt ? transaction.openBranches : undefined;
      const send = this.#deletions.requested(this.#storage.checkKey(key), checkDuration(delayMs, "delayMs"), branches);
      const expect = (): undefined => void this.#sweeper.expect();
      if (transaction === undefined) return commitChanges(this.#jobs.keys, send).then(expect);
      if (!(transaction instanceof Attempt))
        return this.#jobs.store.writer.sendIn(transaction, [send.job])?.then(expect) ?? expect();
      this.#draftOf(transaction).addUndoable(send);
      transaction.jobDraft.onEnd(expect);
      return undefined;
    });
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

function requireOwnCommit(call: string, next: string): void {
  if (!isInside()) return;
  const detail = `this call of uploads.${call}() would commit by itself, so it cannot be nested in a transaction function. Nothing was written`;
  throw new AyesError("invalid", detail, { next });
}
