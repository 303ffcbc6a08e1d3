/** What applications do with a session of MariaDB or MySQL. mysql.ts creates the tables that the steps use. */

import { PATHS, PREPARED_PATHS, READ_KEY, type Setting } from "./subject.js";

export type Product = "MariaDB" | "MySQL";

const INSERT = "insert into notes (id) values (1)";
const SESSION_SETTERS = ["the pool", "SET"];

function record(expression: string): string {
  return `insert into first.seen (fact) values (${expression})`;
}

export const PLAIN_WORK: Setting = {
  name: "a duplicate and a text",
  steps: [INSERT, { caught: INSERT }, READ_KEY, record("'茶: what? :length'")],
};

const SHARED_MODES =
  "ONLY_FULL_GROUP_BY,NO_BACKSLASH_ESCAPES,HIGH_NOT_PRECEDENCE,NO_UNSIGNED_SUBTRACTION,NO_AUTO_VALUE_ON_ZERO";
const MODES: Record<Product, string> = {
  MariaDB: "ORACLE,EMPTY_STRING_IS_NULL,SIMULTANEOUS_ASSIGNMENT",
  MySQL: "ANSI,PAD_CHAR_TO_FULL_LENGTH",
};

const LIMITS = {
  sql_safe_updates: "1",
  sql_select_limit: "0",
  max_join_size: "1",
  sql_auto_is_null: "1",
  unique_checks: "0",
};

/** Each timeout is shorter than the limit that Ayes derives from the deadline, and long enough for a loaded machine. */
const TIMEOUTS: Record<Product, Record<string, string>> = {
  MariaDB: { innodb_lock_wait_timeout: "41", max_statement_time: "102.5", idle_transaction_timeout: "103" },
  MySQL: {
    innodb_lock_wait_timeout: "41",
    max_execution_time: "102500",
    lock_wait_timeout: "103",
    wait_timeout: "104",
  },
};

export function mysqlSettings(product: Product): Setting[] {
  const timeouts = Object.keys(TIMEOUTS[product]).map((name) => `@@${name}`);
  return [
    { name: "USE", steps: ["use annex", INSERT, READ_KEY, record("database()")] },
    {
      name: "autocommit and completion_type",
      variables: { autocommit: "0", completion_type: "'CHAIN'" },
      // A transaction function may not set autocommit in a deciding database.
      setters: ["the server", "the pool"],
      steps: PLAIN_WORK.steps,
    },
    {
      name: "sql_mode",
      variables: { sql_mode: `'${MODES[product]},${SHARED_MODES}'` },
      steps: [INSERT, READ_KEY, record("'a' || 'b\\'")],
    },
    {
      name: "the character set and the time zone",
      variables: { names: "latin1 collate latin1_german2_ci", time_zone: "'+09:00'", lc_messages: "'de_DE'" },
      setters: SESSION_SETTERS,
      steps: [READ_KEY, record("concat(collation('a'), ' ', from_unixtime(0))")],
    },
    {
      name: "timeouts",
      variables: TIMEOUTS[product],
      steps: [INSERT, READ_KEY, record(`concat_ws(' ', ${timeouts.join(", ")})`)],
    },
    {
      name: "safe updates and limits on results",
      variables: LIMITS,
      setters: SESSION_SETTERS,
      steps: [INSERT, READ_KEY, { caught: "delete from notes" }, record("@@sql_select_limit")],
    },
    {
      name: "a statement that commits implicitly",
      steps: ["create table if not exists spare (id int)"],
      refusal: {
        paths: PATHS,
        message: /CREATE would end the database transaction|XAER_RMFAIL|is not an open transaction/,
      },
    },
    {
      name: "an abort after a temporary table and a lock",
      steps: ["do get_lock('basket', 0)", "set @basket = 1", INSERT, "create temporary table basket (id int)"],
      aborts: true,
      ...(product === "MySQL" && { refusal: { paths: PREPARED_PATHS, message: /xa_detach_on_prepare/ } }),
    },
  ];
}
