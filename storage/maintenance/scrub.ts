/**
 * Reads the rows of a store that is in use, and checks each, its place in the order and the way to it, and that no row is
 * missing. One that is about to be opened is checked by `tree.ts`.
 */

import { Broken } from "../../actors/protocol.js";
import { isSealed } from "../codec.js";
import type { Counts, Environment, Moment, Table } from "../lmdb/environment.js";

/** A damage in one sentence. That goes to logs, so the key is apart from it. */
export type Damage = { code: "corrupt-data" | "corrupt-log"; message: string; key?: string };
export type Found = (damage: Damage) => void;

type TableName = keyof Counts;
type Row<K> = { key: K; value: Buffer };

const NAMES = { data: "the data", log: "the log", changes: "the change history" } as const;

/** Reads all sound rows of a table, in the order of their keys. `found` is called for each damage. */
export function* soundRows<Name extends TableName>(
  environment: Environment,
  name: Name,
  { moment, count, found }: { moment: Moment; count: number; found: Found },
): Iterable<Row<Environment[Name] extends Table<infer K> ? K : never>> {
  const table = environment[name] as Table<Buffer | number>;
  const say = (message: string, key?: Buffer | number) =>
    found({
      code: name === "data" ? "corrupt-data" : "corrupt-log",
      message,
      ...(Buffer.isBuffer(key) && { key: key.toString() }),
    });
  const transaction = moment as never;
  let seen = 0;
  let last: Buffer | number | undefined;
  try {
    // A damaged tree may lead in a circle.
    for (const row of table.getRange({ transaction, limit: count + 1 })) {
      seen += 1;
      const wrong = wrongIn(table, row, last, transaction);
      if (wrong) say(`${subject(name, row.key)} ${wrong}`, row.key);
      else yield row as never;
      last = row.key;
    }
  } catch (error) {
    if (error instanceof Broken) throw error;
    const message = error instanceof Error ? error.message : String(error);
    const place = last === undefined ? "from the start" : `after ${subject(name, last)}`;
    return say(`${NAMES[name]} cannot be read ${place}: ${message}`, last);
  }
  if (seen !== count) say(`${NAMES[name]} should have ${count} rows, but has ${seen > count ? "more" : seen}`);
}

function wrongIn<K extends Buffer | number>(
  table: Table<K>,
  { key, value }: Row<K>,
  last: K | undefined,
  transaction: never,
): string | undefined {
  if (!isSealed(typeof key === "number" ? String(key) : key, value)) return "is damaged";
  if (last !== undefined && !isBefore(last, key)) return "is out of order";
  // A search takes another way to a row than a walk.
  return table.doesExist(key, undefined as never, { transaction }) ? undefined : "cannot be found by its key";
}

function isBefore<K extends Buffer | number>(left: K, right: K): boolean {
  if (typeof left === "number") return left < (right as number);
  return Buffer.compare(left, right as Buffer) < 0;
}

function subject(name: TableName, key: Buffer | number): string {
  return typeof key === "number" ? `row ${key} of ${NAMES[name]}` : "the value of a key";
}
