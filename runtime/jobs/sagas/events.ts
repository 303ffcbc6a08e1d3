/**
 * Events for jobs that call `waitFor`. An event waits in its job's inbox. One that is sent within another transaction is first an internal
 * job, because a transaction of the application can insert a job, but cannot write a key.
 */

import { LIMITS } from "../../api/limits.js";
import type { Value } from "../../api/operations.js";
import { decodeValue } from "../../encoding/values.js";
import { draftOf } from "../job-draft.js";
import type { JobStore, KeyAccess } from "../job-store.js";
import { commit } from "../key-requests.js";
import { DAY_MS } from "../policy.js";
import { Inbox } from "./inbox.js";
import { type Head, headKey, internalId, type JobEvent, type JobName } from "./layout.js";

/** An event for a job without steps is kept until this long after the job is due. The job may never wait for it, or may not exist. */
const UNCLAIMED_MS = 30 * DAY_MS;

/** Resolves with false if the job has ended, or if an event of this name is waiting already. */
export async function deliver(keys: KeyAccess, store: JobStore, queue: string, event: JobEvent): Promise<boolean> {
  const { id, name, value } = event;
  const job = { queue, id };
  const [record] = await store.reader.get(queue, [id]);
  if (record?.state === "done" || record?.state === "cancelled") return false;
  const ttlMs = Math.min(LIMITS.ttlMs, UNCLAIMED_MS + Math.max(0, (record?.dueAt ?? 0) - Date.now()));
  return commit(keys, async (t) => {
    const head = (await t.get(headKey(job))).value as Head | undefined;
    // The job may have been sent, and have begun its saga, since it was looked up.
    const sentAt = record?.sentAt ?? (head?.state === "open" ? head.sentAt : undefined);
    const saga = head?.sentAt === sentAt ? head : undefined;
    const inbox = await Inbox.read(t, { ...job, sentAt });
    if ((saga && saga.state !== "open") || inbox.events.has(name)) return false;
    inbox.events.set(name, value);
    inbox.write(saga ? undefined : ttlMs);
    if (saga?.waitingFor?.some((one) => one.kind === "wait" && one.name === name))
      draftOf(t).add({ kind: "wake", ...job });
    return true;
  });
}

/** The value of an event that has committed, but is not in the inbox yet. Call this before the inbox is read. */
export async function undeliveredEvent(store: JobStore, job: JobName, name: string): Promise<Value | undefined> {
  const [record] = await store.reader.get(job.queue, [internalId("event", job.id, name)]);
  return record && (decodeValue(record.data) as JobEvent).value;
}
