/** The transaction between `begin` and `commit`: its reads, checks and writes. No node knows of it before `commit`. */

import type { ReturningCluster } from "../../runtime/api/cluster/cluster.js";
import { AyesError, asAyesError, type Why } from "../../runtime/api/errors.js";
import type { TransactionFiles } from "../../runtime/api/files.js";
import type { Check, Key, Operation } from "../../runtime/api/operations.js";
import type { KeyPage, ReadOptions, ReadResult, ScanQuery } from "../../runtime/api/reads.js";
import { decodeValue, encodeValue } from "../../runtime/encoding/values.js";
import { isAbout } from "../../runtime/engines/retries.js";
import { Attempt, type Look } from "../../runtime/transactions/attempt.js";
import { Stagings } from "../../runtime/transactions/files/stagings.js";
import { textbookOn } from "../../runtime/transactions/textbook.js";
import { Problem } from "../terminal/problem.js";
import type { FileStep } from "./families/files.js";
import type { Pending, PendingPage } from "./families/reads.js";
import type { Account, Ending, TxnOptions } from "./families/transaction.js";
import { type Bodies, changeFile, type Interruptible, SentContents } from "./steps.js";

/** Numbers of keys and files. */
export type Size = Readonly<{ reads: number; checks: number; writes: number }>;

const FAILED_STATEMENT: Why = {
  code: "abandoned",
  detail: "a statement between `begin` and `commit` failed or was skipped",
  next: "correct that statement, and enter the transaction again from `begin`",
};

/** Makes the reads of a session one consistent snapshot, in the way in which a transaction function reads. */
export class OpenTransaction {
  readonly id: string | undefined;
  readonly #options: TxnOptions;
  readonly #attempt: Attempt;
  readonly #contents: SentContents;
  #changed: Why | undefined;
  #hasFailed = false;

  constructor(options: TxnOptions, cluster: () => Promise<ReturningCluster>, bodies: Bodies) {
    const { deadlineMs } = options;
    this.#contents = new SentContents(bodies, cluster);
    this.#options = options;
    this.id = options.id;
    // Any replica can tell whether what was read still holds: the loss of one is not the end.
    const look: Look = async (query) => (await cluster()).snapshot(query, deadlineMs ? { deadlineMs } : {});
    this.#attempt = new Attempt(look, new Stagings(async () => (await cluster()).traffic));
  }

  get size(): Size {
    return this.#attempt.size;
  }

  /** Whether one of its statements has failed, so that it can only abort. */
  get hasFailed(): boolean {
    return this.#hasFailed;
  }

  fail(): void {
    this.#hasFailed = true;
  }

  write(operation: Operation): void {
    this.#attempt.write(operation);
  }

  require(check: Check): void {
    this.#attempt.check(check);
  }

  /** Reads or changes files in its snapshot. */
  files<T>(look: (files: TransactionFiles) => Promise<T>, options: ReadOptions = {}): Promise<T> {
    requireNone(options);
    return this.#unchanged(look(this.#attempt.files));
  }

  async collect(step: FileStep): Promise<void> {
    await this.files((files) => changeFile(files, step, this.#contents));
  }

  /** Drops contents that no transaction has taken over. */
  release(): Promise<void> {
    return this.#contents.release();
  }

  async get(key: Key, options: ReadOptions): Promise<Pending<ReadResult>> {
    const [read] = await this.read([key], options);
    return read as ReadResult;
  }

  async read(keys: readonly Key[], options: ReadOptions): Promise<Pending<ReadResult>[]> {
    requireNone(options);
    const reads = await this.#unchanged(this.#attempt.read(keys));
    return reads.map((read) => {
      return read.value !== undefined && read.version === undefined ? { ...read, pending: true } : read;
    });
  }

  async scan(query: ScanQuery, options: ReadOptions): Promise<PendingPage> {
    requireNone(options);
    const { entries, ...page } = await this.#unchanged(this.#attempt.scan(query));
    return { ...page, entries: entries.map((entry) => (entry.version === "" ? { ...entry, pending: true } : entry)) };
  }

  async keys(query: ScanQuery, options: ReadOptions): Promise<KeyPage> {
    requireNone(options);
    return this.#unchanged(this.#attempt.keys(query));
  }

  /** Ends it, unless it is refused before it becomes a transaction. */
  async commit(cluster: ReturningCluster, options: Interruptible = {}): Promise<{ result: Ending; account: Account }> {
    const { written, ...read } = this.#attempt.content;
    const decoded = written.map((one) =>
      "value" in one ? { ...one, value: decodeValue(encodeValue(one.value)) } : one,
    );
    const account = { ...read, written: decoded };
    return { result: await this.#end(cluster, account, options), account };
  }

  async #end(cluster: ReturningCluster, { read, required, written }: Account, options: Interruptible): Promise<Ending> {
    if (this.#changed) return { outcome: "aborted", why: this.#changed };
    if (this.#hasFailed) return { outcome: "aborted", why: FAILED_STATEMENT };
    if (this.#attempt.onlyReads) return { outcome: "committed" };
    const checks = [...read, ...required];
    return cluster.transact(written, {
      ...textbookOn(cluster),
      ...this.#options,
      ...options,
      retry: false,
      ...(checks.length > 0 && { checks }),
    });
  }

  /** Remembers the first change that was found: later reads fail as well, also if it was undone meanwhile. */
  async #unchanged<T>(reading: Promise<T>): Promise<T> {
    try {
      return await reading;
    } catch (error) {
      const { why } = asAyesError(error);
      if (why.code !== "check-failed") throw error;
      this.#changed ??= why;
      const { code, detail, ...about } = this.#changed;
      throw new AyesError(code, `${detail}, so the transaction will abort when you commit`, about);
    }
  }
}

/**
 * Names the winner after an abort over a key or file that has changed since it was read. A version is the id of the last
 * transaction that wrote the key. A deleted key has no version, and a failed lookup must not hide the abort.
 */
export async function lastWriterOf(
  result: Ending,
  { read }: Account,
  cluster: ReturningCluster,
): Promise<string | undefined> {
  if (result.outcome !== "aborted" || result.why.code !== "check-failed") return undefined;
  const check = read.find((one) => isAbout(one, result.why));
  if (!check || "range" in check) return undefined;
  const options = { deadlineMs: 2000 };
  const lookup = "path" in check ? cluster.files.stat(check.path, options) : cluster.get(check.key, options);
  const version = (await lookup.catch(() => undefined))?.version;
  return check.is === "version" && check.version === version ? undefined : version;
}

export function sizeText({ reads, checks, writes }: Size): string {
  const parts = [reads && `${reads} read`, checks && `${checks} to check`, writes && `${writes} to write`];
  return parts.filter(Boolean).join(", ");
}

function requireNone(options: ReadOptions): void {
  if (Object.keys(options).length === 0) return;
  throw new Problem(
    "--read, --replica and --deadline cannot be used inside a transaction, which reads from one snapshot. Omit them, or commit first",
  );
}
