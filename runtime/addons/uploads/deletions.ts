/**
 * The jobs that delete files. A provisional file has two of them: one at its expiry, and one a day later for a request that was
 * still in flight. `keep` withdraws both, which fails once either has been claimed or replaced. So no clock decides what is deleted.
 */

import { createHash } from "node:crypto";
import { setMaxListeners } from "node:events";
import { AyesError } from "../../api/errors.js";
import { UPLOAD_QUEUES } from "../../api/upload-queues.js";
import { within } from "../../async/deadline.js";
import { printable, warn } from "../../diagnostics/warnings.js";
import { decodeValue, encodeValue } from "../../encoding/values.js";
import { compact } from "../../support/defined-properties.js";
import { checkName } from "../../validation/names.js";
import { draftOf } from "../jobs/job-draft.js";
import type { ClaimedJob, JobChange, KeyAccess, Withdrawal } from "../jobs/job-store.js";
import type { Jobs } from "../jobs/jobs.js";
import { commit } from "../jobs/key-requests.js";
import { DAY_MS } from "../jobs/policy.js";
import type { Meant, Storage } from "./storage.js";

const NAME_CHARACTERS = 50;
/** How long a request waits for the versions of its files. An outage of the storage must not fail its transaction. */
const VERSION_MS = 2000;

/** The data of a job. Its reason is `requested` for a call of `delete`, and `repeated` for the second deletion. */
export type Deletion = {
  key: string;
  reason: "not-kept" | "repeated" | "requested";
  /** The id of the storage, or its label if a synchronous call could not wait for the id. The jobs of 0.4.0 lack it. */
  storage?: string | undefined;
  maxBytes?: number | undefined;
  /** A requested deletion spares any other file. */
  meant?: Meant | undefined;
};
export type Send = JobChange & { kind: "send" };

export function queueOf(name: unknown): string {
  if (checkName(name, "set of uploads").length <= NAME_CHARACTERS) return UPLOAD_QUEUES + name;
  throw new AyesError("invalid", `the name of a set of uploads must have at most ${NAME_CHARACTERS} characters`);
}

export class Deletions {
  readonly name: string;
  readonly queue: string;
  readonly storage: Storage;

  constructor(name: string, storage: Storage) {
    this.name = name;
    this.queue = queueOf(name);
    this.storage = storage;
  }

  ofProvisional(key: string, expiresMs: number, maxBytes: number | undefined): Send[] {
    const first = sendOf(this, { key, reason: "not-kept", ...compact({ maxBytes }) }, expiresMs);
    return [first, sendOf(this, { key, reason: "repeated" }, expiresMs + DAY_MS)];
  }

  /** Makes the first job due, in the storage that it names. The second job stays, because a signed URL may still be valid. */
  ofDiscarded(first: Deletion): JobChange[] {
    return [this.withdrawal([first.key], ["not-kept"]), sendOf(this, first, 0, true)];
  }

  /** The second job proves that the file has not been kept. */
  ofFailedWrite(key: string): JobChange[] {
    const first = sendOf(this, { key, reason: "not-kept" }, 0, true);
    return [this.withdrawal([key], ["repeated"]), first, sendOf(this, { key, reason: "repeated" }, DAY_MS)];
  }

  /**
   * Each job replaces the first job of a provisional file, which therefore cannot be kept any more. If `ready` is set, the jobs know the
   * versions of their files only when it has resolved. It never rejects.
   */
  requested(
    keys: readonly string[],
    delayMs: number,
    canWait: boolean,
  ): { sends: Send[]; ready: Promise<unknown> | undefined } {
    const { storage } = this;
    const deletions = keys.map((key): Deletion => ({ key, reason: "requested", meant: Date.now() }));
    const sends = deletions.map((deletion) => sendOf(this, deletion, delayMs, true));
    if (!storage.versionOf || keys.length === 0 || !(canWait || storage.isLocal)) return { sends, ready: undefined };
    const late = new AbortController();
    setMaxListeners(0, late.signal);
    const asked = deletions.map(async (deletion) => {
      const version = storage.versionOf?.(deletion.key, late.signal);
      deletion.meant = typeof version === "string" ? version : await version;
    });
    const all = Promise.allSettled(asked);
    return { sends, ready: storage.isLocal ? undefined : within(VERSION_MS, all).then(() => late.abort()) };
  }

  /** All causes have the same error, so that a client who makes up keys does not learn which files exist. */
  withdrawal(keys: readonly string[], reasons: readonly Deletion["reason"][] = ["not-kept", "repeated"]): Withdrawal {
    const refusal = (): AyesError => {
      const shown = keys.slice(0, 5).map((key) => JSON.stringify(key.slice(0, 200)));
      const which = keys.length === 1 ? shown : `for one of ${keys.length} keys (${shown.join(", ")})`;
      const detail = `the uploads "${this.name}" have no provisional file ${which}: the key was not reserved there, has no file, has been kept already, or is being deleted. This call has changed nothing`;
      const next =
        "roll back, and upload the file again unless an earlier request has kept it. To tidy up, use discard() and not delete()";
      return new AyesError("not-found", detail, { next });
    };
    const ids = keys.flatMap((key) => reasons.map((reason) => idOf({ key, reason })));
    return { kind: "withdraw", queue: this.queue, ids, refusal };
  }
}

/** The data are encoded when the job is written, because the id of the storage may not be known earlier. */
function sendOf({ queue, storage }: Deletions, deletion: Deletion, delayMs: number, replace = false): Send {
  const plain = { queue, isNamed: true, deduplicateMs: 0, priority: 0, group: undefined, at: undefined };
  const job = { ...plain, id: idOf(deletion), data: "", replace, delayMs: delayMs || undefined };
  const get = () => encodeValue({ ...deletion, storage: deletion.storage ?? storage.id ?? storage.label });
  return { kind: "send", job: Object.defineProperty(job, "data", { get }) };
}

export function commitChanges(keys: KeyAccess, ...changes: JobChange[]): Promise<void> {
  return commit(keys, (t) => void changes.map((change) => draftOf(t).add(change)));
}

export function reportHeld({ log }: Jobs, queue: string, says: string): void {
  warn("AYES_JOB", says);
  log?.({ level: "warn", event: "job-deletions-held", says: printable(says), queue });
}

/** Throws for a job that something else has sent to the queue, such as `ayes_send`. */
export function deletionIn({ id, data = "null" }: Pick<ClaimedJob, "id" | "data">): Deletion {
  const deletion: Deletion = Object(decodeValue(data));
  if (typeof deletion.key === "string" && idOf(deletion) === id) return deletion;
  throw new AyesError("invalid", "no call of app.uploads() has sent this job, so it deletes nothing. Remove the job");
}

/** A key can be longer than an id. */
function idOf({ key, reason }: Deletion): string {
  return createHash("sha256").update(key).digest("hex").slice(0, 32) + (reason === "repeated" ? "-again" : "");
}
