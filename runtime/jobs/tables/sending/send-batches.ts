/** Lets the sends of one turn of the event loop share a commit. */

import { setImmediate } from "node:timers/promises";
import type { FunctionResult } from "../../../api/transactions.js";
import { draftOf } from "../../job-draft.js";
import type { JobChange, KeyAccess, NewJob } from "../../job-store.js";

const MAX_JOBS = 500;
const MAX_BYTES = 2 ** 20;
/** A commit with more than `LOCKS_MOST` groups would block all other commits. */
const MAX_GROUPS = 20;

type Batch = { changes: JobChange[]; groups: Set<string>; bytes: number; ended: Promise<FunctionResult<void>> };

export class SendBatches {
  readonly #keys: KeyAccess;
  #open: Batch | undefined;

  constructor(keys: KeyAccess) {
    this.#keys = keys;
  }

  /** A job with a chosen id commits alone, because it may have to wait for an open transaction that has sent the same id. */
  send(job: NewJob, isAlone: boolean): Promise<FunctionResult<void>> {
    const change = { kind: "send", job } as const;
    if (job.isNamed || isAlone) return this.#commit([change]);
    const batch = this.#open ?? this.#begin();
    batch.changes.push(change);
    batch.bytes += Buffer.byteLength(job.data);
    if (job.group !== undefined) batch.groups.add(`${job.queue} ${job.group}`);
    const isFull = batch.changes.length >= MAX_JOBS || batch.bytes >= MAX_BYTES || batch.groups.size >= MAX_GROUPS;
    this.#open = isFull ? undefined : batch;
    return batch.ended;
  }

  #begin(): Batch {
    const changes: JobChange[] = [];
    const ended = setImmediate().then(() => {
      if (this.#open?.changes === changes) this.#open = undefined;
      return this.#commit(changes);
    });
    return { changes, groups: new Set(), bytes: 0, ended };
  }

  #commit(changes: readonly JobChange[]): Promise<FunctionResult<void>> {
    return this.#keys.transaction((t) => {
      for (const change of changes) draftOf(t).add(change);
    });
  }
}
