/** Everything that Ayes creates in SQLite: the decision log and the key tables. */

import { DECISIONS_TABLE } from "../../../participants/decision-rows.js";
import { CHANGES_TABLE, KEYS_TABLE } from "../key-tables.js";
import { NOW } from "./dialect.js";

/** A transaction function may attach other files. */
export const PLACE = "main.";
export const DECISIONS: string = PLACE + DECISIONS_TABLE;

export const CREATE_DECISIONS: string = `create table if not exists ${DECISIONS} (txn text primary key, said text not null) without rowid`;

/** With row ids: without them, each search reads whole values to compare their keys. */
export const CREATE_KEY_TABLES: readonly string[] = [
  `create table if not exists ${PLACE}${KEYS_TABLE}
      (encoded blob not null primary key, name text not null, value text, bytes blob, version text not null, expires integer)`,
  `create index if not exists ${PLACE}${KEYS_TABLE}_expires on ${KEYS_TABLE} (expires) where expires is not null`,
  `create table if not exists ${PLACE}${CHANGES_TABLE}
      (number integer primary key, txn text not null, changes text not null, made integer not null)`,
  `insert into ${PLACE}${CHANGES_TABLE} (txn, changes, made)
      select '', '', ${NOW} where not exists (select 1 from ${PLACE}${CHANGES_TABLE})`,
];
