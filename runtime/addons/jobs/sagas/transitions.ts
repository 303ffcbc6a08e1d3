/**
 * Changes the state of sagas in the commit that changes the state of their jobs. If a saga has unfinished children, that commit only
 * stores a `Teardown`, which stops them. The compensation then begins in `endTeardown`.
 */

import { encodeValue } from "../../../encoding/values.js";
import { withTransaction } from "../commits/origin.js";
import type { ClaimedJob, JobChange, JobTransaction, KeyAccess } from "../job-store.js";
import { scannerOf } from "../key-requests.js";
import { noteInParent, openRowOf } from "./children.js";
import { expireSteps, keepFor, UNDOS_PER_COMMIT } from "./expiry.js";
import { repairOf, type SeenFailures } from "./failures.js";
import { deleteInbox, earlyKey, Inbox, leavesEarlyEvents } from "./inbox.js";
import {
  digest,
  type Head,
  hasSucceeded,
  headKey,
  heldUndos,
  internalId,
  internalJob,
  isUnsettled,
  type JobName,
  owesUndo,
  parentStepOf,
  partKey,
  type Repair,
  readPart,
  readSteps,
  type StepName,
  type StepRow,
  stepKey,
  stepsBefore,
  stepUndoneBy,
  type Teardown,
  teardownKey,
  undoJob,
} from "./layout.js";

/** So many steps fit into a commit of etcd next to the application's own writes. An internal job expires the steps of a longer saga. */
const STEPS_PER_COMMIT = 12;

export const ALREADY_ENDED = "the compensation of this job has begun, so it cannot run again. Send a new job instead";

type NewestFirst = Iterable<StepRow> | AsyncIterable<StepRow>;
type Writer = Pick<JobTransaction, "get" | "read" | "scan" | "put" | "del" | "abort" | "snapshot">;
type Saga = JobName & Pick<Head, "run" | "sentAt">;

export class SagaTransitions {
  /** The changes of jobs that must be in the same commit. */
  readonly changes: JobChange[] = [];
  /** The runs whose teardown may be able to go on after the commit. */
  readonly touched: Set<string> = new Set();
  readonly #t: Writer;
  readonly #keys: Pick<KeyAccess, "snapshot">;

  constructor(t: Writer, keys: Pick<KeyAccess, "snapshot">) {
    this.#t = t;
    this.#keys = scannerOf(t, keys);
  }

  /** Drops the compensations of the finished steps. With `known` steps it needs no read, because nobody else can end the saga while the lease is held. */
  async succeed(job: ClaimedJob, keepMs: number, known: { run: string; steps: StepRow[] } | undefined): Promise<void> {
    const open = known ? ({ run: known.run, sentAt: job.sentAt, state: "open" } as const) : await this.read(job);
    if (!open) return;
    if (open.state !== "open") this.#t.abort(ALREADY_ENDED);
    deleteInbox(this.#t, job);
    const head: Head = { run: open.run, sentAt: open.sentAt, state: "ended", keepMs };
    const steps = known?.steps ?? (await readSteps(this.#keys, head.run));
    const hasLeftovers = steps.some(({ child, state }) => child && (child.isParked || state === "failed"));
    if (hasLeftovers) this.#beginTeardown(job, head, { outcome: "expire" });
    else await this.#close(job, head, steps);
  }

  /** A saga with nothing to undo stays open, so that a retry by hand continues after its finished steps. */
  async fail(job: ClaimedJob, seen: SeenFailures | undefined, error: string): Promise<void> {
    const head = await this.read(job);
    if (head?.state !== "open") return;
    const steps = await readSteps(this.#keys, head.run);
    const strict = seen?.reached.size ? head.strict === true : head.strict;
    const repair = repairOf(steps, { ...head, strict }, seen, seen && digest(...error.split("\n", 1)));
    const blamed = steps.find(({ name }) => name === seen?.thrown.at(-1));
    const hasBegunUndo = steps.some(
      ({ undo, order }) => undo?.run && (repair.orders.includes(order) || order === blamed?.order),
    );
    if (hasBegunUndo || mustUndo(steps)) {
      await this.#undo(job, { ...head, state: "compensating" }, steps, "active");
      return hasBegunUndo ? this.#noteUndone({ ...job, run: head.run }, steps) : undefined;
    }
    await this.#keepOpen(job, { ...head, repair, strict }, steps);
  }

  /** Resolves with false if the job must not be delayed, because an awaited event has arrived or the handler has gone on. */
  async suspend(job: ClaimedJob, waitingFor: NonNullable<Head["waitingFor"]>, known: Suspended): Promise<boolean> {
    const [head, inbox] = await Promise.all([this.read(job), Inbox.read(this.#t, job)]);
    if (head) this.#t.put<Head>(headKey(job), { ...head, waitingFor, skipsBackoff: undefined });
    inbox.keep();
    if (head && known.awaitsTeardown) return this.#hasTeardown(head.run);
    if ((head?.lingerMs ?? 0) > known.lingerMs) return false;
    return !waitingFor.some(({ kind, name }) => kind !== "sleep" && inbox.events.has(name));
  }

  /** A child with nothing to undo is parked while its parent can still run, unless it `isRemoved`. */
  async cancel(job: JobName, keepMs: number, isRemoved = false): Promise<void> {
    const stored = await this.#readAny(job);
    if (!stored || stored.keepMs !== undefined) return;
    const head: Head = stored.tentative ? { ...stored, state: "open", tentative: undefined } : stored;
    const steps = await readSteps(this.#keys, head.run);
    const parks = !isRemoved && head.state === "open" && !mustUndo(steps) && (await this.#hasOpenParent(job));
    if (!parks) return this.#end(job, { ...head, keepMs }, steps);
    await noteInParent(this.#t, job, head.run, { isParked: true });
    await this.#keepOpen(job, { ...head, parked: "cancelled", repair: repairOf(steps, head) }, steps, keepMs);
  }

  /** Deletes the steps of a job that is done or cancelled, as soon as no compensation needs them. */
  async forget(job: JobName): Promise<void> {
    if (await leavesEarlyEvents(this.#t, job)) this.#t.del(earlyKey(job));
    const head = await this.#readAny(job);
    if (head?.parked === "cancelled") return this.cancel(job, 0, true);
    if (head?.keepMs !== undefined) await this.#settle(job, { ...head, keepMs: 0 });
  }

  /** Ends the saga of the job that was sent at `sentAt`, because another job has taken its place. */
  async endReplaced(job: JobName, sentAt: number): Promise<void> {
    const head = await this.#readAny(job);
    if (head?.sentAt === sentAt && !head.parked) await this.cancel(job, 0, true);
  }

  /** Stops the children of a dead-lettered job that were retried by hand. With `waitsOnly`, it stops none. */
  async awaitChildren(job: JobName, waitsOnly: boolean): Promise<void> {
    const head = await this.#readAny(job);
    if (head?.state !== "open" || (waitsOnly && (await this.#hasTeardown(head.run)))) return;
    if (waitsOnly || (await readSteps(this.#keys, head.run)).some(isUnsettled))
      this.#beginTeardown(job, head, { stops: waitsOnly ? undefined : "active", outcome: "open" });
  }

  /** A saga that was dead-lettered before 0.3.0 has no list of its failures. */
  async listFailures(job: JobName & { sentAt: number }): Promise<void> {
    const head = await this.#readAny(job);
    if (head?.sentAt !== job.sentAt || head.state !== "open" || head.repair) return;
    this.#t.put<Head>(headKey(job), { ...head, repair: repairOf(await readSteps(this.#keys, head.run), head) });
  }

  /** Stores a list that `reopen` has extended, unless the job has failed again since the list was read. */
  async extendRepair({ repair, ...job }: JobName & { repair: Repair }): Promise<void> {
    const head = await this.#readAny(job);
    if (head?.state === "open" && (head.repair ?? repair).id === repair.id)
      this.#t.put<Head>(headKey(job), { ...head, repair });
  }

  async skipBackoffs(job: JobName): Promise<void> {
    const head = await this.#readAny(job);
    if (head?.state === "open") this.#t.put<Head>(headKey(job), { ...head, skipsBackoff: true });
  }

  /** If the job is a compensation, notes its end and sends the next one. */
  async advance({ queue, id }: JobName, state: "done" | "cancelled"): Promise<void> {
    const name = stepUndoneBy(id);
    if (!name) return;
    const { value: sent } = await this.#t.get<StepRow>(stepKey(name));
    if (sent?.undo?.state !== "sent" || sent.undo.queue !== queue || !sent.undo.saga) return;
    const { run } = name;
    const { saga, originalRun } = sent.undo;
    const ended: StepRow = { ...sent, undo: { ...sent.undo, state } };
    this.#t.put<StepRow>(stepKey(name), ended);
    if (!sent.pivot && (await this.#sendNext(saga, run, stepsBefore(this.#keys, name)))) return;
    const steps = (await readSteps(this.#keys, run)).map((row) => (row.order === ended.order ? ended : row));
    const head = await this.#readAny(saga);
    if (originalRun) this.touched.add(originalRun);
    else this.#touchParentOf(saga);
    if (head?.run === run) await this.#settle(saga, { ...head, state: "compensated" }, steps);
    else if (!steps.some(isUnsettled) || !(await this.#hasTeardown(run))) await this.#expire(saga, run, 0, steps);
  }

  /** Call this when the children of a tentative teardown have ended. The teardown goes on with its final outcome. */
  async decide(teardown: Teardown, isUndoNeeded: boolean): Promise<void> {
    const head = await this.#readAny(teardown);
    if (head?.run !== teardown.run)
      return this.#t.put<Teardown>(teardownKey(teardown.run), { ...teardown, outcome: "undo" });
    if (!isUndoNeeded && head.keepMs === undefined)
      return this.#beginTeardown(teardown, { ...head, state: "open", tentative: undefined }, { outcome: "open" });
    const keepMs = head.keepMs ?? head.tentative?.keepMs;
    await this.#undo(teardown, { ...head, keepMs }, await readSteps(this.#keys, head.run), undefined);
  }

  /** Call this when the children of a teardown have ended. */
  async endTeardown({ outcome, ...saga }: Teardown): Promise<void> {
    const { queue, id, run } = saga;
    this.#t.del(teardownKey(run));
    this.#touchParentOf(saga);
    const stored = await this.#readAny(saga);
    const head = stored?.run === run ? stored : undefined;
    if (head?.state === "open") {
      if (head.waitingFor) this.changes.push({ kind: "wake", queue, id });
      return;
    }
    const steps = await readSteps(this.#keys, run);
    if (outcome === "undo" && ((await this.#isUndoing(run, steps)) || (await this.#compensate(saga, steps)))) return;
    if (!head) return this.#expire(saga, run, 0, steps);
    await this.#close(saga, head.state === "compensating" ? { ...head, state: "compensated" } : head, steps);
  }

  /**
   * Resolves with the head of this job. A child that its parent has sent again takes over its parked saga. Any other saga that an
   * earlier job with this id has left unfinished was replaced, and is undone.
   */
  async read(job: ClaimedJob): Promise<Head | undefined> {
    const head = await this.#readAny(job);
    if (!head || head.sentAt === job.sentAt) return head;
    if (head.parked !== "resent") return void (await this.cancel(job, 0, true));
    const earlier = { ...job, sentAt: head.sentAt };
    const [{ events }, inbox] = await Promise.all([Inbox.read(this.#t, earlier), Inbox.read(this.#t, job)]);
    for (const event of events.values()) inbox.add(event);
    deleteInbox(this.#t, earlier);
    inbox.keep();
    const resumed: Head = { ...head, sentAt: job.sentAt, parked: undefined };
    this.#t.put<Head>(headKey(job), resumed);
    return resumed;
  }

  async #readAny(job: JobName): Promise<Head | undefined> {
    return (await this.#t.get<Head>(headKey(job))).value;
  }

  async #hasTeardown(run: string): Promise<boolean> {
    return (await this.#t.get(teardownKey(run))).value !== undefined;
  }

  async #hasOpenParent(job: JobName): Promise<boolean> {
    const parent = (await openRowOf(this.#t, job))?.child.parent;
    const head = parent && (await this.#readAny(parent));
    return (head?.state === "open" || head?.tentative !== undefined) && head.run === parentStepOf(job.id)?.run;
  }

  #touchParentOf({ id }: JobName): void {
    const parent = parentStepOf(id);
    if (parent) this.touched.add(parent.run);
  }

  /** `keepMs` is given if the job is cancelled, and not if it has failed. */
  async #keepOpen(job: JobName, given: Head, steps: readonly StepRow[], keepMs?: number): Promise<void> {
    const head = { ...given, waitingFor: undefined };
    const stops = keepMs === undefined ? "active" : "all";
    (await Inbox.read(this.#t, { ...job, sentAt: head.sentAt })).keep();
    if (heldUndos(steps).length > 0)
      this.#beginTeardown(
        job,
        { ...head, state: "compensating", tentative: { keepMs } },
        { stops, outcome: "tentative" },
      );
    else if (steps.some(isUnsettled)) this.#beginTeardown(job, head, { stops, outcome: "open" });
    else this.#t.put<Head>(headKey(job), head);
  }

  /** For a saga whose job will not run again. `head` has its `keepMs`. */
  async #end(job: JobName, head: Head, steps: readonly StepRow[]): Promise<void> {
    if (head.state === "open")
      return this.#undo(job, { ...head, state: heldUndos(steps).length > 0 ? "compensating" : "ended" }, steps, "all");
    if (steps.some(isUnsettled)) this.#beginTeardown(job, head, { stops: "all", outcome: "undo" });
    else await this.#close(job, head, steps);
  }

  /** `given` has the state that follows `open`. Without `stops`, a teardown has stopped the children already. */
  async #undo(job: JobName, given: Head, steps: readonly StepRow[], stops: Teardown["stops"]): Promise<void> {
    const { run, sentAt, state, keepMs } = given;
    const head: Head = { run, sentAt, state, keepMs };
    deleteInbox(this.#t, { ...job, sentAt });
    await noteInParent(this.#t, job, run, { canRepeat: false, isParked: undefined });
    if (!stops || steps.some(isUnsettled)) return this.#beginTeardown(job, head, { stops, outcome: "undo" });
    await this.#compensate({ ...job, run, sentAt }, steps);
    await this.#close(job, head, steps);
  }

  #beginTeardown({ queue, id }: JobName, head: Head, plan: Pick<Teardown, "stops" | "outcome">): void {
    const { run, sentAt } = head;
    this.#t.put<Head>(headKey({ queue, id }), head);
    this.#t.put<Teardown>(teardownKey(run), { queue, id, run, sentAt, ...plan });
    this.touched.add(run);
  }

  /** Sends the first compensation, and resolves with whether there was one. */
  async #compensate(saga: Saga, steps: readonly StepRow[]): Promise<boolean> {
    const isSent = await this.#sendNext(saga, saga.run, steps.toReversed());
    if (isSent || steps.some(({ undo }) => undo?.isCovered)) await this.#noteUndone(saga, steps);
    return isSent;
  }

  /** The effects up to a pivot stay, so the parent's compensation is still needed for them. */
  async #noteUndone(saga: Saga, steps: readonly StepRow[]): Promise<void> {
    if (!steps.some(({ pivot }) => pivot))
      await noteInParent(this.#t, saga, saga.run, { undoneAt: saga.sentAt, canRepeat: true });
  }

  /** The commit checks the row that shows it, because the scan of the steps may be outdated. */
  async #isUndoing(run: string, steps: readonly StepRow[]): Promise<boolean> {
    const row = steps.find(({ undo }) => undo?.state === "sent") ?? (await nextToUndo(steps.toReversed()));
    const current = row && (await this.#t.get<StepRow>(stepKey({ run, order: row.order }))).value;
    if (current?.undo?.state !== row?.undo?.state) this.#t.abort("a compensation has ended meanwhile");
    return current?.undo?.state === "sent";
  }

  /** Like `#close`, but a teardown that is in progress keeps the keys, and lets them expire when it ends. */
  async #settle(job: JobName, head: Head, known?: readonly StepRow[]): Promise<void> {
    const steps = known ?? (await readSteps(this.#keys, head.run));
    if (steps.some(isUnsettled) && (await this.#hasTeardown(head.run))) this.#t.put<Head>(headKey(job), head);
    else await this.#close(job, head, steps);
  }

  /** Writes the head of a saga that is not open, and lets its keys expire if neither its job nor a compensation needs them. */
  async #close(job: JobName, head: Head, steps: readonly StepRow[]): Promise<void> {
    const { run, keepMs, state } = head;
    if (state === "compensating") return this.#t.put<Head>(headKey(job), head);
    keepFor(this.#t, headKey(job), head, keepMs);
    await this.#expire(job, run, keepMs, steps);
  }

  /** Also sends the compensations of the failed calls that a pivot or the success of the saga has passed over. */
  async #expire(
    { queue, id }: JobName,
    run: string,
    keepMs: number | undefined,
    steps: readonly StepRow[],
  ): Promise<void> {
    const [expiry, owed] = [{ id, run, keepMs }, steps.filter(owesUndo).length];
    if (keepMs === undefined && owed === 0) return;
    if (steps.length <= STEPS_PER_COMMIT && owed <= UNDOS_PER_COMMIT)
      this.changes.push(...(await expireSteps(this.#t, queue, expiry, steps)));
    else this.changes.push({ kind: "send", job: internalJob(queue, internalId("expire", run), encodeValue(expiry)) });
  }

  /** Sends the newest compensation that is held back, and resolves with whether there was one. */
  async #sendNext({ queue, id }: JobName, run: string, steps: NewestFirst): Promise<boolean> {
    const found = await nextToUndo(steps);
    if (!found) return false;
    const name: StepName = { run, order: found.order };
    // A child writes its result without writing the head, so its row needs a check of its own.
    const row = found.child ? (await this.#t.get<StepRow>(stepKey(name))).value : found;
    if (!row?.undo) return false;
    const data = encodeValue((await readPart(this.#t, partKey(name, "undo"), row.undo.data)) ?? null);
    const undo = { ...row.undo, state: "sent", saga: { queue, id, key: row.key } } as const;
    this.#t.put<StepRow>(stepKey(name), { ...row, undo });
    const traceparent = withTransaction(undo.traceparent, row.txn);
    this.changes.push({ kind: "send", job: undoJob(name, { ...undo, traceparent }, data, row.until) });
    return true;
  }
}

/** `awaitsTeardown` says that the attempt has reached no step, because the children that a failure has stopped are still ending. */
export type Suspended = { readonly lingerMs: number; readonly awaitsTeardown: boolean };

/** Whether a compensation is certain to be needed. That of an unfinished child is needed only if the child has started. */
function mustUndo(steps: readonly StepRow[]): boolean {
  return heldUndos(steps).some(
    (row) => !row.child || hasSucceeded(row) || (row.child.end === "failed" && !row.undo?.onlyIfDone),
  );
}

async function nextToUndo(steps: NewestFirst): Promise<StepRow | undefined> {
  for await (const row of steps) {
    if (row.undo?.state === "held") return row;
    if (row.pivot) break;
  }
  return undefined;
}
