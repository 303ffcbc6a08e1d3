/**
 * Stores the chunks of files as rows of `ayes_keys`, so files need no table or privilege of their own. Chunks never change, so their
 * statements take no locks and add nothing to `ayes_changes`.
 */

import type { Key, KeyRange } from "../../../actors/transaction.js";
import { LIMITS } from "../../api/limits.js";
import { Deadline } from "../../async/deadline.js";
import { CHUNK_MS, type FileBackend, REQUEST_MS } from "../../engines/files/backend.js";
import { refusalOf } from "../../participants/branch-errors.js";
import type { Ask } from "../../participants/sql-branch/key-branch.js";
import type { KeyTables } from "../databases/adapter.js";
import { KEYS_TABLE, keyIn } from "../databases/key-tables.js";
import type { KeyHomes } from "./key-database.js";
import type { SqlKeys } from "./keys.js";

/** The chunks that one statement deletes. */
const BATCH = 32;

export function sqlFiles(keys: SqlKeys, homes: KeyHomes): FileBackend {
  return {
    limit: { bytes: LIMITS.sqlFileBytes, engine: "a SQL database" },
    isReady: () => homes.found !== undefined,
    reader: (branches) => (some, ranges) => keys.read({ keys: some, ranges, checks: [] }, REQUEST_MS, branches),
    commit: (operations, checks) =>
      keys.transact({ operations, checks, id: undefined, protocol: undefined, deadline: new Deadline(REQUEST_MS) }),
    getChunk: async (key, branches) =>
      (await keys.read({ keys: [key], ranges: [], checks: [], isChunk: true }, CHUNK_MS, branches)).values[0]?.value,
    putChunk: (key, bytes) =>
      keys.run((tables) => putChunk(tables, key, bytes, (all) => tables.ask(all, CHUNK_MS)), CHUNK_MS),
    async deleteChunks(range) {
      while (await keys.run((tables) => deleteSome(tables, range), REQUEST_MS));
    },
    async putChunkIn(branches) {
      const ask = await keys.askIn(branches);
      const { tables, member } = homes.expected;
      return (key, bytes) =>
        putChunk(tables, key, bytes, ask).catch((error: unknown) => {
          branches.fail(refusalOf(error, member.label, branches.coordinator.explain(member.name, error)));
          throw error;
        });
    },
  };
}

async function putChunk(tables: KeyTables, key: Key, bytes: Uint8Array, ask: Ask): Promise<void> {
  const { dialect } = tables;
  const table = (await tables.make()) + KEYS_TABLE;
  const [encoded, empty] = [dialect.bytes(Buffer.from(key)), dialect.text("")];
  const row = (): string => `(${encoded}, ${empty}, ${empty}, ${dialect.bytes(bytes)})`;
  await ask([
    dialect.insertChunk?.(table, key, bytes) ??
      dialect.replace(table, ["encoded", "name", "version", "bytes"], [row()]),
  ]);
}

/** Resolves with whether chunks may be left. It names each row, because InnoDB would also lock the neighbors of a range. */
async function deleteSome(tables: KeyTables, { start = "", end = "" }: KeyRange): Promise<boolean> {
  const { dialect } = tables;
  const table = (await tables.make()) + KEYS_TABLE;
  const literal = (key: Key): string => dialect.bytes(Buffer.from(key));
  const within = `encoded >= ${literal(start)} and encoded < ${literal(end)}`;
  const query = `select ${dialect.hex("encoded")} as name from ${table} where ${within} limit ${BATCH}`;
  const found = (await tables.ask(dialect.onPrimary(query))).map(([hex]) => literal(keyIn(hex)));
  if (found.length > 0) await tables.ask([`delete from ${table} where encoded in (${found.join(", ")})`]);
  return found.length === BATCH;
}
