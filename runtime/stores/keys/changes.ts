/** Follows the changes of keys in a database, in the order of their numbers and without gaps. */

import { setTimeout as sleep } from "node:timers/promises";
import { isHiddenKey } from "../../../actors/key-order.js";
import { AyesError } from "../../api/errors.js";
import { BEGIN } from "../../api/position.js";
import { shownKey } from "../../api/shown.js";
import { decodeValue } from "../../api/value-text.js";
import type { ChangesPage, WatchEvent } from "../../api/watching-api.js";
import type { CheckedChanges } from "../../api/watching-query.js";
import { News } from "./news.js";
import { type Moment, markOf, momentAfter, momentIn, type Taken, textOf } from "./positions.js";
import type { KeyReader } from "./reading.js";
import { CHANGES_TABLE, type KeyTables } from "./tables.js";

/** How long to wait for a commit under way that has the next number: at first, then longer. */
const GAP_MS = 5;
const LONG_GAP_MS = 200;
/** The pause after a look that has found several commits: under load each look costs the database as much as a commit does. */
const REST_MS = 10;
const SEVERAL = 3;

/** The size of changes that fills a page in any case. */
const PAGE_BYTES = 8 * 1024 * 1024;

type Change = Taken & { changes: string };
type Parts = { tables: KeyTables; reader: KeyReader; scope: string };

export class KeyChanges {
  readonly #parts: Parts;
  /** Tells watches when to look. */
  readonly news: News;
  #restsUntil = 0;
  #isClosed = false;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.news = new News(parts.tables);
  }

  close(): void {
    this.#isClosed = true;
    this.news.close();
  }

  async next({ since, prefix = "", limit, deadlineMs }: CheckedChanges): Promise<ChangesPage> {
    const { reader, scope } = this.#parts;
    if (since === undefined) return { events: [], position: textOf(scope, await reader.latest()) };
    const until = performance.now() + deadlineMs;
    let moment = since === BEGIN ? await this.#begin() : momentIn(scope, since);
    for (let gapMs = GAP_MS; ; gapMs = Math.min(2 * gapMs, LONG_GAP_MS)) {
      await this.#rest();
      const { count } = this.news;
      const found = await this.#after(moment, limit);
      const next = momentAfter(moment, found);
      const passed = found.filter(({ number }) => number <= next.number && !moment.beyond.includes(number));
      reader.gaps.note(next);
      // What was seen beyond a gap is still not to be told again.
      const beyond = moment.beyond.filter((number) => number > next.number);
      const events = passed.flatMap((change) => {
        const changes = changesIn(change, prefix);
        const { number, txn } = change;
        const here = { number, mark: markOf(txn), beyond: moment.beyond.filter((each) => each > number) };
        return changes.length === 0 ? [] : [Object.freeze({ position: textOf(scope, here), txn, changes })];
      });
      const isFurther = next.number > moment.number;
      if (isFurther) gapMs = GAP_MS;
      moment = { ...next, beyond };
      if (events.length > 0 || performance.now() >= until) return { events, position: textOf(scope, moment) };
      if (isFurther && isPage(found, limit)) continue;
      await (next.beyond.length > 0 ? sleep(gapMs) : this.news.wait(count, until - performance.now()));
    }
  }

  /** Throws `closed` when that has happened meanwhile. */
  async #rest(): Promise<void> {
    const restMs = this.#restsUntil - performance.now();
    if (restMs > 0) await sleep(restMs);
    if (this.#isClosed) throw new AyesError("closed");
  }

  /** The position before the oldest change that is kept. */
  async #begin(): Promise<Moment> {
    const { tables } = this.#parts;
    const [row] = await tables.ask([`select min(number) as number from ${(await tables.make()) + CHANGES_TABLE}`]);
    return { number: Number(row?.[0] ?? 0), beyond: [] };
  }

  /** Changes after a number, whose own must still be there: else some between them may be gone. */
  async #after({ number, mark }: Moment, limit: number): Promise<Change[]> {
    const { tables } = this.#parts;
    const table = (await tables.make()) + CHANGES_TABLE;
    const { asText, size } = tables.dialect;
    const before = "over (order by number rows between unbounded preceding and 1 preceding)";
    const rows = await tables.ask([
      `select ${asText("number")} as place, txn, changes from
        (select number, txn, changes, sum(case when number > ${number} then ${size("changes")} else 0 end) ${before} as above from
          (select * from ${table} where number >= ${number} order by number limit ${limit + 1}) r) s
        where coalesce(above, 0) <= ${PAGE_BYTES} order by number`,
    ]);
    const [first, ...rest] = rows.map(([number, txn, changes]) => {
      return { number: Number(number), txn: String(txn), changes: String(changes) };
    });
    if (first?.number !== number || (mark !== undefined && mark !== markOf(first.txn)))
      throw new AyesError("watch-too-old");
    if (rest.length >= SEVERAL && !isPage(rest, limit)) this.#restsUntil = performance.now() + REST_MS;
    return rest;
  }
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
  return Object.freeze(
    asked.map(([key, value, isBytes]) => {
      const stored = value === undefined || !isBytes ? value : new Uint8Array(Buffer.from(value, "base64"));
      return Object.freeze({ key: shownKey(key), value: stored === undefined ? undefined : decodeValue(stored) });
    }),
  );
}
