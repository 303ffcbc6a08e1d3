/**
 * The jobs that delete files. A provisional file has two of them: one at its expiry, and one a day later for a request that was
 * still in flight. `keep` withdraws both, which fails once either has been claimed or replaced. So no clock decides what is deleted.
 */

import { createHash } from "node:crypto";
import { AyesError } from "../api/errors.js";
import { decodeValue, encodeValue } from "../encoding/values.js";
import { draftOf } from "../jobs/job-draft.js";
import type { ClaimedJob, JobChange, KeyAccess, Withdrawal } from "../jobs/job-store.js";
import { commit } from "../jobs/key-requests.js";
import { DAY_MS } from "../jobs/policy.js";
import { UPLOAD_QUEUES } from "../jobs/validation.js";
import type { Branches } from "../participants/branches.js";
import type { Coordinator } from "../participants/coordinator.js";
import { listPrepared } from "../participants/method-names.js";
import { checkName } from "../validation/names.js";

const NAME_CHARACTERS = 50;

/** The data of a job. Its reason is `requested` for a call of `delete`, and `repeated` for the second deletion. */
export type Deletion = { key: string; reason: "not-kept" | "repeated" | "requested"; after?: Commit };
/** The transaction that has sent a job, and the participants that it has prepared. */
type Commit = { txn: string; in: string[] };
type Send = JobChange & { kind: "send" };

export class Deletions {
  readonly name: string;
  readonly queue: string;

  constructor(name: unknown) {
    this.name = checkName(name, "set of uploads");
    this.queue = UPLOAD_QUEUES + this.name;
    if (this.name.length > NAME_CHARACTERS)
      throw new AyesError("invalid", `the name of a set of uploads must have at most ${NAME_CHARACTERS} characters`);
  }

  ofProvisional(key: string, expiresMs: number): Send[] {
    const first = sendOf(this, { key, reason: "not-kept" }, expiresMs);
    return [first, sendOf(this, { key, reason: "repeated" }, expiresMs + DAY_MS)];
  }

  /** The second job proves that the file has not been kept. */
  ofFailedWrite(key: string): JobChange[] {
    const first = sendOf(this, { key, reason: "not-kept" }, 0, true);
    return [this.withdrawal(key, ["repeated"]), first, sendOf(this, { key, reason: "repeated" }, DAY_MS)];
  }

  /** It replaces the first job of a provisional file, which therefore cannot be kept any more. */
  requested(key: string, delayMs: number, branches?: Branches): Send {
    const { kind, job } = sendOf(this, { key, reason: "requested" }, delayMs, true);
    // The function can join further participants before its jobs are written.
    const get = () => encodeValue({ key, reason: "requested", after: { txn: branches?.txn, in: branches?.voters } });
    return { kind, job: branches ? Object.defineProperty(job, "data", { get }) : job };
  }

  /** All causes have the same error, so that a client who makes up keys does not learn which files exist. */
  withdrawal(key: string, reasons: readonly Deletion["reason"][] = ["not-kept", "repeated"]): Withdrawal {
    const refusal = (): AyesError => {
      const detail = `the uploads "${this.name}" have no provisional file ${JSON.stringify(key.slice(0, 200))}: the key was not reserved there, has no file, has been kept, or is being deleted. The file was not kept`;
      return new AyesError("not-found", detail, { next: "roll the transaction back, and upload the file again" });
    };
    return { kind: "withdraw", queue: this.queue, ids: reasons.map((reason) => idOf({ key, reason })), refusal };
  }
}

function sendOf({ queue }: Deletions, deletion: Deletion, delayMs: number, replace = false): Send {
  const plain = { queue, isNamed: true, deduplicateMs: 0, priority: 0, group: undefined, at: undefined };
  const job = { ...plain, id: idOf(deletion), data: encodeValue(deletion), replace, delayMs: delayMs || undefined };
  return { kind: "send", job };
}

export function commitChanges(keys: KeyAccess, ...changes: JobChange[]): Promise<void> {
  return commit(keys, (t) => void changes.map((change) => draftOf(t).add(change)));
}

/** Throws for a job that something else has sent to the queue, such as `ayes_send`. */
export function deletionIn({ id, data = "null" }: ClaimedJob): Deletion {
  const deletion: Deletion = Object(decodeValue(data));
  if (typeof deletion.key === "string" && idOf(deletion) === id) return deletion;
  throw new AyesError("invalid", "no call of app.uploads() has sent this job, so it deletes nothing. Remove the job");
}

/** A job can be claimed while a participant of its transaction is still prepared, and still shows the row that refers to the file. */
export async function requireCommitted(participants: Coordinator | undefined, { after }: Deletion): Promise<void> {
  for (const name of after?.in ?? []) {
    const prepared = participants && (await listPrepared((await participants.memberOf(name)).asParticipant));
    if (prepared?.some(({ txn }) => txn === after?.txn) !== false)
      throw new Error(`this process cannot confirm yet that "${name}" has committed the transaction ${after?.txn}`);
  }
}

/** A key can be longer than an id. */
function idOf({ key, reason }: Deletion): string {
  return createHash("sha256").update(key).digest("hex").slice(0, 32) + (reason === "repeated" ? "-again" : "");
}
