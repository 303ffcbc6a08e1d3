/** The events of a job that no `waitFor` has taken yet, as one transaction sees them. */

import { AyesError } from "../../../api/errors.js";
import { LIMITS } from "../../../api/limits.js";
import type { Value } from "../../../api/operations.js";
import { hiddenKey } from "../../../encoding/hidden-keys.js";
import { encodeValue } from "../../../encoding/values.js";
import { tryOr } from "../../../support/thrown-values.js";
import type { JobRecord, JobTransaction } from "../job-store.js";
import type { KeyReader } from "../key-requests.js";
import { nameOf } from "../reports.js";
import { headKey, isChild, type JobName } from "./layout.js";

/** Without `sentAt`, the job does not exist yet. The first job with its id then gets the events. */
type Recipient = JobName & { readonly sentAt?: number | undefined };
type Writer = Pick<JobTransaction, "read" | "put" | "del">;
/** An event that an earlier release has stored can lack `at`. Only an undelivered event has a `txn`. */
export type Received = { name: string; value: Value; at?: number | undefined; txn?: string | undefined };
export type ReceivedEvents = Map<string, Received>;

export function inboxesOf(queue: string): string {
  return hiddenKey(["inbox", queue]);
}

/** The key of the events that were sent before a job had the id. */
export function earlyKey({ queue, id }: JobName): string {
  return hiddenKey(["inbox", queue, id, "early"]);
}

function keysOf({ queue, id, sentAt }: Recipient): [own: string, ...early: string[]] {
  const early = earlyKey({ queue, id });
  return sentAt === undefined ? [early] : [hiddenKey(["inbox", queue, id, sentAt]), early];
}

/**
 * Whether the next job with this id would get events that were meant for this job. A child keeps its events, because its parent can send
 * it again. The request also reads the head, which every cancellation needs, so the answer costs no round trip.
 */
export async function leavesEarlyEvents(t: Pick<Writer, "read">, job: JobName): Promise<boolean> {
  return !isChild(job) && (await t.read([earlyKey(job), headKey(job)]))[0]?.value !== undefined;
}

/** Whether the job was sent with `replace`. A table knows that only until the first failure. A child that is sent again keeps its events. */
export function isReplacement(job: JobRecord | undefined): boolean {
  return job?.mayBeReplacement === true && job.errors.length === 0 && !isChild(job);
}

/** Needs no read. */
export function deleteInbox(t: Pick<Writer, "del">, job: Recipient): void {
  for (const key of keysOf(job)) t.del(key);
}

export async function readEvents(reader: KeyReader, job: Recipient): Promise<ReceivedEvents> {
  const events = (await reader.read(keysOf(job))).flatMap(({ value }) => (value ?? []) as Received[]);
  return new Map(events.map((event) => [event.name, event]));
}

export class Inbox {
  readonly events: ReceivedEvents;
  readonly #t: Writer;
  readonly #job: Recipient;

  private constructor(t: Writer, job: Recipient, events: ReceivedEvents) {
    this.events = events;
    this.#t = t;
    this.#job = job;
  }

  static async read(t: Writer, job: Recipient): Promise<Inbox> {
    return new Inbox(t, job, await readEvents(t, job));
  }

  /** Returns false if an event of this name is waiting already. */
  add({ name, value, at }: Received): boolean {
    if (this.events.has(name)) return false;
    this.events.set(name, { name, value, at });
    return true;
  }

  /** Removes the expiry that events have while their job is not known to be a saga. */
  keep(): void {
    if (this.events.size > 0) this.write();
  }

  write(ttlMs?: number): void {
    const stored = [...this.events.values()];
    if (!tryOr(false, () => encodeValue(stored))) {
      const detail = `the events that ${nameOf(this.#job)} has not taken yet would exceed ${LIMITS.valueBytes} bytes. Nothing was written`;
      throw new AyesError("too-large", detail, { next: "store large values elsewhere, and send their keys" });
    }
    deleteInbox(this.#t, this.#job);
    if (stored.length > 0) this.#t.put(keysOf(this.#job)[0], stored, ttlMs === undefined ? {} : { ttlMs });
  }
}
