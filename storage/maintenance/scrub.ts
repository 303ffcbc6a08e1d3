/** Reads the rows of a store that is in use, and checks each row, each page, and that no row is missing. `tree.ts` checks a store before its start. */

import { isSealed } from "../codec.js";
import { keyOf, type TablePages } from "../lmdb/table-pages.js";
import { numberOf } from "../lmdb/tree.js";

/** A damage in one sentence. That goes to logs, so the key is apart from it. */
export type Damage = { code: "corrupt-data" | "corrupt-log"; message: string; key?: string };
export type Found = (damage: Damage) => void;

type Keys = { data: Buffer; log: number; changes: number };
type TableName = keyof Keys;

const NAMES = { data: "the data", log: "the log", changes: "the change history" } as const;

/** Reads all sound rows of a table, in the order of their keys. `found` is called for each damage. */
export function* soundRows<Name extends TableName>(
  table: TablePages,
  name: Name,
  found: Found,
): Iterable<{ key: Keys[Name]; value: Buffer }> {
  const say = (message: string, key?: Buffer | number): void =>
    found({
      code: name === "data" ? "corrupt-data" : "corrupt-log",
      message,
      ...(Buffer.isBuffer(key) && { key: key.toString() }),
    });
  let seen = 0;
  let last: Keys[Name] | undefined;
  let isComplete = true;
  const skip = ({ message }: Error): void => {
    isComplete = false;
    const place = last === undefined ? "from the start" : `after ${subject(name, last)}`;
    say(`${NAMES[name]} cannot be read ${place}: ${message}`, last);
  };
  for (const { cell, value } of table.readableCells(skip)) {
    seen += 1;
    const key = (name === "data" ? keyOf(cell) : numberOf(cell)) as Keys[Name];
    if (isSealed(typeof key === "number" ? String(key) : key, value)) yield { key, value };
    else say(`${subject(name, key)} is damaged`, key);
    last = key;
  }
  if (isComplete && seen !== table.size) say(`${NAMES[name]} should have ${table.size} rows, but has ${seen}`);
}

function subject(name: TableName, key: Buffer | number): string {
  return typeof key === "number" ? `row ${key} of ${NAMES[name]}` : "the value of a key";
}
