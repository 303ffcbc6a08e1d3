/**
 * Tracks which numbers of the change feed are visible, and finds out which gaps will never be filled.
 *
 * A commit takes its number while it holds the locks of its keys, and that number is higher than every visible one. So once all
 * transactions have ended that held such locks when a number was visible, no lower number can still appear. That holds for a gap of
 * any length and any cause, and finding it out writes nothing.
 */

import { SingleFlight } from "../../async/single-flight.js";
import { markOf } from "../../encoding/positions.js";
import type { Ask, Row } from "../../participants/sql-branch/key-branch.js";
import type { KeyTables, Run } from "../databases/adapter.js";
import { CHANGES_TABLE, KEPT_MS } from "../databases/key-tables.js";
import type { Moment } from "./positions.js";

/** The most rows of the change feed that a read fetches to find its position. */
const TAIL = 1000;
/** After a read within a transaction has fetched this many, the known position is moved forward in the background. */
const STALE_TAIL = 64;
/** The most runs that are tracked. Only aborts behind an in-doubt transaction cause more. */
const RUNS_MOST = 100;
/** How long a gap may be a commit in flight before reads start to settle it. */
const IN_FLIGHT_MS = 50;
/** The backoff after a writer has not ended in time. Waiting for a writer occupies a connection. */
const BACKOFF_MS = 1000;

/** `mark` is that of the last number. */
type Marked = Run & { mark?: string | undefined };
/** Visible numbers in ascending order. The first run includes all gaps before its end. */
type Visible = readonly [Marked, ...Marked[]];

/** Runs the caller's statement together with these queries of `number` and `txn`, so that all see one snapshot. */
export type Locating<Answer> = (queries: readonly string[]) => Promise<{ answer: Answer; changes: readonly Row[] }>;

export class CommitOrder {
  readonly #tables: KeyTables;
  readonly #table: string;
  readonly #report: (error: unknown) => void;
  #visible: Visible | undefined;
  /** The start of the first gap, and when it was first seen. */
  #gap = { number: 0, since: 0 };
  readonly #settling = new SingleFlight<number | undefined>();
  #notBefore = 0;

  /** `place` stands before the names of the tables. `report` receives the failure of background work, or undefined after a success. */
  constructor(tables: KeyTables, place: string, report: (error: unknown) => void) {
    this.#tables = tables;
    this.#table = place + CHANGES_TABLE;
    this.#report = report;
  }

  /** Runs a read and finds its position. `branch` is the open transaction that it runs in: the pool may have no other connection. */
  async locate<Answer>(read: Locating<Answer>, branch?: Ask): Promise<{ answer: Answer; moment: Moment }> {
    let known = this.#visible ?? (await this.#catchUp(undefined, branch));
    for (let isRepeated = false; ; isRepeated = true) {
      const { answer, changes } = await read(this.#queriesAfter(known));
      const found = changes.map(([number, txn]) => this.#runOf(number, number, txn)).sort(byFirst);
      const { last, mark } = known.at(-1) as Marked;
      const tail = found.filter(({ first }) => first >= last);
      // The snapshot of a transaction can be older than what this process has seen. Its commit checks the reads again.
      if (branch && tail.length === 0) return { answer, moment: momentOf(known) };
      // The known change is missing after a restore from a backup, or when it was deleted for its age.
      const isSameFeed = last === 0 || (tail[0]?.last === last && tail[0].mark === mark);
      if (isSameFeed && (tail.length < TAIL || isRepeated)) {
        const visible = merged(known, found);
        this.#note(known, visible, branch !== undefined, tail.length);
        return { answer, moment: momentOf(visible) };
      }
      if (!isSameFeed) this.#visible = undefined;
      known = await this.#catchUp(isSameFeed ? known : undefined, branch);
    }
  }

  /**
   * Resolves with a number up to which the feed is final: a statement that starts afterwards sees all of these changes that will ever
   * exist. Resolves with undefined while a writer does not end, which usually means that it is in doubt.
   */
  async settle(): Promise<number | undefined> {
    if (performance.now() < this.#notBefore) return undefined;
    return this.#settling.run(() => this.#settle());
  }

  async #settle(): Promise<number | undefined> {
    const tables = this.#tables;
    const { asText, storedText, onPrimary } = tables.dialect;
    const columns = `${asText("number")} as place, ${storedText("txn")} as txn`;
    const [row] = await tables.ask(onPrimary(`select ${columns} from ${this.#table} order by number desc limit 1`));
    const newest = row ? this.#runOf(0, row[0], row[1]) : NOTHING;
    const final = this.#visible?.[0].last ?? 0;
    if (!(await tables.waitForWriters({ first: final <= newest.last ? final : 0, last: newest.last }))) {
      this.#notBefore = performance.now() + BACKOFF_MS;
      return undefined;
    }
    this.#visible = [newest];
    return newest.last;
  }

  /** Finds the end of the feed ahead of the first read. A read within a transaction could do that only by scanning the feed. */
  async start(): Promise<void> {
    const visible = await this.#catchUp(undefined, undefined);
    this.#visible ??= visible;
  }

  /** Finds the end of the feed when too many changes lie between it and what is known. */
  async #catchUp(known: Visible | undefined, branch: Ask | undefined): Promise<Visible> {
    if (!branch && (await this.settle()) !== undefined && this.#visible) return this.#visible;
    const ask: Ask = branch ?? ((texts) => this.#tables.ask(texts));
    const runs = await this.#runsFrom(known?.at(-1)?.last ?? 0, ask);
    if (known || !runs[0]) return merged(known ?? [NOTHING], runs);
    // Before the oldest change lie either deleted changes, or numbers that commits in flight may hold.
    return merged([(await this.oldest(ask))?.isFirst ? NOTHING : { ...runs[0], first: 0 }], runs);
  }

  /** `isFirst` says that no change was deleted before this one: deleting always leaves an expired change in front. */
  async oldest(
    ask: Ask = (texts) => this.#tables.ask(texts),
  ): Promise<{ number: number; ageMs: number; isFirst: boolean } | undefined> {
    const { asText, now, onPrimary } = this.#tables.dialect;
    const columns = `${asText("number")} as place, ${asText(`(${now} - made)`)} as age`;
    const [row] = await ask(onPrimary(`select ${columns} from ${this.#table} order by number limit 1`));
    return row && { number: Number(row[0]), ageMs: Number(row[1]), isFirst: Number(row[1]) < KEPT_MS };
  }

  /** Has the database find the runs, since it may have millions of changes. */
  async #runsFrom(from: number, ask: Ask): Promise<Marked[]> {
    const { asText, storedText, onPrimary } = this.#tables.dialect;
    const numbered = `select number, number - row_number() over (order by number) as run from ${this.#table} where number >= ${from}`;
    const ends = `select min(number) as low, max(number) as high from (${numbered}) n group by run`;
    const columns = `${asText("low")} as low, ${asText("high")} as high, ${storedText("txn")} as txn`;
    const rows = await ask(onPrimary(`select ${columns} from (${ends}) e join ${this.#table} on number = high`));
    return rows.map(([first, last, txn]) => this.#runOf(first, last, txn)).sort(byFirst);
  }

  #queriesAfter(known: Visible): string[] {
    const gaps = known.slice(1).map(({ first }, index) => {
      return `number between ${(known[index] as Marked).last + 1} and ${first - 1}`;
    });
    const conditions = [`number >= ${known.at(-1)?.last}`, ...(gaps.length > 0 ? [gaps.join(" or ")] : [])];
    return conditions.map(
      (where) => `select number, txn from ${this.#table} where ${where} order by number limit ${TAIL}`,
    );
  }

  /** Remembers what a read has seen, and settles the feed in the background when the next reads would fetch too much. */
  #note(known: Visible, visible: Visible, isInBranch: boolean, fetched: number): void {
    const isCommitted = !(isInBranch && this.#tables.dialect.canReadUncommitted);
    if (isCommitted && (this.#visible ?? known) === known) this.#visible = visible;
    const [{ last }, beyond] = visible;
    if (!beyond || last !== this.#gap.number) this.#gap = { number: last, since: performance.now() };
    const isStale = !isCommitted && (fetched > STALE_TAIL || !this.#visible);
    if (isStale || performance.now() - this.#gap.since >= IN_FLIGHT_MS) {
      this.settle().then(() => this.#report(undefined), this.#report);
    }
  }

  #runOf(first: unknown, last: unknown, txn: unknown): Marked {
    return { first: Number(first), last: Number(last), mark: markOf(this.#tables.dialect.idIn(txn)) };
  }
}

/** The feed before its first change. */
const NOTHING: Marked = { first: 0, last: 0 };

function byFirst(one: Run, other: Run): number {
  return one.first - other.first;
}

/** Leaving out a run is safe: its numbers count as a gap, and are fetched again. */
function merged([start, ...known]: Visible, found: readonly Marked[]): Visible {
  const runs: [Marked, ...Marked[]] = [start];
  for (const run of [...known, ...found].sort(byFirst)) {
    const before = runs.at(-1) as Marked;
    if (run.first > before.last + 1) runs.push(run);
    else if (run.last > before.last) runs[runs.length - 1] = { ...run, first: before.first };
  }
  runs.splice(RUNS_MOST - 1, Math.max(0, runs.length - RUNS_MOST));
  return runs;
}

function momentOf([{ last, mark }, ...beyond]: Visible): Moment {
  return { number: last, mark, beyond };
}
