/** The advisory locks by which commits of keys exclude each other in PostgreSQL. Processes of all releases take the same ones. */

import { Hash } from "../../../../../actors/data/hash.js";
import type { Locks } from "../../adapter.js";
import { type Database, onPrimary } from "../connection.js";
import { stateOf } from "../errors.js";

/** The first number of our advisory locks: on keys, on the order of commits, and for turns at keys. */
export const KEY_LOCKS = 0x61796b73;
export const ORDER_LOCKS = 0x61796f72;
const TURN_LOCKS = 0x61797475;
/** The holder of a turn also takes one of these locks. More holders could fill a small pooler, and leave their functions no connection. */
const TURN_SLOTS = [-1, -2];

/** How long to wait for one writer. A prepared transaction can hold its locks indefinitely. */
const WRITER_MS = 1000;
/** The role may have a statement timeout that is shorter than our lock timeout. */
const TIMEOUTS = ["55P03", "57014"];

/** One exclusive lock of each transaction that has any. Acquiring that lock proves that the transaction has ended. */
const WRITERS = `select distinct on (virtualtransaction) classid::text || ',' || objid::text as name from pg_locks
  where locktype = 'advisory' and mode = 'ExclusiveLock' and granted and objsubid = 2
    and database = (select oid from pg_database where datname = current_database())
    and (classid = ${KEY_LOCKS} or classid = ${ORDER_LOCKS} and objid = 0)`;

/** Takes the locks in the order in which all transactions take them. */
export function lockAll({ written, read, isAlone }: Locks): string {
  const locks = new Map<number, string>();
  if (!isAlone) for (const key of read) locks.set(numberOf(key), "_shared");
  if (!isAlone) for (const key of written) locks.set(numberOf(key), "");
  const sorted = [...locks].sort(([one], [other]) => one - other);
  return locking([
    `pg_advisory_xact_lock${isAlone ? "" : "_shared"}(${ORDER_LOCKS}, 0)`,
    ...sorted.map(([number, how]) => `pg_advisory_xact_lock${how}(${KEY_LOCKS}, ${number})`),
  ]);
}

/** Takes locks one after the other, and returns no row: Prisma cannot read what these functions return. */
export function locking(locks: readonly string[]): string {
  return `select 1 as locked where ${locks.map((lock) => `${lock} is null`).join(" or ")}`;
}

/** See `turnLocks` of `Dialect`. */
export function takeTurn(keys: readonly string[], place: string): string {
  const numbers = numbersOf(keys.map((key) => place + key));
  const tryLock = (number: number): string => `pg_try_advisory_xact_lock(${TURN_LOCKS}, ${number})`;
  const [hasKeys, hasSlot] = [numbers.map(tryLock).join(" and "), TURN_SLOTS.map(tryLock).join(" or ")];
  return `select case when not (${hasKeys}) then '0' when ${hasSlot} then '1' end as granted`;
}

/** The locks of these keys, in the order in which all transactions take them. */
export function numbersOf(keys: readonly string[]): number[] {
  return keys.map(numberOf).sort((one, other) => one - other);
}

/** Waits for one lock at a time, and holds no other lock meanwhile. See `KeyTables`. */
export async function waitForWriters(database: Database<unknown>, isSingle: boolean): Promise<boolean> {
  const namesIn = async (query: string) => (await database.run(onPrimary(query))).rows.map(({ name }) => String(name));
  let held = await namesIn(WRITERS);
  // With a single connection, only a prepared transaction can hold a lock, and no timeout would end the wait.
  if (isSingle) return held.length === 0;
  try {
    while (held.length > 0) {
      const [first, ...others] = held;
      const limit = `set_config('lock_timeout', '${WRITER_MS}', true)`;
      const waited = `(select ${limit} is not null and pg_advisory_xact_lock_shared(${first}) is not null)`;
      const locks = [first, ...others].map((name) => `(${name})`).join(", ");
      held = await namesIn(`select kind || ',' || number as name from (values ${locks}) l (kind, number)
        where case when ${waited} then not pg_try_advisory_xact_lock_shared(kind, number) end`);
    }
    return true;
  } catch (error) {
    if (TIMEOUTS.includes(stateOf(error) ?? "")) return false;
    throw error;
  }
}

/** The lock of a key. Two keys may have the same. */
function numberOf(key: string): number {
  return new Hash().text(key).digest() % 2 ** 31;
}
