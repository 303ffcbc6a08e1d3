/** Deletes expired keys, in a transaction that watches see, and changes that are too old for watches. */

import type { Key } from "../../../actors/transaction.js";
import { Rounds } from "../../async/background-loop.js";
import type { KeyTables } from "../../participants/database/adapter.js";
import { CHANGES_TABLE, KEPT_MS, KEYS_TABLE, keyIn } from "../../participants/database/key-tables.js";

/** The most keys, and the most changes, that one statement deletes. */
const KEYS_MOST = 100;
const CHANGES_MOST = 5000;
/** The longest time between two rounds. */
const ROUND_MS = 5000;

type Parts = {
  tables: KeyTables;
  /** Deletes those of the keys that have expired. */
  expire(keys: readonly Key[]): Promise<unknown>;
  /** Updates what this process has cached about the database. */
  refresh(): Promise<unknown>;
  /** Receives the failure of a round, or undefined when the round has succeeded. */
  report(error: unknown): void;
};

export class KeyMaintenance {
  readonly #parts: Parts;
  readonly #rounds = new Rounds(() => this.#round());
  #refreshedAt = performance.now();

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
    for (const task of [() => this.#refresh(), () => this.#expire(), () => this.#trim()]) {
      try {
        nextMs = Math.min(nextMs, await task());
      } catch (error) {
        failure ??= error;
      }
    }
    this.#parts.report(failure);
    return nextMs;
  }

  async #refresh(): Promise<number> {
    const restMs = this.#refreshedAt + ROUND_MS - performance.now();
    if (restMs > 0) return restMs;
    this.#refreshedAt = performance.now();
    await this.#parts.refresh();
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
    const { now, asText } = tables.dialect;
    const table = (await tables.make()) + CHANGES_TABLE;
    const [row] = await tables.ask([
      `select ${asText("number")} as number from (select number, made from ${table} order by number limit 1 offset ${CHANGES_MOST}) c
        where made < ${now} - ${KEPT_MS}`,
    ]);
    if (!row) return ROUND_MS;
    const first = Number(row[0]);
    await tables.ask([`delete from ${table} where number < ${first}`]);
    // A delete that a trigger or a policy has ignored must not be repeated without a pause.
    const left = await tables.ask([`select 1 as one from ${table} where number < ${first} limit 1`]);
    return left.length === 0 ? 0 : ROUND_MS;
  }
}
