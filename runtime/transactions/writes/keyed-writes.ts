/**
 * Commits at most one of the requests that arrive with the same header `Idempotency-Key`.
 *
 * Each attempt is an ordinary transaction with a new id, which also writes the idempotency record of its key, and commits only if the key
 * has no record yet. So an abort leaves the key unused, and nothing depends on the protocol or on the form of the key.
 */

import { Hash } from "../../../actors/data/hash.js";
import { asAyesError, type Why } from "../../api/errors.js";
import type { OutcomeAnswer, Result } from "../../api/operations.js";
import type { FunctionOptions, FunctionResult, TransactionFunction } from "../../api/transactions.js";
import { Deadline, TIMED_OUT, within } from "../../async/deadline.js";
import { KeyedQueue } from "../../async/keyed-queue.js";
import { encodeValue } from "../../encoding/values.js";
import type { Engine } from "../../engines/engine.js";
import { type HeaderKey, idReused, inPastTense, RETENTION_MS, sqlRecord } from "../../engines/idempotency.js";
import { ULID } from "../../validation/names.js";
import { checkDeadline } from "../../validation/transactions.js";
import { type Lookups, RUNNING, recordsOf, useOf } from "./key-use.js";
import type { Write } from "./write.js";

type Send = (write: Write) => Promise<Result>;
type Run<T> = (work: TransactionFunction<T>, options: FunctionOptions) => Promise<FunctionResult<T>>;
/** `write` has the key as its `id`. */
type Keyed = { header: HeaderKey; write: Write; fingerprint: string; send: Send };

export class KeyedWrites {
  readonly #engine: Lookups;
  readonly #running = new KeyedQueue();

  constructor(engine: Engine, outcome: Engine["outcome"]) {
    this.#engine = { capabilities: engine.capabilities, snapshot: (...args) => engine.snapshot(...args), outcome };
  }

  async write(header: HeaderKey, write: Write, send: Send): Promise<Result> {
    const fingerprint = fingerprintOf(header.ignoresChecks ? { ...write, checks: [] } : write);
    const keyed: Keyed = { header, write, fingerprint, send };
    const { turn, leave } = this.#running.enter([header.writeId], []);
    try {
      if (turn && (await within(write.deadline.patienceMs(), turn)) === TIMED_OUT) return unknown(header, RUNNING);
      const earlier = await this.#earlier(keyed);
      if (earlier) return earlier;
      const result = await send({ ...withRecord(keyed, header.writeId, recordsOf(header)), id: undefined });
      // Another process may have committed the key meanwhile.
      return (result.outcome === "aborted" && (await this.#earlier(keyed, false))) || result;
    } finally {
      leave();
    }
  }

  /** For a request that needs a transaction function. `run` keeps the record of a function under the `id` that it gets. */
  async transaction<T>(
    header: HeaderKey,
    work: TransactionFunction<T>,
    options: FunctionOptions,
    run: Run<T>,
  ): Promise<FunctionResult<T>> {
    const use = await useOf(this.#engine, header, new Deadline(checkDeadline(options.deadlineMs)), true);
    if (use?.by === "unknown") return { ...unknown(header, use.why), attempts: 0 };
    if (use && use.by !== "function") throw idReused(header.key);
    const once: TransactionFunction<T> = async (t) => {
      if ((await t.read(recordsOf(header))).some(({ version }) => version !== undefined)) throw idReused(header.key);
      return work(t);
    };
    // The handler of a job may use the job's id, which can be the key, for a function of its own.
    const id = use?.id ?? (header.call === undefined ? header.writeId : header.digest);
    return run(once, { ...options, id }).catch((error: unknown) => {
      throw asAyesError(error).code === "id-reused" ? idReused(header.key) : error;
    });
  }

  /** A request that is still running may commit, although no node knows of it yet. */
  async outcome(txn: string): Promise<OutcomeAnswer> {
    const wasRunning = this.#running.has(txn);
    const answer = await this.#engine.outcome(txn);
    if (answer.outcome !== "committed" && (wasRunning || this.#running.has(txn))) return { outcome: "undecided", txn };
    return answer.outcome === "aborted" ? { ...answer, why: inPastTense(answer.why) } : answer;
  }

  /** Resolves with undefined if the key is unused. */
  async #earlier(keyed: Keyed, asksForId = true): Promise<Result | undefined> {
    const { header, write, fingerprint, send } = keyed;
    const use = await useOf(this.#engine, header, write.deadline, asksForId);
    if (!use) return undefined;
    // Without access to the records, the engine's own memory of ids keeps the key from committing twice.
    if (use.by === "unknown") return use.why.code === "forbidden" ? send(write) : unknown(header, use.why);
    if (use.by === "write" && use.fingerprint === fingerprint) return { outcome: "committed", txn: use.txn };
    // Only the engine can compare a request with a write that had the key as its id.
    const isOfId =
      use.by === "id" || (use.by === "write" && use.txn === header.key && this.#engine.capabilities.forgetsAborts);
    if (!isOfId) return { outcome: "aborted", txn: header.key, why: idReused(header.key).why };
    let result = await send(write);
    // Releases 0.9.0 to 0.11.0 have sent a ULID together with its record, which is part of the fingerprint that the cluster keeps.
    if (isReused(result) && ULID.test(header.key))
      result = await send(withRecord(keyed, header.key, [sqlRecord.keyOf(header.key)]));
    return result.outcome === "aborted" && !isReused(result) ? unknown(header, result.why) : result;
  }
}

/** Adds the record of an id to a write, which then commits only if the keys in `absent` do not exist. */
function withRecord({ write, fingerprint }: Keyed, id: string, absent: readonly string[]): Write {
  const record = { op: "put", key: sqlRecord.keyOf(id), value: encodeValue(fingerprint), ttlMs: RETENTION_MS } as const;
  const checks = [...write.checks, ...absent.map((key) => ({ key, is: "absent" }) as const)];
  const ownChecks = (write.ownChecks ?? 0) + absent.length;
  return { ...write, operations: [...write.operations, record], checks, ownChecks };
}

function isReused(result: Result): boolean {
  return result.outcome === "aborted" && result.why.code === "id-reused";
}

function unknown({ key }: HeaderKey, why: Why): Result & { outcome: "unknown" } {
  return { outcome: "unknown", txn: key, why };
}

/** A retry stages its content under a new name, so a staged content counts by its digest. */
function fingerprintOf(write: Write): string {
  const ofRequest = sqlRecord.encode(write);
  const staged = [...(write.staged?.values() ?? [])].map(({ staged, digest }) => digest ?? staged);
  return staged.length === 0 ? ofRequest : `${ofRequest} ${new Hash().text(staged.join()).digest()}`;
}
