/** Deletes expired keys, in a transaction that watches see, and changes that are too old for watches. */

import type { Key } from "../../../actors/transaction.js";
import { Rounds } from "../../async/background-loop.js";
import type { KeyTables } from "../databases/adapter.js";
import { CHANGES_TABLE, KEPT_MS, KEYS_TABLE, keyIn } from "../databases/key-tables.js";

/** The most keys, and the most changes, that one statement deletes. */
const KEYS_MOST = 100;
const CHANGES_MOST = 5000;
/** Less than a full batch stays this long, so that watches and lookups of outcomes usually survive a long outage. */
const LAST_BATCH_MS = 24 * 60 * 60 * 1000;
/** The longest time between two rounds. */
const ROUND_MS = 5000;

type Parts = {
  tables: KeyTables;
  /** Deletes those of the keys that have expired. */
  expire(keys: readonly Key[]): Promise<unknown>;
  /** Updates what this process has cached about the database. */
  refresh(): Promise<unknown>;
  /** Resolves with a number up to which no change can still appear, or with undefined while a writer is in doubt. */
  settle(): Promise<number | undefined>;
  /** Receives the failure of a round, or undefined when the round has succeeded. */
  report(error: unknown): void;
};

/** What a round has to do. `state` changes with each commit, and with everything that `refresh` checks. */
type Probe = { state: string | undefined; nextExpiryMs: number; hasOldChanges: boolean };

/** After a probe has failed, each task finds out by itself. */
const UNKNOWN: Probe = { state: undefined, nextExpiryMs: 0, hasOldChanges: true };

export class KeyMaintenance {
  readonly #parts: Parts;
  readonly #rounds = new Rounds(() => this.#round());
  #refreshedAt = performance.now();
  /** The state before the last refresh, if that has succeeded. */
  #refreshedState: string | undefined;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Starts a round after this time at the latest, because a key may expire then. */
  wake(afterMs: number): void {
    this.#rounds.wake(afterMs);
  }

  close(): Promise<void> {
    return this.#rounds.close();
  }

  /** Resolves with the time until the next round. A task that fails does not keep the others from running. */
  async #round(): Promise<number> {
    let [nextMs, failure]: [number, unknown] = [ROUND_MS, undefined];
    const { state, nextExpiryMs, hasOldChanges } = await this.#probe().catch(() => UNKNOWN);
    const tasks = [
      () => (state !== undefined && state === this.#refreshedState ? ROUND_MS : this.#refresh(state)),
      () => (nextExpiryMs > 0 ? nextExpiryMs : this.#expire()),
      () => (hasOldChanges ? this.#trim() : ROUND_MS),
    ];
    for (const task of tasks) {
      try {
        nextMs = Math.min(nextMs, await task());
      } catch (error) {
        failure ??= error;
      }
    }
    this.#parts.report(failure);
    return nextMs;
  }

  /** The only statement of a round in which nothing has happened. */
  async #probe(): Promise<Probe> {
    const { tables } = this.#parts;
    const { now, asText, onPrimary } = tables.dialect;
    const place = await tables.make();
    const columns = [
      `${asText(`((select min(expires) from ${place}${KEYS_TABLE} where expires is not null) - ${now})`)} as rest`,
      `(${this.#oldChange(place + CHANGES_TABLE)}) as old`,
      `${asText(`(select max(number) from ${place}${CHANGES_TABLE})`)} as newest`,
      `${tables.refreshState?.(place) ?? "''"} as state`,
    ];
    const [[leftMs, old, newest, state] = []] = await tables.ask(onPrimary(`select ${columns.join(", ")}`));
    const isComplete = tables.refreshState !== undefined || tables.refresh === undefined;
    return {
      state: isComplete ? `${newest} ${state}` : undefined,
      nextExpiryMs: Number(leftMs ?? ROUND_MS),
      hasOldChanges: old !== null,
    };
  }

  /** Selects the number below which changes can be deleted, or null. That change is old too, and stays for the watches that have reached it. */
  #oldChange(table: string): string {
    const { now, asText } = this.#parts.tables.dialect;
    const newest = (rows: string, ageMs: number): string =>
      `(select max(number) from (select number, made from ${table} order by number ${rows}) c where made < ${now} - ${ageMs})`;
    const afterFullBatch = newest(`limit 1 offset ${CHANGES_MOST}`, KEPT_MS);
    const inLastBatch = newest(`limit ${CHANGES_MOST} offset 1`, LAST_BATCH_MS);
    // SQLite reads a whole value to reach `made`, so the batch is searched only if it begins with an old change.
    const ifAnyIsOld = `case when ${newest("limit 1 offset 1", LAST_BATCH_MS)} is not null then ${inLastBatch} end`;
    return `select ${asText(`coalesce(${afterFullBatch}, ${ifAnyIsOld})`)} as number`;
  }

  async #refresh(state: string | undefined): Promise<number> {
    const restMs = this.#refreshedAt + ROUND_MS - performance.now();
    if (restMs > 0) return restMs;
    this.#refreshedAt = performance.now();
    this.#refreshedState = undefined;
    await this.#parts.refresh();
    this.#refreshedState = state;
    return ROUND_MS;
  }

  async #expire(): Promise<number> {
    const { tables, expire } = this.#parts;
    const { now, hex } = tables.dialect;
    const rows = await tables.ask([
      `select expires - ${now} as rest, ${hex("encoded")} as name from ${await tables.make()}${KEYS_TABLE}
        where expires is not null order by expires limit ${KEYS_MOST}`,
    ]);
    const late = rows.filter(([leftMs]) => Number(leftMs) <= 0).map(([, name]) => keyIn(name));
    if (late.length > 0) await expire(late);
    const [leftMs] = rows[late.length] ?? [ROUND_MS];
    return late.length === KEYS_MOST ? 0 : Math.max(1, Number(leftMs));
  }

  /** Continues without a pause while there is more to delete, so that it keeps up with any rate of commits. */
  async #trim(): Promise<number> {
    const { tables } = this.#parts;
    const table = (await tables.make()) + CHANGES_TABLE;
    const [[number = null] = []] = await tables.ask([this.#oldChange(table)]);
    // Readers treat all numbers before the oldest change as final, so a transaction in doubt must not hold one of them.
    if (number === null || (await this.#parts.settle()) === undefined) return ROUND_MS;
    const first = Number(number);
    await tables.ask([`delete from ${table} where number < ${first}`]);
    // A delete that a trigger or a policy has ignored must not be repeated without a pause.
    const left = await tables.ask([`select 1 as one from ${table} where number < ${first} limit 1`]);
    return left.length === 0 ? 0 : ROUND_MS;
  }
}
