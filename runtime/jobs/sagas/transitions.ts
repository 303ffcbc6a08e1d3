/** Changes the state of sagas in the commit that changes the state of their jobs. */

import { encodeValue } from "../../encoding/values.js";
import type { ClaimedJob, JobChange, JobTransaction, KeyAccess } from "../job-store.js";
import { chunksOf, commit, scannerOf } from "../key-requests.js";
import { type Orphans, orphansAmong } from "./children.js";
import { deleteInbox, Inbox } from "./inbox.js";
import {
  type Head,
  headKey,
  internalId,
  internalJob,
  type JobName,
  partKey,
  readPart,
  readSteps,
  runOf,
  type StepRow,
  stepKey,
  stepsBefore,
  stepUndoneBy,
  storedForm,
  undoId,
} from "./layout.js";

/** So many steps fit into a commit of etcd next to the application's own writes. An internal job expires the steps of a longer saga. */
const STEPS_PER_COMMIT = 12;

export const ALREADY_ENDED = "the compensation of this job has begun, so it cannot run again. Send a new job instead";

export type Expiry = { run: string; keepMs: number };
type NewestFirst = Iterable<StepRow> | AsyncIterable<StepRow>;
type Writer = Pick<JobTransaction, "get" | "read" | "scan" | "put" | "del" | "abort" | "snapshot">;

export class SagaTransitions {
  /** The jobs that must be sent in the same commit. */
  readonly sends: JobChange[] = [];
  /** The children that an internal job among `sends` is going to cancel. */
  readonly orphans: Orphans[] = [];
  readonly #t: Writer;
  readonly #keys: Pick<KeyAccess, "snapshot">;

  constructor(t: Writer, keys: Pick<KeyAccess, "snapshot">) {
    this.#t = t;
    this.#keys = scannerOf(t, keys);
  }

  /** Drops the compensations. With `known` steps it needs no read, because nobody else can end the saga while the lease is held. */
  async succeed(job: ClaimedJob, keepMs: number, known: readonly StepRow[] | undefined): Promise<void> {
    const head = known ? ({ run: runOf(job), sentAt: job.sentAt, state: "open" } as const) : await this.read(job);
    if (!head) return;
    if (head.state !== "open") this.#t.abort(ALREADY_ENDED);
    deleteInbox(this.#t, job);
    this.#settle(job, { ...head, state: "ended", keepMs }, known ?? (await readSteps(this.#keys, head.run)));
  }

  /** A saga with nothing to undo stays open, so that a retry by hand continues after its finished steps, and repeats the `blamed` step. */
  async fail(job: ClaimedJob, blamed: string | undefined): Promise<void> {
    const head = await this.read(job);
    if (head?.state !== "open") return;
    const steps = await readSteps(this.#keys, head.run);
    const isCompensating = await this.#undo(job, head.run, steps);
    const row = isCompensating ? undefined : steps.find(({ name }) => name === blamed);
    if (row) this.#t.put<StepRow>(stepKey({ run: head.run, order: row.order }), storedForm(reopened(row)));
    this.#t.put<Head>(headKey(job), {
      ...head,
      waitingFor: undefined,
      state: isCompensating ? "compensating" : "open",
    });
    if (isCompensating) deleteInbox(this.#t, job);
    else (await Inbox.read(this.#t, job)).keep();
  }

  /** Resolves with false if the job must not be delayed, because an awaited event has arrived or the handler has gone on. */
  async suspend(job: ClaimedJob, waitingFor: NonNullable<Head["waitingFor"]>, lingeredMs: number): Promise<boolean> {
    const [head, inbox] = await Promise.all([this.read(job), Inbox.read(this.#t, job)]);
    if (head) this.#t.put<Head>(headKey(job), { ...head, waitingFor });
    inbox.keep();
    if ((head?.lingerMs ?? 0) > lingeredMs) return false;
    return !waitingFor.some(({ kind, name }) => kind !== "sleep" && inbox.events.has(name));
  }

  async cancel(job: JobName, keepMs: number): Promise<void> {
    const head = await this.#readAny(job);
    if (head && head.keepMs === undefined) await this.#abandon(job, { ...head, keepMs });
  }

  /** Deletes the steps of a job that is done or cancelled, as soon as no compensation needs them. */
  async forget(job: JobName): Promise<void> {
    const head = await this.#readAny(job);
    if (head?.keepMs !== undefined) await this.#abandon(job, { ...head, keepMs: 0 });
  }

  /** If the job is a compensation, notes its end and sends the next one. */
  async advance({ queue, id }: JobName, state: "done" | "cancelled"): Promise<void> {
    const name = stepUndoneBy(id);
    if (!name) return;
    const { value: sent } = await this.#t.get<StepRow>(stepKey(name));
    if (sent?.undo?.state !== "sent" || sent.undo.queue !== queue || !sent.undo.saga) return;
    const { run } = name;
    const { saga } = sent.undo;
    const ended: StepRow = { ...sent, undo: { ...sent.undo, state } };
    this.#t.put<StepRow>(stepKey(name), ended);
    if (!sent.pivot && (await this.#sendNext(saga, run, stepsBefore(this.#keys, name)))) return;
    const steps = (await readSteps(this.#keys, run)).map((row) => (row.order === ended.order ? ended : row));
    const head = await this.#readAny(saga);
    if (head?.run === run) this.#settle(saga, { ...head, state: "compensated" }, steps);
    else this.#expire(saga.queue, { run, keepMs: 0 }, steps);
  }

  /** Resolves with the head of this job. A saga that an earlier job with its id has left unfinished was replaced, and is undone. */
  async read(job: ClaimedJob): Promise<Head | undefined> {
    const head = await this.#readAny(job);
    if (!head || head.sentAt === job.sentAt) return head;
    if (head.keepMs === undefined) await this.#abandon(job, { ...head, keepMs: 0 });
    return undefined;
  }

  async #readAny(job: JobName): Promise<Head | undefined> {
    return (await this.#t.get<Head>(headKey(job))).value;
  }

  /** For a saga whose job will not run again. */
  async #abandon(job: JobName, head: Head): Promise<void> {
    const steps = await readSteps(this.#keys, head.run);
    if (head.state !== "open") return this.#settle(job, head, steps);
    deleteInbox(this.#t, { ...job, sentAt: head.sentAt });
    const isCompensating = await this.#undo(job, head.run, steps);
    this.#settle(job, { ...head, state: isCompensating ? "compensating" : "ended" }, steps);
  }

  /** Writes the head of a saga that is not open, and lets its keys expire if neither its job nor a compensation needs them. */
  #settle(job: JobName, given: Head, steps: readonly StepRow[]): void {
    const head: Head = { ...given, waitingFor: undefined };
    const { run, keepMs, state } = head;
    if (keepMs === undefined || state === "compensating") {
      this.#t.put<Head>(headKey(job), head);
      return;
    }
    keepFor(this.#t, headKey(job), head, keepMs);
    this.#expire(job.queue, { run, keepMs }, steps);
  }

  #expire(queue: string, expiry: Expiry, steps: readonly StepRow[]): void {
    if (steps.length <= STEPS_PER_COMMIT) expireSteps(this.#t, expiry, steps);
    else
      this.sends.push({ kind: "send", job: internalJob(queue, internalId("expire", expiry.run), encodeValue(expiry)) });
  }

  /** Cancels the unfinished children, and begins the compensation. Resolves with whether there is anything to compensate. */
  #undo(job: JobName, run: string, steps: readonly StepRow[]): Promise<boolean> {
    const orphans = orphansAmong(steps, job.queue, run);
    if (orphans.children.length > 0) {
      this.orphans.push(orphans);
      this.sends.push({ kind: "send", job: internalJob(job.queue, internalId("cancel", run), encodeValue(orphans)) });
    }
    return this.#sendNext(job, run, [...steps].reverse());
  }

  /** Sends the newest compensation that is held back, and resolves with whether there was one. */
  async #sendNext({ queue, id }: JobName, run: string, steps: NewestFirst): Promise<boolean> {
    const found = await nextToUndo(steps);
    if (!found) return false;
    const name = { run, order: found.order };
    // A child writes its result without writing the head, so its row needs a check of its own.
    const row = found.child ? (await this.#t.get<StepRow>(stepKey(name))).value : found;
    if (!row?.undo) return false;
    const data = encodeValue((await readPart(this.#t, partKey(name, "undo"), row.undo.data)) ?? null);
    this.#t.put<StepRow>(stepKey(name), {
      ...row,
      undo: { ...row.undo, state: "sent", saga: { queue, id, key: row.key } },
    });
    // `until` is the last deadline of the unfinished attempts of a call, which its compensation must not overtake.
    const schedule = { priority: 0, group: undefined, delayMs: undefined, at: row.until };
    const job = { queue: row.undo.queue, id: undoId(name), isNamed: true, replace: false, data, ...schedule };
    this.sends.push({ kind: "send", job: { ...job, traceparent: row.undo.traceparent } });
    return true;
  }
}

async function nextToUndo(steps: NewestFirst): Promise<StepRow | undefined> {
  for await (const row of steps) {
    if (row.undo?.state === "held") return row;
    if (row.pivot) break;
  }
  return undefined;
}

/** A child keeps its failure, unless it is retried by hand and ends differently. */
function reopened(row: StepRow): StepRow {
  return { ...row, position: undefined, ...(row.child ? { state: "waiting" } : { thrown: undefined }) };
}

/** The work of the internal job. It can be repeated. */
export async function expireAll(keys: KeyAccess, expiry: Expiry): Promise<void> {
  for (const steps of chunksOf(await readSteps(keys, expiry.run), STEPS_PER_COMMIT)) {
    await commit(keys, (t) => expireSteps(t, expiry, steps));
  }
}

/** Large values are deleted at once, because only a replay or a compensation reads them. */
function expireSteps(t: Pick<Writer, "put" | "del">, { run, keepMs }: Expiry, steps: readonly StepRow[]): void {
  for (const row of steps) {
    const name = { run, order: row.order };
    keepFor(t, stepKey(name), { ...row, child: row.child && { ...row.child, isClosed: true } }, keepMs);
    if (row.value === true || row.child) t.del(partKey(name, "value"));
    if (row.undo?.data === true) t.del(partKey(name, "undo"));
  }
}

function keepFor(t: Pick<Writer, "put" | "del">, key: string, value: Head | StepRow, keepMs: number): void {
  if (keepMs === 0) t.del(key);
  else t.put(key, value, { ttlMs: keepMs });
}
