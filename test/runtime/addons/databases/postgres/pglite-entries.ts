/** Entries of the contract in a table of PGlite, in a folder. */

import { PGlite, protocol, type Transaction } from "@electric-sql/pglite";
import { type OpenedParticipant, pglite } from "../../../../../runtime/client.js";
import { compilePgliteCheaply } from "../../../../servers/pglite-flags.js";
import { TABLE } from "./postgres-entries.js";

const WRITE = "insert into entries values ($1, $2) on conflict (name) do update set text = excluded.text";

/** Opens the one in this folder. */
export async function openPglite(folder: string, promises = 100): Promise<PGlite> {
  const startParams = [...PGlite.defaultStartParams, "-c", `max_prepared_transactions=${promises}`];
  compilePgliteCheaply();
  const db = new PGlite(folder, { startParams });
  await db.exec(TABLE);
  return db;
}

export async function open(folder: string): Promise<OpenedParticipant<Transaction>> {
  const db = await openPglite(folder);
  return { participant: pglite(db), close: () => db.close() };
}

export function write(db: Pick<Transaction, "query">, name: string, text: string): Promise<unknown> {
  return db.query(WRITE, [name, text]);
}

export async function read(db: Pick<Transaction, "query">, name: string): Promise<string | undefined> {
  const { rows } = await db.query<{ text: string }>("select text from entries where name = $1", [name]);
  return rows[0]?.text;
}

/** Reads on its one connection, also while a branch has that for itself. Names are plain letters. */
export async function readBeside(db: PGlite, name: string): Promise<string | undefined> {
  const statement = protocol.serialize.query(`select text from entries where name = '${name}'`);
  const { messages } = await db.execProtocol(statement);
  const row = messages.find((message) => message instanceof protocol.messages.DataRowMessage);
  return row?.fields[0] ?? undefined;
}
