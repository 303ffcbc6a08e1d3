/** The stored steps of a saga, as one attempt reads and writes them. */

import type { Value as Encoded } from "../../../../../actors/transaction.js";
import { AyesError } from "../../../../api/errors.js";
import { LIMITS } from "../../../../api/limits.js";
import type { StoreFunction, StoreFunctionOptions, StoreTransaction } from "../../../../api/store.js";
import { handled } from "../../../../async/handled-promises.js";
import { Semaphore } from "../../../../async/semaphore.js";
import { decodePayload } from "../../../../encoding/payloads.js";
import { draftOf } from "../../job-draft.js";
import { commit, inBatches, readEncoded } from "../../key-requests.js";
import { isUnstorable } from "../../outcomes.js";
import { nameOf } from "../../reports.js";
import { awaitsRepair, reopened } from "../failures.js";
import { installationOf } from "../installation.js";
import {
  digest,
  type Head,
  headKey,
  partKey,
  type Repair,
  readSteps,
  runOf,
  type StepRow,
  stepKey,
  teardownKey,
  undoAlone,
  writePart,
} from "../layout.js";
import { followerOf } from "../old-sagas.js";
import { restoredError, storedError } from "../stored-errors.js";
import { ALREADY_ENDED } from "../transitions.js";
import type { CheckedUndo } from "../validation.js";
import { CHILD_CHECK_MS, type Outcome, type Reached, type StepHost } from "./host.js";
import { MissedSteps } from "./missed-steps.js";
import { SettlementOrder } from "./settlement-order.js";

const MARKS_PER_COMMIT = 50;

type Begun = Pick<StepRow, "name" | "kind" | "after">;
type Followed = { row: StepRow; error: unknown; followedBy: string | undefined };
export type Parts = { value?: Encoded | undefined; undo?: CheckedUndo | undefined };

export class Journal {
  /** It changes while the steps are loaded if the job continues a parked saga. */
  run: string;
  readonly order: SettlementOrder;
  /** A saga keeps the mode of its first step, because its handler gets other errors and takes other paths in the other mode. */
  strict = true;
  lingerMs = 0;
  /** See `Suspended`. */
  awaitsTeardown = false;
  /** Is set if the job has been retried. */
  repair: Repair | undefined;
  readonly #host: StepHost;
  readonly #missed: MissedSteps;
  #loading: Promise<void> | undefined;
  /** Resolves when all calls of `markFollowed` have committed. */
  #marking: Promise<void> | undefined;
  readonly #rows = new Map<string, StepRow>();
  /** The values that do not fit into their rows, until the handler has received them. */
  readonly #large = new Map<string, Encoded | undefined>();
  /** False once a commit has failed, because `#rows` then has rows that may not be stored. */
  #isCertain = true;
  #installation: string | undefined;
  #undoesFailedCalls: true | undefined = true;
  #nextOrder = 1;
  #count = 0;
  /** The commits that run none of the application's code take turns, because all of them write the head. */
  readonly #turns = new Semaphore(1);

  constructor(host: StepHost) {
    this.#host = host;
    this.#missed = new MissedSteps(host, this);
    this.order = new SettlementOrder(this.#missed);
    this.run = runOf(host.job);
  }

  /** The rows as this attempt has read or written them. */
  get known(): StepRow[] {
    return [...this.#rows.values()];
  }

  /** Undefined if the stored rows may differ, as the row of a child can until the child is done. */
  get rows(): StepRow[] | undefined {
    const rows = this.known;
    const hasOpenChild = rows.some(({ child, state }) => child && state !== "done");
    return this.#isCertain && !hasOpenChild && rows.length > 0 ? rows : undefined;
  }

  /** Resolves with the stored row of a step, or with a new row. */
  async reach(begun: Begun, isNested: boolean): Promise<Reached> {
    const { name, kind } = begun;
    this.#loading ??= this.#load().catch((error: unknown) => this.interrupt(error));
    await this.#loading;
    this.noteReached(name);
    const stored = this.#rows.get(name);
    // A step that has only failed has written nothing, so a deployment may turn it into a call.
    const isUnused = stored?.kind === "step" && stored.state === "failed" && !stored.failures && kind === "call";
    const row = isUnused ? { ...stored, kind } : stored;
    if (row && row.kind !== kind) {
      const detail = `step "${name}" of ${nameOf(this.#host.job)} is stored as a ${row.kind}, but the handler now makes it a ${kind}`;
      throw new AyesError("invalid", detail, { next: "give the changed step a new name" });
    }
    if (isNested) this.order.forget(name);
    else this.order.reach(name);
    const reached = { row: row ?? this.#newRow(begun), isNew: !row, isNested };
    if (!isNested) this.#missed.reached.push(reached.row);
    if (this.#marking) await this.#marking;
    return reached;
  }

  /** Call this also for a step that is refused. */
  noteReached(name: string): void {
    this.#missed.noteReached(name);
  }

  rowOf(name: string): StepRow | undefined {
    return this.#rows.get(name);
  }

  /** Stores that steps have begun after these failures. `reach` waits for that, so no crash can leave a fallback without its mark. */
  markFollowed(failures: readonly Followed[]): Promise<void> | undefined {
    const marks = failures.flatMap(({ row: { name }, error, followedBy }) => {
      const row = this.#rows.get(name) as StepRow;
      const thrown = this.strict && !row.thrown && { thrown: storedError(error) };
      if (!thrown && (row.followedBy || !followedBy)) return [];
      const fields = { followedBy: row.followedBy ?? followedBy, ...thrown };
      this.#rows.set(name, { ...row, ...fields });
      return { key: stepKey({ run: this.run, order: row.order }), fields };
    });
    if (marks.length === 0) return this.#marking;
    // The rows are read again, because a child writes its own row.
    const write = async (t: StoreTransaction, some: readonly (typeof marks)[number][]): Promise<void> => {
      const stored = await t.read(some.map(({ key }) => key));
      for (const [index, { key, fields }] of some.entries())
        t.put<StepRow>(key, { ...(stored[index]?.value as StepRow), ...fields });
      this.writeHead(t);
    };
    const writeAll = (): Promise<void> =>
      inBatches(marks, MARKS_PER_COMMIT, (some) => this.inTurn((t) => write(t, some)));
    this.#marking = handled(
      Promise.resolve(this.#marking)
        .then(writeAll)
        .catch((error: unknown) => this.interrupt(error)),
    );
    return this.#marking;
  }

  /** Lets the next attempt run these failed steps again. */
  async unmark(failed: readonly StepRow[]): Promise<void> {
    const rows = failed.map((row) => ({ ...row, thrown: undefined, followedBy: undefined }));
    await inBatches(rows, MARKS_PER_COMMIT, (some) => this.inTurn((t) => some.map((row) => this.write(t, row))));
  }

  /** Whether a retry of the job has to let the child of this row run again. */
  reopensChild(row: StepRow): boolean {
    return row.child !== undefined && awaitsRepair(row, this.repair);
  }

  #newRow({ name, kind, after }: Begun): StepRow {
    if (++this.#count > LIMITS.steps) {
      const detail = `${nameOf(this.#host.job)} has reached the limit of ${LIMITS.steps} steps. Step "${name}" did not run`;
      throw new AyesError("too-large", detail, { next: "send further jobs from a step, and let them do the rest" });
    }
    const key = this.#installation && digest(this.#installation, this.run, name);
    const [{ code }, startedAt] = [this.#host, this.#host.now()];
    return { name, kind, key, order: this.#nextOrder++, state: "started", startedAt, after, code };
  }

  async #load(): Promise<void> {
    const { job, keys } = this.#host;
    const { id, since } = await installationOf(keys);
    const head = job.hasHistory ? await this.#readHead() : undefined;
    const rows = job.hasHistory ? await this.#readRows(head) : [];
    // A saga keeps the kind of idempotency keys that it has begun with.
    if (rows[0] ? rows[0].key : job.sentAt >= since) this.#installation = id;
    await this.readValues(rows.filter(({ state }) => state === "done"));
    for (const row of rows) this.#rows.set(row.name, row);
    this.#count = rows.length;
    this.#nextOrder = (rows.at(-1)?.order ?? 0) + 1;
    this.order.load(rows);
    if (!head || head.strict !== undefined) return;
    // The head gets `strict` with the next commit, so the marks that it lacks must be stored first.
    const followed = rows.flatMap((row) => {
      const followedBy = followerOf(row, rows, head);
      return followedBy === undefined ? [] : { row, followedBy, error: new Error(row.error) };
    });
    void this.markFollowed(followed);
  }

  async #readRows(head: Head | undefined): Promise<StepRow[]> {
    if (!head) return this.#host.sagas.dropEarlyEvents([this.#host.job]).then(() => []);
    if (head.state !== "open") {
      this.#host.fail(ALREADY_ENDED);
      throw new AyesError("declined", ALREADY_ENDED);
    }
    const { run, lingerMs = 0, repair, skipsBackoff } = head;
    this.run = run;
    this.lingerMs = lingerMs;
    this.repair = repair;
    const rows = await readSteps(this.#host.keys, run);
    if (rows.length > 0) {
      this.strict = head.strict === true;
      // A worker of an earlier release drops the field of the head.
      this.#undoesFailedCalls = head.undoesFailedCalls ?? rows.find(({ undo }) => undo?.unlessDone)?.undo?.unlessDone;
    }
    if (repair && rows.some(({ child }) => child)) await this.#awaitTeardown(rows);
    return rows.map((row) => {
      // A call whose compensation has been sent must not act again under its key.
      if (awaitsRepair(row, repair) && !row.undo?.run) return reopened(row);
      return skipsBackoff && row.retryAt !== undefined ? { ...row, retryAt: row.startedAt } : row;
    });
  }

  async #readHead(): Promise<Head | undefined> {
    const { job, keys, sagas } = this.#host;
    let head = (await keys.read([headKey(job)]))[0]?.value as Head | undefined;
    if (head && head.sentAt !== job.sentAt && head.keepMs === undefined)
      await this.commit((t) => sagas.teardowns.within(t, async (transitions) => (head = await transitions.read(job))));
    return head?.sentAt === job.sentAt ? head : undefined;
  }

  /** After a retry, no step runs before the children that the failure has stopped have ended. It never resolves if the job has to wait. */
  async #awaitTeardown(rows: readonly StepRow[]): Promise<void> {
    const { job, keys, sagas } = this.#host;
    const reopening = rows.filter((row) => this.reopensChild(row));
    // A child that was retried by hand can have begun its compensation after the last teardown.
    if (reopening.length > 0) await sagas.teardowns.commit((transitions) => transitions.awaitChildren(job, true));
    await sagas.teardowns.request(this.run);
    if (!(await keys.read([teardownKey(this.run)]))[0]?.value) return;
    this.awaitsTeardown = true;
    const awaited = reopening.length > 0 ? reopening : rows.filter(({ child }) => child);
    this.#host.suspend(
      CHILD_CHECK_MS,
      awaited.map(({ name }) => ({ kind: "child", name })),
    );
    await new Promise(() => undefined);
  }

  /** Must precede `outcomeOf` for rows whose values this attempt has not written. */
  async readValues(rows: readonly StepRow[]): Promise<void> {
    const large = rows.filter(({ name, value }) => value === true && !this.#large.has(name));
    const keys = large.map(({ order }) => partKey({ run: this.run, order }, "value"));
    const values = await readEncoded(this.#host.keys, keys);
    for (const [index, { name }] of large.entries()) this.#large.set(name, values[index]);
  }

  /** The first run gets its outcome from the row too, so it sees what a replay will see. */
  outcomeOf(row: StepRow): Outcome {
    if (row.thrown && row.state !== "done") return { row, error: restoredError(row.thrown) };
    const { name, value } = row;
    const encoded = value === true ? this.#large.get(name) : value;
    this.#large.delete(name);
    // An earlier release has let the handler go on from a child whose result could not be stored.
    const isMissing = encoded === undefined || (row.child !== undefined && isUnstorable(encoded));
    return { row, value: isMissing ? undefined : decodePayload(encoded) };
  }

  /** Gives a row its position. Call this in the function of the commit that writes the row. */
  settled({ row, isNested }: Omit<Reached, "isNew">, state: StepRow["state"]): StepRow {
    const finishedAt = this.#host.now();
    const hasFailed = row.position !== undefined;
    // A step that fails again keeps the position at which the handler has first seen it fail.
    if (isNested || (hasFailed && state === "failed")) return { ...row, state, finishedAt };
    const position = this.order.reserve(row.name, finishedAt);
    return { ...row, state, finishedAt, position, hasRecovered: (hasFailed && !this.strict) || undefined };
  }

  commit<T>(work: StoreFunction<T>, options?: StoreFunctionOptions): Promise<T> {
    return this.#host.commit(work, options).catch((error: unknown) => {
      this.#isCertain = false;
      throw error;
    });
  }

  inTurn<T>(work: StoreFunction<T>): Promise<T> {
    return this.#turns.run(() => this.commit(work));
  }

  /** For an error that is not the outcome of a step. A handler that caught it and went on would take a path that no replay takes. */
  interrupt(error: unknown): never {
    this.#host.interrupt(error);
    throw error;
  }

  write(t: StoreTransaction, given: StepRow, { value, undo }: Parts = {}): StepRow {
    const { job } = this.#host;
    const name = { run: this.run, order: given.order };
    const row = { ...given };
    if (value !== undefined) {
      row.value = writePart(t, partKey(name, "value"), value);
      if (row.value === true) this.#large.set(row.name, value);
    }
    if (undo) {
      if (row.undo?.data === true) t.del(partKey(name, "undo"));
      const data = writePart(t, partKey(name, "undo"), undo.data);
      const unlessDone = row.kind === "call" ? this.#undoesFailedCalls : undefined;
      const { queue, onlyIfDone } = undo;
      row.undo = { queue, data, state: "held", traceparent: job.traceparent, unlessDone, onlyIfDone };
    }
    if (this.repair) row.repair = this.repair.id;
    t.put<StepRow>(stepKey(name), row);
    this.#rows.set(row.name, row);
    this.writeHead(t);
    return row;
  }

  writeHead(t: StoreTransaction, repair: Repair | undefined = this.repair): void {
    const { job } = this.#host;
    t.put<Head>(headKey(job), {
      run: this.run,
      sentAt: job.sentAt,
      state: "open",
      lingerMs: this.lingerMs || undefined,
      repair,
      strict: this.strict,
      undoesFailedCalls: this.#undoesFailedCalls,
    });
  }

  /** Like `write`, and sends the compensation of the row at once. */
  writeUndone(t: StoreTransaction, call: StepRow, { queue, data }: CheckedUndo): StepRow {
    const undo = {
      queue,
      data: call.undo?.data ?? "null",
      state: "held",
      traceparent: this.#host.job.traceparent,
    } as const;
    const { row, job } = undoAlone(t, { ...this.#host.job, run: this.run }, { ...call, undo }, data);
    draftOf(t).add({ kind: "send", job });
    return this.write(t, row);
  }

  /** Resumes a job that was suspended too early. It needs no lease. */
  resume(lingerMs: number): Promise<void> {
    const { job, keys } = this.#host;
    return commit(keys, async (t) => {
      const { value: head } = await t.get<Head>(headKey(job));
      if (head?.sentAt !== job.sentAt || head.state !== "open" || (head.lingerMs ?? 0) >= lingerMs) return;
      t.put<Head>(headKey(job), { ...head, lingerMs });
      draftOf(t).add({ kind: "wake", queue: job.queue, id: job.id });
    });
  }
}
