/** Reads all keys and files of a database as they were at one moment. */

import { FILE_ROWS } from "../../../actors/data/key-order.js";
import type { Key, Value } from "../../../actors/transaction.js";
import { shownKey } from "../../encoding/user-keys.js";
import { decodeValue } from "../../encoding/values.js";
import type { CopiedEntry } from "../../engines/engine.js";
import { withContent } from "../../engines/files/chunks.js";
import type { KeyBranch } from "../../participants/sql-branch/key-branch.js";
import type { KeyTables } from "../databases/adapter.js";
import { KEYS_TABLE, keyIn } from "../databases/key-tables.js";

const PAGE = 32;

/** `branch` sees one moment for as long as it lasts. */
export async function* entriesIn(tables: KeyTables, branch: KeyBranch): AsyncGenerator<CopiedEntry> {
  const { dialect } = tables;
  const table = (await tables.make()) + KEYS_TABLE;
  const lives = `(expires is null or expires > ${dialect.now})`;
  const columns = `${dialect.hex("encoded")} as name, ${dialect.storedText("value")} as value, ${dialect.hex("bytes")} as bytes, expires`;
  const get = async (key: Key): Promise<Value | undefined> => {
    const [row] = await branch.ask([
      `select ${columns} from ${table} where encoded = ${dialect.bytes(Buffer.from(key))}`,
    ]);
    return row && valueIn(row[1], row[2]);
  };
  // The keys of uploads sort before the rows of files.
  for (let last: Key = FILE_ROWS, isWhole = false; !isWhole;) {
    const after = `and encoded > ${dialect.bytes(Buffer.from(last))}`;
    const rows = await branch.ask([
      `select ${columns} from ${table} where ${lives} ${after} order by encoded limit ${PAGE}`,
    ]);
    for (const [name, value, bytes, expires] of rows) {
      last = keyIn(name);
      const entry = withContent({ key: shownKey(last), value: decodeValue(valueIn(value, bytes)) }, get);
      yield expires === null ? entry : { ...entry, expiresAt: Number(expires) };
    }
    isWhole = rows.length < PAGE;
  }
}

function valueIn(text: unknown, hex: unknown): Value {
  return typeof text === "string" ? text : new Uint8Array(Buffer.from(String(hex), "hex"));
}
