/** READ4. Counts that are larger than a page. Each goes on over many turns, and gives the number of keys at its first turn. */

import { countIn, isWithin, type RangeQuery } from "../data/key-order.js";
import { type Data, LiveData } from "../data/live-data.js";
import type { Page, Read, Values } from "../message.js";
import type { Env, Outgoing } from "../protocol.js";
import type { Address, Key, KeyRange, Millis, Stored } from "../transaction.js";

/** One range of a count. `rest` is the part that has not been read yet. */
type Tally = { query: RangeQuery; keys: number; rest: KeyRange | undefined };

/** `first` is the answer with the first pages. A key that has expired at `date` is absent. The next heartbeat is due at `beatAt`. */
export type Count = { client: Address; first: Values; tallies: Tally[]; date: Millis; until: Millis; beatAt: Millis };

/** A client asks another replica after 200 ms without a message, and that replica would repeat the whole count. */
const HEARTBEAT_MS = 50;

export class Counts {
  #running: Count[] = [];

  /** Passes the answer to a read on, unless the read is a count that has to go on. */
  answerOrStart(client: Address, read: Read, first: Values, until: Millis, env: Env): Outgoing[] {
    const { ranges = [] } = read;
    const { pages } = first;
    if (!pages?.some(({ more }) => more) || !ranges.every(({ counted, whole }) => counted && whole))
      return answer(client, first);
    const date = env.expiries.dateOfRead(read.date ?? 0);
    // EXP4. No later transaction may extend a key that a later page leaves out.
    env.expiries.foundAll(date, env);
    const tallies = ranges.map((query, index) => tallyAfter(query, 0, pages[index] as Page));
    this.#running.push({ client, first, tallies, date, until, beatAt: env.now + HEARTBEAT_MS });
    return [];
  }

  /** Cancels the effect that a write will have on later pages. `data` must not contain the write yet. */
  beforeWrite(key: Key, after: Stored | undefined, data: Data): void {
    for (const { tallies, date } of this.#running)
      for (const tally of tallies)
        if (tally.rest && isWithin(key, tally.rest)) tally.keys += liveAt(date, data.read(key)) - liveAt(date, after);
  }

  /** Reads one page of the count that has waited longest. A count is dropped at its deadline, when its client times out. */
  advance(env: Env): Outgoing[] {
    const count = this.#running.shift();
    if (!count || env.now >= count.until) return [];
    const { client, first, tallies, date } = count;
    const index = tallies.findIndex(({ rest }) => rest);
    const { query, keys, rest } = tallies[index] as Tally;
    tallies[index] = tallyAfter(query, keys, new LiveData(env, date).page({ ...query, range: rest as KeyRange }));
    if (tallies.every((tally) => !tally.rest)) return answer(client, { ...first, pages: tallies.map(wholePage) });
    this.#running.push(count);
    if (env.now < count.beatAt) return [];
    count.beatAt = env.now + HEARTBEAT_MS;
    // No request has the number 0, so the client notes only that this replica responds.
    return answer(client, { kind: "values", request: 0, waited: false, position: first.position });
  }

  get size(): number {
    return this.#running.length;
  }

  snapshot(): Count[] {
    return this.#running.map(copyOf);
  }

  restore(counts: readonly Count[]): void {
    this.#running = counts.map(copyOf);
  }
}

function answer(target: Address, body: Values): Outgoing[] {
  return [{ target, body, shows: true }];
}

function tallyAfter(query: RangeQuery, keys: number, { version, more, covered }: Page): Tally {
  const rest = more ? { ...query.range, start: covered.end as Key } : undefined;
  return { query, keys: keys + countIn(version), rest };
}

function wholePage({ query, keys }: Tally): Page {
  return { entries: [], covered: query.range, version: `${keys}.0`, more: false };
}

function liveAt(date: Millis, stored: Stored | undefined): number {
  return stored && (stored.expiresAt === undefined || stored.expiresAt > date) ? 1 : 0;
}

function copyOf(count: Count): Count {
  return { ...count, tallies: count.tallies.map((tally) => ({ ...tally })) };
}
