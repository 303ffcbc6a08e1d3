/** Counts transactions by outcome and by time, in spans so coarse that it costs nothing. */

import { TransactionMap } from "../../actors/collections/transaction-map.js";
import type { Traffic } from "../api/cluster/status.js";
import { ERRORS, type ErrorCode } from "../api/error-codes.js";
import type { Result } from "../api/operations.js";
import { Buckets, type Durations } from "./histogram.js";

const SHORTEST_MS = 0.05;
const RATIO = 1.2;
const SPANS = 80;
/** A client that has lost its answer asks again soon. */
const REMEMBERED = 50_000;
/** Every status checks the latest unknown transactions, so their number is small. */
const FOLLOWED = 32;

/** The upper bound of a span, in milliseconds. */
export function spanOf(index: number): number {
  return SHORTEST_MS * RATIO ** index;
}

type Counted = { outcome: "committed" } | { outcome: "aborted" | "unknown"; why: { code: ErrorCode } };

export class Tally {
  #committed = 0;
  #unknown = 0;
  readonly #aborted: Partial<Record<ErrorCode, number>> = {};
  readonly #spans = new Array<number>(SPANS).fill(0);
  readonly #times = { committed: new Buckets(), aborted: new Buckets(), unknown: new Buckets() };
  #longest = 0;
  /** Ids of transactions whose end was counted. */
  readonly #ended = new TransactionMap<true>();
  /** The latest transactions that were reported as unknown, each with whether it has been found committed. */
  readonly #followed = new Map<string, boolean>();
  #recovered = 0;

  /** Notes how a transaction ends, and passes the result on. */
  async count(running: Promise<Result>, batchSize?: number): Promise<Result> {
    const beganAt = performance.now();
    const result = await running;
    this.note(result, performance.now() - beganAt, batchSize);
    return result;
  }

  /** Notes how a transaction has ended. One that is sent again under its id ends once. A batch counts once for each write. */
  note(result: Result, tookMs: number, batchSize = 1): void {
    // The writes of a batch that was aborted or refused are sent again, and count then.
    if (this.#isRepeated(result) || (batchSize > 1 && hasWrittenNothing(result))) return;
    for (let count = 0; count < batchSize; count += 1) this.add(result, tookMs);
    if (result.outcome === "unknown") this.#follow(result.txn);
    else if (result.outcome === "committed" && this.#followed.size > 0) {
      // A client that has asked again counts the commit itself.
      if (this.#followed.get(result.txn)) this.#recovered -= 1;
      this.#followed.delete(result.txn);
    }
  }

  #follow(txn: string): void {
    if (!this.#followed.has(txn) && !this.#ended.has(txn)) this.#followed.set(txn, false);
    if (this.#followed.size > FOLLOWED) this.#followed.delete(this.#followed.keys().next().value as string);
  }

  /** Counts the unknown transactions that have committed since the last call. */
  countRecovered(hasCommitted: (txn: string) => boolean): void {
    for (const [txn, isCounted] of this.#followed) {
      if (isCounted || !hasCommitted(txn)) continue;
      this.#followed.set(txn, true);
      this.#recovered += 1;
    }
  }

  /** Counts an outcome without remembering its transaction. */
  add(result: Counted, tookMs: number): void {
    const place = Math.ceil(Math.log(tookMs / SHORTEST_MS) / Math.log(RATIO));
    const index = Math.max(0, Math.min(SPANS - 1, place));
    this.#spans[index] = (this.#spans[index] ?? 0) + 1;
    this.#longest = Math.max(this.#longest, index);
    const isRefused = hasWrittenNothing(result);
    this.#times[isRefused ? "aborted" : result.outcome].add(tookMs);
    if (result.outcome === "committed") this.#committed += 1;
    else if (result.outcome === "unknown" && !isRefused) this.#unknown += 1;
    else this.#aborted[result.why.code] = (this.#aborted[result.why.code] ?? 0) + 1;
  }

  /** An `id-reused` is not a repetition: it ends another transaction, which asked for an id that was taken. */
  #isRepeated(result: Result): boolean {
    if (result.outcome === "unknown" || (result.outcome === "aborted" && result.why.code === "id-reused")) return false;
    if (this.#ended.has(result.txn)) return true;
    this.#ended.set(result.txn, true).trim(REMEMBERED);
    return false;
  }

  /** How long they took, by outcome. */
  get durations(): Record<Result["outcome"], Durations> {
    const { committed, aborted, unknown } = this.#times;
    return { committed: committed.durations, aborted: aborted.durations, unknown: unknown.durations };
  }

  get traffic(): Traffic {
    const spans = this.#spans.slice(0, this.#longest + 1);
    const recovered = this.#recovered > 0 && { recovered: this.#recovered };
    return { committed: this.#committed, aborted: { ...this.#aborted }, unknown: this.#unknown, ...recovered, spans };
  }
}

/** A request that was refused says `unknown` only for the sake of an earlier one under its id. */
function hasWrittenNothing(result: Counted): boolean {
  return result.outcome === "aborted" || (result.outcome === "unknown" && ERRORS[result.why.code].class === "refused");
}
