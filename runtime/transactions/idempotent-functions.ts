/** Runs a transaction function at most once for each idempotency key. `engines/idempotency.ts` defines the record. */

import { settledResult } from "../addons/jobs/job-draft.js";
import { AyesError } from "../api/errors.js";
import { LIMITS } from "../api/limits.js";
import type { ReadResult } from "../api/reads.js";
import type { FunctionOptions, FunctionResult, TransactionFunction } from "../api/transactions.js";
import { reservedId, transactionOf } from "../encoding/batch-ids.js";
import { madeAt } from "../encoding/ids.js";
import { type FunctionCall, functionRecord, idReused, RETENTION_MS } from "../engines/idempotency.js";
import { describe } from "../support/json-shape.js";
import { requireRecord } from "../validation/options.js";
import { checkId } from "../validation/transactions.js";

/** Answers are kept for longer than ids are taken, since the clocks of programs differ. */
const MARGIN_MS = 60 * 60 * 1000;

type Work<T> = TransactionFunction<T>;
type Run = <T>(work: Work<T>, options: FunctionOptions) => Promise<FunctionResult<T>>;
/** What came of an attempt: the answer of an earlier call, or what the function returned. */
type Found<T> = { earlier: ReadResult; called: unknown } | { isExpired: true } | { value: T };

export class Answers {
  /** The latest call with each id in this program. */
  readonly #running = new Map<string, Promise<unknown>>();

  /**
   * Runs a function, unless one with this id has committed. Calls with one id wait for each other. Throws `id-reused` if another kind of call,
   * or a call for another key, has used the id. An id that comes from a header does not expire by the time in it.
   */
  run<T>(
    run: Run,
    work: Work<T>,
    options?: FunctionOptions,
    callOf: () => FunctionCall = () => ({ call: 0 }),
    isOfHeader = false,
  ): Promise<FunctionResult<T>> {
    return options === undefined ? run(work, {}) : this.#run(run, work, options, callOf, isOfHeader);
  }

  async #run<T>(
    run: Run,
    work: Work<T>,
    options: FunctionOptions,
    callOf: () => FunctionCall,
    isOfHeader: boolean,
  ): Promise<FunctionResult<T>> {
    requireRecord("transaction or update", options);
    const { id: asked, keepMs, ...rest } = Object(options) as FunctionOptions;
    if (asked === undefined && keepMs !== undefined) {
      throw new AyesError(
        "invalid",
        "keepMs requires the id option, because it sets how long the result for an idempotency key is kept",
      );
    }
    if (asked === undefined || typeof work !== "function") return await run(work, rest);
    const id = checkId(asked);
    if (transactionOf(id) !== id) throw reservedId(id);
    const call = callOf();
    const earlier = this.#running.get(id);
    const ending = (async () => {
      await earlier?.catch(() => undefined);
      return once(run, work, { ...rest, id, keepMs: checkKeep(keepMs), call, isOfHeader });
    })();
    this.#running.set(id, ending);
    try {
      return await ending;
    } finally {
      if (this.#running.get(id) === ending) this.#running.delete(id);
    }
  }
}

type Named = FunctionOptions & { id: string; keepMs: number; call: FunctionCall; isOfHeader: boolean };

async function once<T>(run: Run, work: Work<T>, { id, keepMs, call, isOfHeader, ...options }: Named) {
  const key = functionRecord.keyOf(id);
  const ended = await run<Found<T>>(async (t) => {
    const earlier = await t.get(key);
    if (earlier.value instanceof Uint8Array)
      return { earlier, called: (await t.get(functionRecord.callKeyOf(id))).value ?? {} };
    if (earlier.value !== undefined) return { earlier, called: earlier.value };
    if (!isOfHeader && Date.now() - (madeAt(id) ?? Date.now()) > keepMs) return { isExpired: true };
    const record = functionRecord.encode(await settledResult(t, work), call);
    const expiry = { ttlMs: keepMs + MARGIN_MS };
    t.put(key, record, expiry);
    if (record instanceof Uint8Array) t.put(functionRecord.callKeyOf(id), call, expiry);
    // The first call gets what a repeated call will get.
    return { value: functionRecord.decode(record) as T };
  }, options);
  return resultOf(id, ended, call);
}

function resultOf<T>(id: string, ended: FunctionResult<Found<T>>, call: FunctionCall): FunctionResult<T> {
  if (ended.outcome !== "committed") return ended;
  const { value: found, attempts, ...rest } = ended;
  if ("value" in found) return { ...rest, value: found.value, attempts };
  if ("isExpired" in found) return { outcome: "unknown", txn: id, why: { code: "expired" }, attempts: 0 };
  const { value, version = id } = found.earlier;
  if (!functionRecord.matches(found.called, call)) throw idReused(id);
  return { outcome: "committed", txn: version, value: functionRecord.decode(value) as T, attempts: attempts - 1 };
}

function checkKeep(ms: unknown = RETENTION_MS): number {
  const most = LIMITS.ttlMs - MARGIN_MS;
  if (typeof ms === "number" && ms >= RETENTION_MS && ms <= most) return Math.ceil(ms);
  throw new AyesError(
    "invalid",
    `keepMs must be an integer from ${RETENTION_MS} (one day) to ${most}, not ${describe(ms)}`,
  );
}
