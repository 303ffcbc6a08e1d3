/** The sleeps, waits and children that an attempt has reached. One check serves all of them, and they share their commits. */

import { AsyncResource } from "node:async_hooks";
import { setImmediate } from "node:timers/promises";
import type { StoreTransaction } from "../../../../api/store.js";
import { type Backoff, backoffMs } from "../../../../async/backoff.js";
import { type Deferred, deferred } from "../../../../async/deferred.js";
import { handled } from "../../../../async/handled-promises.js";
import { encodeValue } from "../../../../encoding/values.js";
import { draftOf } from "../../job-draft.js";
import { chunksOf, isTooLarge } from "../../key-requests.js";
import { inStepSpan, startSend } from "../../observability/spans.js";
import { errorOfResult, isUnstorable } from "../../outcomes.js";
import { type ChildEnd, endedChildren, withEnd } from "../children.js";
import { undeliveredEvents } from "../events.js";
import { Inbox, type Received, type ReceivedEvents, readEvents } from "../inbox.js";
import { childId, type StepRow, stepKey } from "../layout.js";
import { storedError } from "../stored-errors.js";
import type { Child } from "../validation.js";
import { type Outcome, type Pause, type Reached, type StepHost, timerNow } from "./host.js";
import type { Journal } from "./journal.js";
import { reopenChildren } from "./reopening.js";
import type { Suspension } from "./suspension.js";

/** So many children, with their groups and compensations, fit into a commit of etcd. */
const WAITS_PER_COMMIT = 12;
/** How often events are checked for while the job cannot be suspended, as during a call that races with a wait. */
const POLL_BACKOFF: Backoff = { firstMs: 100, maxMs: 1000 };
const NEVER = Number.POSITIVE_INFINITY;

/** `checked` resolves when the wait is stored. `child` is set if the child has to be sent, or to be reopened. */
type Wait = Reached & { child: Child | undefined; checked: Deferred<void>; outcome: Deferred<Outcome> };
/** What a check has found. `at` is when the wait has ended, or `NEVER`. */
type Finding = { wait: Wait; at: number; event?: Received | undefined; end?: ChildEnd | undefined };

export class Waits {
  readonly #host: StepHost;
  readonly #journal: Journal;
  readonly #suspension: Suspension;
  readonly #open = new Set<Wait>();
  #isChecking = false;
  #needsCheck = false;
  #checks = 0;
  #timer: NodeJS.Timeout | undefined;
  /** A check belongs to the attempt, and not to the span of the wait that has caused it. */
  readonly #requestCheck = AsyncResource.bind((): void => {
    this.#needsCheck = true;
    if (!this.#isChecking) void this.#suspension.hold(this.#checkAll());
  });

  constructor(host: StepHost, journal: Journal, suspension: Suspension) {
    this.#host = host;
    this.#journal = journal;
    this.#suspension = suspension;
  }

  /** Resolves when the wait is stored. If the job is suspended, the outcome never settles, so no `finally` block sees the suspension. */
  async add(reached: Reached, fields: Partial<StepRow>, child?: Child): Promise<{ outcome: Promise<Outcome> }> {
    const row: StepRow = reached.isNew ? { ...reached.row, ...fields, state: "waiting" } : reached.row;
    const wait: Wait = { ...reached, row, child, checked: deferred(), outcome: deferred() };
    const outcome = handled(wait.outcome.promise);
    const store = (): Promise<void> => {
      this.#open.add(wait);
      this.#requestCheck();
      return wait.checked.promise;
    };
    const send = (): Promise<void> => (child && startSend(child.job)?.around(store)) ?? store();
    // Each resumption of a parent reaches all of its open children again, which would flood the trace.
    await (row.child && !child ? store() : inStepSpan(this.#host.job, row, send));
    return { outcome };
  }

  async #checkAll(): Promise<void> {
    this.#isChecking = true;
    clearTimeout(this.#timer);
    try {
      while (this.#needsCheck) {
        // A replay first reaches all waits that were open together, so that the earliest event wins among them.
        do await setImmediate();
        while (this.#journal.order.isMoving);
        this.#needsCheck = false;
        await this.#check([...this.#open]);
      }
      this.#scheduleCheck();
    } catch (error) {
      this.#host.interrupt(error);
      for (const wait of this.#open) this.#close(wait).reject(error);
    }
    this.#isChecking = false;
  }

  #scheduleCheck(): void {
    if (this.#open.size === 0) return;
    const nextMs = Math.min(...[...this.#open].map(({ row }) => row.until ?? NEVER)) - timerNow(this.#host);
    const check = (): void => {
      if (this.#suspension.state === "running" && !this.#host.whyNotRunning()) this.#requestCheck();
    };
    this.#timer = setTimeout(check, Math.max(0, Math.min(nextMs, backoffMs(POLL_BACKOFF, this.#checks)))).unref();
  }

  async #check(waits: readonly Wait[]): Promise<void> {
    await this.#reopen(waits.filter(({ child, isNew }) => child && !isNew));
    const found = await this.#find(waits);
    const ended = found.filter(({ at }) => at !== NEVER).sort((one, other) => one.at - other.at);
    const added = found.filter(({ at, wait }) => at === NEVER && wait.isNew);
    for (const batch of chunksOf([...ended, ...added], WAITS_PER_COMMIT)) await this.#commit(batch);
    for (const { row, checked } of waits.filter((wait) => this.#open.has(wait))) {
      this.#suspension.pause(row.kind as Pause["kind"], row.name, row.until);
      checked.resolve();
    }
  }

  async #reopen(waits: readonly Wait[]): Promise<void> {
    const children = waits.flatMap(({ row, child }) => (child ? { row, job: child.job } : []));
    if (children.length === 0) return;
    const rows = await reopenChildren(this.#host, this.#journal, children);
    for (const wait of waits) Object.assign(wait, { row: rows.get(wait.row.name), child: undefined });
  }

  async #find(waits: readonly Wait[]): Promise<Finding[]> {
    const { job, keys, store } = this.#host;
    const now = timerNow(this.#host);
    const endOf = ({ row: { until = NEVER } }: Wait): number => (until <= now ? until : NEVER);
    const names = waits.flatMap(({ row }) => (row.kind === "wait" ? row.name : []));
    const children = waits.flatMap(({ row, isNew }) => (row.child && !isNew ? row : []));
    // No timeout and no sleep may win against an event that has committed before it.
    const undelivered = await undeliveredEvents(store, job, waits.some((wait) => endOf(wait) !== NEVER) ? names : []);
    const events: ReceivedEvents = names.length + children.length > 0 ? await readEvents(keys, job) : new Map();
    const isUnreported = ++this.#checks === 1 && !children.some(({ child }) => child?.endedAt);
    const ends = await endedChildren(store, this.#journal.run, isUnreported ? children : []);
    return waits.map((wait) => {
      const { kind, name, child } = wait.row;
      if (kind === "sleep" || (child && wait.isNew)) return { wait, at: endOf(wait) };
      const [event, end] = [events.get(name) ?? undelivered.get(name), ends.get(name)];
      const at = child?.endedAt ?? (event || end ? (event?.at ?? 0) : NEVER);
      return { wait, at: Math.min(at, endOf(wait)), event, end };
    });
  }

  async #commit(batch: readonly Finding[]): Promise<void> {
    const journal = this.#journal;
    let rows: StepRow[];
    try {
      rows = await journal.inTurn((t) => this.#writeAll(t, batch));
    } catch (error) {
      if (batch.length === 1 || !isTooLarge(error)) throw error;
      for (const finding of batch) await this.#commit([finding]);
      return;
    }
    await journal.readValues(rows);
    for (const [index, { wait }] of batch.entries()) {
      Object.assign(wait, { row: rows[index], isNew: false, child: undefined });
      if (wait.row.state !== "waiting") this.#close(wait).resolve(journal.outcomeOf(wait.row));
    }
  }

  #close(wait: Wait): Deferred<Outcome> {
    this.#open.delete(wait);
    this.#suspension.resume(wait.row.name);
    wait.checked.resolve();
    return wait.outcome;
  }

  async #writeAll(t: StoreTransaction, batch: readonly Finding[]): Promise<StepRow[]> {
    const { run } = this.#journal;
    const takers = batch.flatMap(({ wait: { row }, at }) => (at !== NEVER && row.kind !== "sleep" ? row : []));
    const [inbox, children] = await Promise.all([
      takers.length > 0 ? Inbox.read(t, this.#host.job) : undefined,
      t.read(takers.flatMap(({ child, order }) => (child ? stepKey({ run, order }) : []))),
    ]);
    const rows = batch.map((finding) => {
      const { wait, at, event } = finding;
      if (at === NEVER) return this.#writeNew(t, wait);
      if (wait.row.child) return this.#writeChild(t, finding, (children.shift()?.value ?? wait.row) as StepRow);
      return this.#writeEnd(t, wait, inbox?.events.get(wait.row.name) ?? event);
    });
    if (takers.filter(({ name }) => inbox?.events.delete(name)).length > 0) inbox?.write();
    return rows;
  }

  #writeNew(t: StoreTransaction, { row, child }: Wait): StepRow {
    if (child) draftOf(t).add({ kind: "send", job: child.job });
    return this.#journal.write(t, row, { undo: child?.undo });
  }

  #writeEnd(t: StoreTransaction, wait: Wait, event: Received | undefined): StepRow {
    const journal = this.#journal;
    if (wait.row.kind === "sleep") return journal.write(t, journal.settled(wait, "done"));
    const row = journal.settled(wait, event ? "done" : "timed-out");
    return journal.write(t, { ...row, txn: event?.txn }, { value: event && encodeValue(event.value) });
  }

  /** An early event of the application can have the name of a child, and does not end it. */
  #writeChild(t: StoreTransaction, { wait, end }: Finding, stored: StepRow): StepRow {
    const journal = this.#journal;
    let row = end && !stored.child?.endedAt ? withEnd(t, journal.run, stored, end) : stored;
    if (!row.child?.endedAt) return row;
    if (!row.thrown && isUnstorable(row.value)) {
      const child = { queue: row.child.queue, id: childId({ run: journal.run, order: row.order }) };
      const thrown = storedError(errorOfResult(child, row.value));
      row = { ...row, thrown, error: thrown.message };
    }
    return journal.write(t, journal.settled({ ...wait, row }, row.thrown ? "failed" : "done"));
  }
}
