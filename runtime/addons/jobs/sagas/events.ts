/**
 * Events for jobs that call `waitFor`. An event waits in its job's inbox. One that is sent within another transaction is first an internal
 * job, because a transaction of the application can insert a job, but cannot write a key.
 */

import { asAyesError } from "../../../api/errors.js";
import { LIMITS } from "../../../api/limits.js";
import type { StoreTransaction } from "../../../api/store.js";
import { type Deferred, deferred } from "../../../async/deferred.js";
import { isRefusal } from "../../../diagnostics/outages.js";
import { decodeValue } from "../../../encoding/values.js";
import { transactionsOf } from "../commits/origin.js";
import { draftOf } from "../job-draft.js";
import type { JobRecord, JobStore, KeyAccess } from "../job-store.js";
import { BATCH_SIZE, chunksOf, commit } from "../key-requests.js";
import { DAY_MS } from "../policy.js";
import { earlyKey, Inbox, isReplacement, type ReceivedEvents } from "./inbox.js";
import { type Head, headKey, internalId, type JobEvent, type JobName, readSteps, type StepRow } from "./layout.js";

/** An event for a job without steps is kept until this long after the job is due. The job may never wait for it, or may not exist. */
const UNCLAIMED_MS = 30 * DAY_MS;

/** `sentAt` is when the internal job of the event was sent, if it has one. */
type Delivery = Deferred<boolean> & { event: JobEvent; sentAt: number | undefined };

export class Events {
  readonly #keys: KeyAccess;
  readonly #store: JobStore;
  /** The events of one job share a key. Those that arrive during a commit share the next commit, instead of conflicting. */
  readonly #queued = new Map<string, Delivery[]>();

  constructor(keys: KeyAccess, store: JobStore) {
    this.#keys = keys;
    this.#store = store;
  }

  /** Resolves with false if no wait can take the event any more, or if an event of this name is waiting already. */
  deliver(queue: string, event: JobEvent, sentAt?: number): Promise<boolean> {
    const job = { queue, id: event.id };
    const delivery = { ...deferred<boolean>(), event, sentAt };
    const queued = this.#queued.get(headKey(job));
    if (queued) queued.push(delivery);
    else void this.#deliverAll(job, [delivery]);
    return delivery.promise;
  }

  async #deliverAll(job: JobName, queued: Delivery[]): Promise<void> {
    this.#queued.set(headKey(job), queued);
    while (queued.length > 0) await this.#settle(job, queued.splice(0));
    this.#queued.delete(headKey(job));
  }

  async #settle(job: JobName, batch: readonly Delivery[]): Promise<void> {
    try {
      const accepted = await this.#commit(job, batch);
      for (const delivery of batch) delivery.resolve(accepted.includes(delivery));
    } catch (error) {
      // A refusal can be about one event, which must not take the others along.
      if (batch.length > 1 && isRefusal(asAyesError(error))) for (const one of batch) await this.#settle(job, [one]);
      else for (const { reject } of batch) reject(error);
    }
  }

  /** Resolves with the deliveries that were accepted. */
  async #commit(job: JobName, batch: readonly Delivery[]): Promise<Delivery[]> {
    const [record] = await this.#store.reader.get(job.queue, [job.id]);
    if (record?.state === "done" || record?.state === "cancelled") return [];
    return commit(this.#keys, (t) => this.#write(t, job, record, batch));
  }

  async #write(
    t: StoreTransaction,
    job: JobName,
    record: JobRecord | undefined,
    batch: readonly Delivery[],
  ): Promise<Delivery[]> {
    const { value: head } = await t.get<Head>(headKey(job));
    // The job may have been sent, and have begun its saga, since it was looked up.
    const sentAt = record?.sentAt ?? (head?.state === "open" ? head.sentAt : undefined);
    const saga = head?.sentAt === sentAt ? head : undefined;
    if (saga && saga.state !== "open") return [];
    if (!saga && isReplacement(record)) t.del(earlyKey(job));
    const inbox = await Inbox.read(t, { ...job, sentAt });
    const isAwaited = ({ event }: Delivery) =>
      saga?.waitingFor?.some(({ kind, name }) => name === event.name && kind === kindFor(event));
    const steps = saga && !batch.every(isAwaited) ? await readSteps(this.#keys, saga.run) : [];
    const accepted = batch.filter(
      (one) => canTake(saga, steps, one.event) && !wasForEarlierJob(one, record, head) && inbox.add(one.event),
    );
    const ttlMs = Math.min(LIMITS.ttlMs, UNCLAIMED_MS + Math.max(0, (record?.dueAt ?? 0) - Date.now()));
    if (accepted.length > 0) inbox.write(saga ? undefined : ttlMs);
    if (accepted.some(isAwaited)) draftOf(t).add({ kind: "wake", ...job });
    return accepted;
  }
}

function kindFor({ parentRun }: JobEvent): StepRow["kind"] {
  return parentRun ? "child" : "wait";
}

/** A name is used once in a saga, so an event cannot be taken after its wait has ended, or if another step has its name. */
function canTake(saga: Head | undefined, steps: readonly StepRow[], event: JobEvent): boolean {
  if (event.parentRun && event.parentRun !== saga?.run) return false;
  const row = steps.find(({ name }) => name === event.name);
  return !row || (row.kind === kindFor(event) && row.state === "waiting");
}

/** Without `sentTo`, an event that is older than its job is an early event, unless another job may have had the id at that time. */
function wasForEarlierJob(
  delivery: Pick<Delivery, "event" | "sentAt">,
  job: JobRecord | undefined,
  head?: Head,
): boolean {
  const [{ sentTo }, eventSentAt] = [delivery.event, delivery.sentAt];
  if (sentTo === true) return !job || job.sentAt > (eventSentAt ?? 0);
  if (sentTo !== undefined) return job?.sentAt !== sentTo;
  if (eventSentAt === undefined || !job || job.sentAt <= eventSentAt) return false;
  return job.mayBeReplacement || (head !== undefined && head.sentAt <= eventSentAt);
}

/** The events that have committed, but are not in the inbox yet. Call this before the inbox is read. */
export async function undeliveredEvents(
  store: JobStore,
  job: JobName,
  names: readonly string[],
): Promise<ReceivedEvents> {
  const events: ReceivedEvents = new Map();
  for (const some of chunksOf(names, BATCH_SIZE)) {
    const ids = some.map((name) => internalId("event", job.id, name));
    const [recipient, ...records] = await store.reader.get(job.queue, [job.id, ...ids]);
    for (const record of records) {
      const event = record && (decodeValue(record.data) as JobEvent);
      if (event && !wasForEarlierJob({ event, sentAt: record.sentAt }, recipient))
        events.set(event.name, { ...event, txn: transactionsOf(record).at(-1) });
    }
  }
  return events;
}
