/** Reads all keys of a database as they were at one moment. */

import type { Key } from "../../../actors/transaction.js";
import { shownKey } from "../../encoding/user-keys.js";
import { decodeValue } from "../../encoding/values.js";
import type { KeyBranch, KeyTables } from "../../participants/database/adapter.js";
import { KEYS_TABLE, keyIn } from "../../participants/database/key-tables.js";
import type { CopiedEntry } from "../engine.js";

const PAGE = 32;

/** `branch` sees one moment for as long as it lasts. */
export async function* entriesIn(tables: KeyTables, branch: KeyBranch): AsyncGenerator<CopiedEntry> {
  const { dialect } = tables;
  const table = (await tables.make()) + KEYS_TABLE;
  const lives = `(expires is null or expires > ${dialect.now})`;
  const columns = `${dialect.hex("encoded")} as name, ${dialect.storedText("value")} as value, ${dialect.hex("bytes")} as bytes, expires`;
  for (let last: Key | undefined, isWhole = false; !isWhole; ) {
    const after = last === undefined ? "" : `and encoded > ${dialect.bytes(Buffer.from(last))}`;
    const rows = await branch.ask([
      `select ${columns} from ${table} where ${lives} ${after} order by encoded limit ${PAGE}`,
    ]);
    for (const [name, value, bytes, expires] of rows) {
      last = keyIn(name);
      const stored = typeof value === "string" ? value : new Uint8Array(Buffer.from(String(bytes), "hex"));
      const entry = { key: shownKey(last), value: decodeValue(stored) };
      yield expires === null ? entry : { ...entry, expiresAt: Number(expires) };
    }
    isWhole = rows.length < PAGE;
  }
}
