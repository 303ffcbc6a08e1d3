/** Calls the stored functions for the hot paths: sending in the application's transaction, completing and claiming. */

import type { Dialect, Row } from "../../database/adapter.js";
import type { Backend } from "../../database/connections.js";
import type { Completions, Insertion, JobShortcuts, Taken, TakenJob, Wanted } from "../../database/jobs/job-tables.js";
import type { Script } from "../../database/jobs/script.js";
import { stateOf } from "../errors.js";
import { FIELD, RECORD } from "./claim-function.js";
import { PreparedInsert } from "./prepared-insert.js";
import { type Position, ScanCursor } from "./scan-cursor.js";

/** A lock timeout, a deadlock and a serialization failure. */
const CONFLICTS: readonly unknown[] = ["55P03", "40P01", "40001"];
const NO_FUNCTION = "42883";
const MAX_CURSORS = 1000;

/** `claim` and `insert` are the names of the functions. `run` commits a query in read committed. */
type Parts = {
  dialect: Dialect;
  place: string;
  claim: string;
  insert: string | undefined;
  run(query: string): Promise<readonly Row[]>;
  onMissing(): void;
};
type Exchanged = Taken & { completed: ReadonlySet<number> };
type Call = { query: string; read(rows: readonly Row[]): Exchanged };

export class PostgresShortcuts implements JobShortcuts {
  readonly #parts: Parts;
  readonly #prepared: PreparedInsert;
  readonly #cursors = new Map<string, ScanCursor>();
  /** Where the last insert has found our scope. */
  #server = "";

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#prepared = new PreparedInsert(parts.place, parts.dialect);
  }

  async exchange(done: Completions | undefined, wanted: Wanted | undefined): Promise<Exchanged | undefined> {
    const { query, read } = this.#call(done, wanted);
    try {
      return read(await this.#parts.run(query));
    } catch (error) {
      if (stateOf(error) === NO_FUNCTION) this.#parts.onMissing();
      else if (!CONFLICTS.includes(stateOf(error))) throw error;
      return undefined;
    }
  }

  *take(wanted: Wanted, now: number, hasPromoted: boolean): Script<Taken> {
    const { query, read } = this.#call(undefined, wanted, now, hasPromoted);
    return read(yield [query]);
  }

  get canInsert(): boolean {
    return this.#parts.insert !== undefined;
  }

  insertDirectly(job: Insertion, transaction: unknown): Promise<void> | undefined {
    return this.#prepared.insertDirectly(job, transaction);
  }

  *insert(job: Insertion, scope: string, backend: Backend | undefined): Script<boolean> {
    if (backend && (yield* this.#prepared.insert(job, backend))) return true;
    const { insert, dialect } = this.#parts;
    const [[server] = []] = yield [
      `call ${insert}(${dialect.text(this.#server)}, ${dialect.text(scope)}, ${insertionValues(dialect, job)})`,
    ];
    if (server === null) return false;
    this.#server = String(server);
    if (backend) yield* this.#prepared.noteCall(job, backend);
    return true;
  }

  #call(done: Completions | undefined, wanted: Wanted | undefined, settledAt?: number, isFromFront = false): Call {
    const { claim, dialect } = this.#parts;
    const cursor = wanted && this.#cursorOf(wanted.queue);
    const starts = isFromFront ? undefined : cursor?.starts;
    const values = [done ? completionValues(done, dialect) : "null, null, null, null"];
    if (wanted) {
      const { queue, limit, bytes, lease, leaseMs, allowsSuspects, worker } = wanted;
      const cursors = starts ? `'{${starts.map(({ rank, dueAt, number }) => `${rank},${dueAt},${number}`)}}'` : null;
      const expectsOne = !done && settledAt === undefined && cursor?.takeUntimed() === true;
      values.push(
        `'${queue}', ${limit}, ${bytes}, ${lease}, ${leaseMs}, ${allowsSuspects}, ${cursors}, ${settledAt ?? null}, ${dialect.text(worker)}, ${expectsOne}`,
      );
    }
    const read = (rows: readonly Row[]): Exchanged => {
      const [head = "", ...records] = String(rows[0]?.[0]).split(RECORD);
      const [completed, now, pendingAt, isLeft, tookUs] = head.split(FIELD);
      const jobs = records.map((record) => jobIn(record, Number(now), dialect)).sort(inIndexOrder);
      const isShort = wanted !== undefined && jobs.length < wanted.limit;
      // The duration is missing if the function has not scanned, or has not timed its scan.
      if (cursor && tookUs) {
        if (!starts) cursor.noteFrontScan(Number(tookUs) / 1000, jobs.length);
        const bytes = jobs.reduce((sum, { data }) => sum + data.length, 0);
        // A character has up to three bytes.
        cursor.advance(jobs.map(positionOf), isShort && bytes * 3 < wanted.bytes, Number(now));
      }
      return {
        completed: new Set(completed ? completed.split(",").map(Number) : []),
        jobs,
        pendingMs: pendingAt ? Number(pendingAt) - Number(now) : undefined,
        isLeft: isShort && (Boolean(isLeft) || starts !== undefined),
      };
    };
    return { query: `select ${claim}(${values.join(", ")}) as answer`, read };
  }

  #cursorOf(queue: string): ScanCursor {
    const known = this.#cursors.get(queue);
    if (known) return known;
    if (this.#cursors.size >= MAX_CURSORS) this.#cursors.clear();
    const cursor = new ScanCursor();
    this.#cursors.set(queue, cursor);
    return cursor;
  }
}

function completionValues({ jobs, keepMs }: Completions, { text }: Dialect): string {
  const hasResults = jobs.some(({ result }) => result !== undefined);
  const results = hasResults
    ? `array[${jobs.map(({ result }) => (result === undefined ? "null" : text(result)))}]`
    : "null";
  return `'{${jobs.map(({ number }) => number)}}', '{${jobs.map(({ lease }) => lease)}}', ${results}, ${keepMs}`;
}

function jobIn(record: string, startedAt: number, { idIn }: Dialect): TakenJob & Position {
  const [number, id, attempt, crashes, suspect, turn, priority, dueAt, delayMs, known, traceparent, text, hex = ""] =
    record.split(FIELD);
  return {
    number: Number(number),
    id: idIn(id),
    attempt: Number(attempt),
    crashes: Number(crashes),
    isSuspect: suspect !== "",
    hasGroup: turn !== "",
    hasHistory: known !== "",
    sentAt: Number(dueAt) - Number(delayMs),
    startedAt,
    traceparent: traceparent || undefined,
    data: text || new Uint8Array(Buffer.from(hex, "hex")),
    rank: -Number(priority) || 0,
    dueAt: Number(dueAt),
  };
}

/** Leaves the data out, so that the cursor does not keep them in memory. */
function positionOf({ rank, dueAt, number }: Position): Position {
  return { rank, dueAt, number };
}

function inIndexOrder(one: Position, other: Position): number {
  return one.rank - other.rank || one.dueAt - other.dueAt || one.number - other.number;
}

function insertionValues({ text, bytes }: Dialect, job: Insertion): string {
  const { queue, id, data, priority, group, delayMs = null, at = null, heldKeys, traceparent } = job;
  const held = heldKeys ? `array[${heldKeys.map((key) => bytes(Buffer.from(key)))}]::bytea[]` : null;
  return `'${queue}', ${text(id)}, ${text(data)}, ${priority}, ${group === undefined ? null : text(group)}, ${delayMs}, ${at}, ${held}, ${traceparent === undefined ? null : text(traceparent)}`;
}
