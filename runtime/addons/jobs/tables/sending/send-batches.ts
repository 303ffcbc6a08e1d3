/** Lets the sends of one turn of the event loop share commits. A job that is refused, or must wait for its id, does not take others along. */

import { setImmediate } from "node:timers/promises";
import { AyesError } from "../../../../api/errors.js";
import type { FunctionResult } from "../../../../api/transactions.js";
import { eachOf } from "../../../../async/each-of.js";
import { draftOf } from "../../job-draft.js";
import type { KeyAccess, NewJob } from "../../job-store.js";
import { chunksOf } from "../../key-requests.js";

const MAX_JOBS = 500;
const MAX_BYTES = 2 ** 20;
/** A commit with more than `LOCKS_MOST` groups would block all other commits. */
const MAX_GROUPS = 20;
/** How many connections a burst takes from the application's pool. Concurrent batches that have ids in common could deadlock. */
const CONCURRENCY = { named: 1, unnamed: 3 };
/** A batch that has failed is split into this many parts, so three splits isolate a job. */
const PARTS = 8;
/** A batch that has been failing for this long waits for more than an id. */
const OUTAGE_MS = 5000;
/** After nearly the default deadline of a transaction, the sends get the failure of their batch. */
const SPLIT_WITHIN_MS = 9000;

type Result = FunctionResult<void>;
type Ended = Result | { outcome: "thrown"; error: unknown };
type Send = { job: NewJob; resolve(result: Result): void; reject(error: unknown): void };

export class SendBatches {
  readonly #keys: KeyAccess;
  /** The sends of this turn, by whether they have chosen ids. Only a send with an id can wait for a transaction of the application. */
  readonly #turns = new Map<boolean, Send[]>();

  constructor(keys: KeyAccess) {
    this.#keys = keys;
  }

  send(job: NewJob): Promise<Result> {
    const sends = this.#turns.get(job.isNamed) ?? this.#beginTurn(job.isNamed);
    return new Promise((resolve, reject) => sends.push({ job, resolve, reject }));
  }

  #beginTurn(isNamed: boolean): Send[] {
    const sends: Send[] = [];
    this.#turns.set(isNamed, sends);
    void setImmediate().then(() => {
      this.#turns.delete(isNamed);
      // During an outage, the batches must not use up their deadlines one after the other.
      let isDown = false;
      return eachOf(commitsOf(sends), isNamed ? CONCURRENCY.named : CONCURRENCY.unnamed, async (batch) => {
        const startedAt = performance.now();
        const committing = this.#commit(batch, sends.length > 1, startedAt);
        if (!isDown && !(await committing) && performance.now() - startedAt > OUTAGE_MS) isDown = true;
      });
    });
    return sends;
  }

  /**
   * Resolves with whether the batch has committed as a whole. `isShared` says that other sends depend on this commit. If it then fails, its
   * jobs are committed again in parts.
   */
  async #commit(batch: readonly Send[], isShared: boolean, startedAt: number): Promise<boolean> {
    const ended: Ended = await this.#transact(batch, isShared).catch((error: unknown) => ({
      outcome: "thrown",
      error,
    }));
    if (isShared && isUnwritten(ended) && performance.now() - startedAt < SPLIT_WITHIN_MS) {
      // Nothing waits for a single job, because it may wait for an open transaction until its deadline.
      const commitPart = (part: Send[]): unknown =>
        part.length > 1 ? this.#commit(part, true, startedAt) : void this.#commit(part, false, startedAt);
      await Promise.all(chunksOf(batch, Math.ceil(batch.length / PARTS)).map(commitPart));
      return false;
    }
    for (const { resolve, reject } of batch) {
      if (ended.outcome === "thrown") reject(ended.error);
      else resolve(ended);
    }
    return ended.outcome === "committed";
  }

  /** An open transaction may have sent one of the ids. A shared commit then gives up soon, and only the job with that id goes on waiting. */
  async #transact(batch: readonly Send[], isShared: boolean): Promise<Result> {
    const waitsBriefly = isShared && batch[0]?.job.isNamed === true;
    return this.#keys.transaction(
      (t) => {
        for (const { job } of batch) draftOf(t).add({ kind: "send", job, waitsBriefly });
      },
      waitsBriefly ? { maxAttempts: 1 } : {},
    );
  }
}

function isUnwritten(ended: Ended): boolean {
  if (ended.outcome === "thrown") return ended.error instanceof AyesError && ended.error.definite;
  return ended.outcome === "aborted";
}

function commitsOf(sends: readonly Send[]): Send[][] {
  const batches: Send[][] = [];
  const groups = new Set<string>();
  let bytes = 0;
  for (const send of sends) {
    const { queue, group, data } = send.job;
    const last = batches.at(-1);
    if (last && last.length < MAX_JOBS && bytes < MAX_BYTES && groups.size < MAX_GROUPS) last.push(send);
    else {
      batches.push([send]);
      groups.clear();
      bytes = 0;
    }
    bytes += Buffer.byteLength(data);
    if (group !== undefined) groups.add(`${queue} ${group}`);
  }
  return batches;
}
