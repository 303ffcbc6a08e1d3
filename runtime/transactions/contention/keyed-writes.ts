/**
 * Commits at most one of the writes that arrive with the same header `Idempotency-Key`, and retries as long as none has committed.
 *
 * The first attempt has the key as its transaction id. A cluster and etcd remember its abort, so later attempts get new ids. They exclude
 * each other by a hidden key, the idempotency record, which each of them checks and writes in its own commit.
 */

import { Hash } from "../../../actors/data/hash.js";
import { AyesError, asAyesError } from "../../api/errors.js";
import type { Check, Operation, OutcomeAnswer, Result, TransactOptions } from "../../api/operations.js";
import { Deadline, TIMED_OUT, within } from "../../async/deadline.js";
import { timeOf } from "../../encoding/ids.js";
import type { Engine } from "../../engines/engine.js";
import { idReused, inPastTense, RETENTION_MS, sqlRecord } from "../../engines/idempotency.js";
import { Bounded } from "../../support/bounded-map.js";
import { SOMETHING_STAGED } from "../../validation/file-operations.js";
import { ULID } from "../../validation/names.js";
import { checkOptions, checkTransaction } from "../../validation/transactions.js";

type Write = {
  id: string;
  operations: readonly Operation[];
  options: TransactOptions;
  deadline: Deadline;
  send(operations: readonly Operation[], options: TransactOptions, ownChecks: readonly Check[]): Promise<Result>;
};

const ABORTED_MOST = 100_000;
/** How long the lookup of an abort may take at least. Such an abort usually arrives at the deadline. */
const LOOKUP_MS = 1000;

export class KeyedWrites {
  readonly #engine: Engine;
  readonly #running = new Set<Write>();
  /**
   * The keys whose first attempt has aborted, each with its last attempt that ended as unknown. A cluster that has dropped an outcome
   * cannot tell that it was an abort.
   */
  readonly #aborted = new Bounded<{ unknown?: string }>(ABORTED_MOST);

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  async run(operations: readonly Operation[], options: TransactOptions, send: Write["send"]): Promise<Result> {
    const { id = "", deadlineMs } = checkOptions(options);
    const write: Write = { id, operations, options, deadline: new Deadline(deadlineMs), send };
    this.#running.add(write);
    try {
      return await (this.#engine.capabilities.forgetsAborts ? send(operations, options, []) : this.#run(write));
    } catch (error) {
      // A client with a token for some prefixes has no access to the record.
      if (asAyesError(error).code !== "forbidden") throw error;
      return await send(operations, options, []);
    } finally {
      this.#running.delete(write);
    }
  }

  /** The abort of an attempt is not the outcome of its key while another attempt may commit. */
  async outcome(txn: string): Promise<OutcomeAnswer> {
    const isRunning = (): boolean => [...this.#running].some(({ id }) => id === txn);
    const { unknown } = this.#aborted.get(txn) ?? {};
    const wasOpen = isRunning() || (unknown && (await this.#engine.outcome(unknown)).outcome === "undecided");
    const answer = await this.#engine.outcome(txn);
    if (answer.outcome !== "committed" && (wasOpen || isRunning())) return { outcome: "undecided", txn };
    return answer.outcome === "aborted" ? { ...answer, why: inPastTense(answer.why) } : answer;
  }

  async #run(write: Write): Promise<Result> {
    const { id, deadline } = write;
    // An engine can lose or drop an abort before the record expires, and would then run the first attempt again.
    const earlier = await this.#earlier(write);
    if (earlier) return withPosition(write, earlier);
    if (!this.#aborted.get(id)) {
      const first = await this.#confirmed(await this.#first(write), deadline);
      if (!(await this.#leavesKeyUnused(first))) return first;
      this.#aborted.set(id, {});
      const code = first.outcome === "aborted" ? first.why.code : undefined;
      // A validator may be a person, who must not be asked twice for one request.
      if (code === "vetoed" || (code && code !== "id-reused" && deadline.patienceMs() <= 0)) return first;
    }
    const result = await withRecord(write);
    if (result.outcome === "unknown") this.#aborted.set(id, { unknown: result.txn });
    if (result.outcome !== "aborted") return result;
    const mayHaveLost = result.why.code === "check-failed" || deadline.patienceMs() > 0;
    return (mayHaveLost && (await this.#earlier(write))) || { ...result, txn: id };
  }

  /** A cluster remembers only the age of old ULIDs, so the commit of such a key needs the record at once. */
  async #first(write: Write): Promise<Result> {
    if (!("admin" in this.#engine && ULID.test(write.id))) return withoutRecord(write);
    const result = await withRecord(write, write.id);
    // Version 0.8.0 sends the same request without the record, which gives it another fingerprint.
    return result.outcome === "aborted" && result.why.code === "id-reused" ? withoutRecord(write) : result;
  }

  /** ID2. A coordinator aborts without votes while a replica is down, although a three-phase commit may have used the key. */
  async #confirmed(first: Result, deadline: Deadline): Promise<Result> {
    if (first.outcome !== "aborted" || !("admin" in this.#engine)) return first;
    const { txn, why } = first;
    if (why.code !== "unavailable" && why.code !== "abandoned") return first;
    // A lookup that fails proves nothing.
    const answer = await within(Math.max(deadline.leftMs, LOOKUP_MS), this.#engine.outcome(txn)).catch(() => undefined);
    const outcome = answer === undefined || answer === TIMED_OUT ? "undecided" : answer.outcome;
    if (outcome === "committed") return { ...first, why: idReused(txn).why };
    return outcome === "undecided" ? { outcome: "unknown", txn, why } : first;
  }

  /** Whether the result of the first attempt proves that no request has committed under the key without a record. */
  async #leavesKeyUnused(first: Result): Promise<boolean> {
    if (first.outcome === "committed") return false;
    const { outcome, txn, why } = first;
    if (why.code === "id-reused") return (await this.#engine.outcome(txn)).outcome === "aborted";
    if (outcome === "aborted") return true;
    const { recordsKeysSince = Number.POSITIVE_INFINITY } = this.#engine.capabilities;
    const madeAt = why.code === "expired" && ULID.test(txn) ? timeOf(txn) : undefined;
    // A cluster knows a ULID from the future by its hash, so that key has been used.
    return madeAt !== undefined && madeAt >= recordsKeysSince && madeAt <= Date.now();
  }

  /** Resolves with undefined if the key has no record. */
  async #earlier(write: Write): Promise<Result | undefined> {
    const { id, deadline } = write;
    try {
      const { deadlineMs } = deadline;
      const [record] = (await this.#engine.snapshot({ keys: [sqlRecord.keyOf(id)] }, { deadlineMs })).entries;
      if (record?.version === undefined) return undefined;
      if (record.value === fingerprintOf(write)) return { outcome: "committed", txn: record.version };
      return { outcome: "aborted", txn: id, why: idReused(id).why };
    } catch (error) {
      if (!(error instanceof AyesError) || error.kind === "request" || error.code === "closed") throw error;
      return { outcome: "unknown", txn: id, why: error.why };
    }
  }
}

/** The record has no position, but the cluster repeats the whole result as long as it keeps the outcome. */
async function withPosition(write: Write, recorded: Result): Promise<Result> {
  if (recorded.outcome !== "committed" || recorded.txn !== write.id) return recorded;
  // The check of the record prevents a second commit.
  const repeated = await withRecord(write, write.id).catch(() => undefined);
  return repeated?.outcome === "committed" ? repeated : recorded;
}

function withoutRecord({ operations, options, deadline, send }: Write): Promise<Result> {
  return send(operations, { ...options, deadlineMs: deadline.deadlineMs }, []);
}

/** Without `txn`, the write is retried like any write without an id. A transaction at a size limit has no room for the record. */
async function withRecord(write: Write, txn?: string): Promise<Result> {
  const { id, ...options } = write.options;
  const key = sqlRecord.keyOf(write.id);
  const record: Operation = { op: "put", key, value: fingerprintOf(write), ttlMs: RETENTION_MS };
  const how = { ...options, ...(txn !== undefined && { id: txn }), deadlineMs: write.deadline.deadlineMs };
  try {
    return await write.send([...write.operations, record], how, [{ key, is: "absent" }]);
  } catch (error) {
    if (asAyesError(error).code !== "too-large") throw error;
    return withoutRecord(write);
  }
}

/** A retry stages its content under a new name, so a staged content counts by its digest. */
function fingerprintOf({ operations, options }: Write): string {
  const ofRequest = sqlRecord.encode(checkTransaction(operations, options, SOMETHING_STAGED));
  const contents = operations.map((operation) => Object("content" in operation && operation.content));
  const staged = contents.flatMap(({ staged, digest }) => digest ?? staged ?? []);
  return staged.length === 0 ? ofRequest : `${ofRequest} ${new Hash().text(staged.join()).digest()}`;
}
