/** Follows the changes of keys in a database, in the order of their numbers. A gap is passed once it is certain to stay one. */

import { setTimeout as sleep } from "node:timers/promises";
import { isHiddenKey } from "../../../actors/data/key-order.js";
import { AyesError } from "../../api/errors.js";
import type { ChangesPage, WatchEvent } from "../../api/watches.js";
import { type Backoff, backoffMs } from "../../async/backoff.js";
import { SharedRuns } from "../../async/shared-runs.js";
import { BEGIN, markOf } from "../../encoding/positions.js";
import { shownKey } from "../../encoding/user-keys.js";
import { decodeValue } from "../../encoding/values.js";
import { Bounded } from "../../support/bounded-map.js";
import type { CheckedChanges } from "../../validation/watches.js";
import type { KeyTables } from "../databases/adapter.js";
import { CHANGES_TABLE } from "../databases/key-tables.js";
import type { CommitOrder } from "./commit-order.js";
import { News } from "./notifications.js";
import { includes, isExact, type Moment, momentIn, movedTo, textOf } from "./positions.js";
import type { KeyReader } from "./reads.js";

/** The first and the longest wait for a commit in flight that has the next number. */
const AT_GAP: Backoff = { firstMs: 5, maxMs: 200 };
/** The pause after a look that has found several commits: under load each look costs the database as much as a commit does. */
const REST_MS = 10;
const SEVERAL = 3;
const SHARED_QUERIES = 100;

/** The size of changes that fills a page in any case. */
const PAGE_BYTES = 8 * 1024 * 1024;

const IN_DOUBT = "the database has an in-doubt transaction that writes keys, so the current position is not known";

type Change = { number: number; txn: string; changes: string };
type Parts = {
  tables: KeyTables;
  reader: KeyReader;
  order: CommitOrder;
  scope(): string;
  report(error: unknown): void;
};

export class KeyChanges {
  readonly #parts: Parts;
  /** Tells watches when to look. */
  readonly news: News;
  /** Watches that are up to date have the same position, so they share their queries. */
  readonly #queries = new Bounded<SharedRuns<Change[]>>(SHARED_QUERIES);
  #restsUntil = 0;
  #isClosed = false;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.news = new News(parts.tables, parts.report);
  }

  close(): void {
    this.#isClosed = true;
    this.news.close();
  }

  async next(query: CheckedChanges): Promise<ChangesPage> {
    const { since } = query;
    const scope = this.#parts.scope();
    if (since === undefined) return { events: [], position: textOf(scope, await this.#now()) };
    return this.#poll(since === BEGIN ? await this.#begin() : momentIn(scope, since), query, scope);
  }

  async #poll(from: Moment, { prefix = "", limit, deadlineMs }: CheckedChanges, scope: string): Promise<ChangesPage> {
    const until = performance.now() + deadlineMs;
    let moment = from;
    let settled = 0;
    // Counts the waits at the same gap.
    for (let stalls = 0; ;) {
      await this.#rest();
      const { count } = this.news;
      const found = await this.#sharedAfter(moment, limit);
      const { events, passed, next } = eventsAfter(moment, found, { settled, scope, prefix });
      const isAtGap = passed < found.length;
      if (passed > 0) stalls = 0;
      moment = next;
      // Even the shortest deadline includes one attempt to pass a gap. Otherwise such calls would never get past it.
      const isLate = performance.now() >= until && (!isAtGap || settled > 0 || stalls > 1);
      if (events.length > 0 || isLate) return { events, position: textOf(scope, moment) };
      if (isAtGap) settled = (await this.#waitAtGap(stalls++)) ?? settled;
      else if (!isPage(found, limit)) await this.news.wait(count, until - performance.now());
    }
  }

  /** Most gaps are commits in flight, which a short wait resolves at no cost to the database. */
  async #waitAtGap(stalls: number): Promise<number | undefined> {
    const settled = stalls > 0 ? await this.#parts.order.settle() : undefined;
    if (settled === undefined) await sleep(backoffMs(AT_GAP, stalls + 1));
    return settled;
  }

  async #now(): Promise<Moment> {
    const { reader, order } = this.#parts;
    let moment = await reader.latest();
    if (!isExact(moment) && (await order.settle()) !== undefined) moment = await reader.latest();
    if (isExact(moment)) return moment;
    throw new AyesError("store-away", IN_DOUBT, {
      next: "the watch can start once that transaction is resolved (see `ayes doubt`)",
    });
  }

  /** Throws `closed` when that has happened meanwhile. */
  async #rest(): Promise<void> {
    const restMs = this.#restsUntil - performance.now();
    if (restMs > 0) await sleep(restMs);
    if (this.#isClosed) throw new AyesError("closed");
  }

  /** The position before the oldest change that is kept. */
  async #begin(): Promise<Moment> {
    const oldest = await this.#parts.order.oldest();
    return { number: oldest && !oldest.isFirst ? oldest.number : 0, beyond: [] };
  }

  #sharedAfter(moment: Moment, limit: number): Promise<Change[]> {
    const name = `${moment.number} ${moment.mark} ${limit}`;
    const query = this.#queries.get(name) ?? new SharedRuns(() => this.#after(moment, limit));
    this.#queries.set(name, query);
    return query.run();
  }

  /** Reads the changes after a moment. The change of the moment itself must still exist, or later ones may be deleted as well. */
  async #after({ number, mark }: Moment, limit: number): Promise<Change[]> {
    const { tables } = this.#parts;
    const table = (await tables.make()) + CHANGES_TABLE;
    const { asText, storedText, idIn, size, onPrimary } = tables.dialect;
    const before = "over (order by number rows between unbounded preceding and 1 preceding)";
    const rows = await tables.ask(
      onPrimary(`select ${asText("number")} as place, ${storedText("txn")} as txn, ${storedText("changes")} as changes from
        (select number, txn, changes, sum(case when number > ${number} then ${size("changes")} else 0 end) ${before} as above from
          (select * from ${table} where number >= ${number} order by number limit ${limit + 1}) r) s
        where coalesce(above, 0) <= ${PAGE_BYTES} order by number`),
    );
    const all = rows.map(([place, txn, changes]) => ({
      number: Number(place),
      txn: idIn(txn),
      changes: String(changes),
    }));
    const [first] = all;
    const isKept =
      number === 0
        ? first === undefined || (await this.#parts.order.oldest())?.isFirst
        : first?.number === number && (mark === undefined || mark === markOf(first.txn));
    if (!isKept) throw new AyesError("watch-too-old");
    const rest = all.filter((change) => change.number > number).slice(0, limit);
    if (rest.length >= SEVERAL && !isPage(rest, limit)) this.#restsUntil = performance.now() + REST_MS;
    return rest;
  }
}

/** Passes changes up to the first gap that can still be filled. All numbers up to `settled` are final. */
function eventsAfter(
  moment: Moment,
  found: readonly Change[],
  { settled, scope, prefix }: { settled: number; scope: string; prefix: string },
): { events: WatchEvent[]; passed: number; next: Moment } {
  const events: WatchEvent[] = [];
  let [next, passed] = [moment, 0];
  for (const change of found) {
    const { number, txn } = change;
    if (number - 1 > Math.max(next.number, settled)) break;
    const changes = includes(next, number) ? [] : changesIn(change, prefix);
    next = movedTo(next, number, txn);
    passed += 1;
    if (changes.length > 0) events.push({ position: textOf(scope, next), txn, changes });
  }
  return { events, passed, next };
}

/** Whether these changes fill a page, so that there may be more. */
function isPage(found: readonly Change[], limit: number): boolean {
  return found.length >= limit || found.reduce((sum, { changes }) => sum + Buffer.byteLength(changes), 0) > PAGE_BYTES;
}

/** The changes that are asked for. Jobs and answers are told to those alone who ask for them. */
function changesIn({ changes }: Change, prefix: string): WatchEvent["changes"] {
  if (changes === "") return [];
  const all = JSON.parse(changes) as [key: string, value?: string, isBytes?: 1][];
  const asked = all.filter(([key]) => key.startsWith(prefix) && (isHiddenKey(prefix) || !isHiddenKey(key)));
  return asked.map(([key, value, isBytes]) => {
    const stored = value === undefined || !isBytes ? value : Buffer.from(value, "base64");
    return { key: shownKey(key), value: stored === undefined ? undefined : decodeValue(stored) };
  });
}
