/** What applications do with a PostgreSQL session. postgres.ts creates the tables and the roles that the steps use. */

import { PATHS, PREPARED_PATHS, READ_KEY, type Setting, type Step } from "./subject.js";

const INSERT = "insert into notes (id) values (1)";

function record(expression: string): string {
  return `insert into public.seen (fact) select (${expression})::text`;
}

function recordAll(variables: Readonly<Record<string, string>>): string {
  return record(
    Object.keys(variables)
      .map((name) => `current_setting('${name}')`)
      .join(" || ' ' || "),
  );
}

/** The policy hides the row of another owner. The trigger of `seats` records the role that it runs as. */
const UNDER_A_POLICY: readonly Step[] = [
  { outside: "insert into notes values (2, 'another tenant')" },
  INSERT,
  READ_KEY,
  record("select current_user || ' sees ' || count(*) from notes"),
  "insert into seats values (1)",
];

/** The lock admits the first insert, which the snapshot must include. The level decides whether the second insert is visible. */
const LOCK_FIRST: readonly Step[] = [
  "lock table notes in row share mode",
  { outside: "insert into notes (id) values (2)" },
  record("select count(*) from notes"),
  { outside: "insert into notes (id) values (3)" },
  READ_KEY,
  record("select current_setting('transaction_isolation') || ' ' || count(*) from notes"),
];

/** They are long enough for a busy machine, and shorter than the limits of Ayes. */
const TIMEOUTS = {
  statement_timeout: "50s",
  lock_timeout: "40s",
  idle_in_transaction_session_timeout: "100s",
  idle_session_timeout: "110s",
};
const FORMATS = {
  DateStyle: "German",
  TimeZone: "Asia/Kathmandu",
  IntervalStyle: "sql_standard",
  extra_float_digits: "-3",
  bytea_output: "escape",
};
const PARSER_AND_PLANNER = {
  standard_conforming_strings: "off",
  backslash_quote: "off",
  array_nulls: "off",
  transform_null_equals: "on",
  quote_all_identifiers: "on",
  client_min_messages: "error",
  row_security: "off",
  enable_indexscan: "off",
  plan_cache_mode: "force_generic_plan",
  work_mem: "64kB",
};
/** A transaction of postgres.js rolls back after a caught error, unless the savepoint is one of `sql.savepoint`. */
const FAILS_AFTER_CAUGHT_ERROR = ["postgres.js"];
const DEFAULTS = ["the pool", "the role", "the database"];
const NOTIFY = "select 1 from pg_notify('news', 'sold')";

export const POSTGRES_SETTINGS: readonly Setting[] = [
  { name: "a role that may use the tables of Ayes", variables: { role: "staff" }, steps: UNDER_A_POLICY },
  { name: "a tenant's role", variables: { role: "tenant" }, setters: ["SET LOCAL"], steps: UNDER_A_POLICY },
  {
    name: "a tenant's role that stays with the connection",
    variables: { role: "tenant" },
    setters: ["SET"],
    // The next statement of Ayes lacks a privilege and is repeated. `pool.query` of pg closes a connection after any error.
    replacedBy: ["Drizzle over pg", "Prisma"],
    steps: UNDER_A_POLICY,
  },
  {
    name: "a tenant's role from a stored function, and a row that the policy refuses",
    without: FAILS_AFTER_CAUGHT_ERROR,
    steps: [
      "select 1 from become_tenant()",
      "savepoint trying",
      { caught: "insert into notes values (3, 'another tenant')" },
      "rollback to savepoint trying",
      ...UNDER_A_POLICY,
    ],
  },
  { name: "timeouts", variables: TIMEOUTS, steps: [INSERT, READ_KEY, recordAll(TIMEOUTS)] },
  {
    name: "a statement that times out",
    without: FAILS_AFTER_CAUGHT_ERROR,
    steps: [
      INSERT,
      "savepoint trying",
      "set local statement_timeout = 200",
      { caught: "select 1 from pg_sleep(100)" },
      "rollback to savepoint trying",
      READ_KEY,
    ],
  },
  {
    name: "search_path",
    variables: { search_path: "annex,public" },
    steps: [INSERT, READ_KEY, record("current_schema")],
  },
  { name: "read committed, with LOCK TABLE first", isolation: "read committed", steps: LOCK_FIRST },
  {
    name: "repeatable read by default, with LOCK TABLE first",
    variables: { default_transaction_isolation: "repeatable read" },
    setters: DEFAULTS,
    steps: LOCK_FIRST,
  },
  { name: "serializable, with LOCK TABLE first", isolation: "serializable", steps: LOCK_FIRST },
  { name: "SET TRANSACTION", steps: ["set transaction isolation level repeatable read", ...LOCK_FIRST] },
  {
    name: "SET TRANSACTION READ ONLY",
    steps: ["set transaction read only", "select 1 from notes", READ_KEY],
    refusal: { paths: PATHS.filter((path) => path !== "prepared for a cluster"), message: /read-only transaction/ },
  },
  {
    name: "synchronous_commit",
    variables: { synchronous_commit: "off" },
    steps: [INSERT, READ_KEY, record("current_setting('synchronous_commit')")],
  },
  {
    name: "a deferred constraint that holds in the end",
    steps: ["insert into seats values (1), (1)", READ_KEY, "delete from seats", "insert into seats values (1)"],
  },
  {
    name: "a deferred constraint that is violated",
    steps: ["set local role tenant", "insert into seats values (1), (1)"],
  },
  {
    name: "a temporary table",
    steps: ["create temporary table basket as select 1 as id", "insert into notes (id) table basket"],
    refusal: { paths: PREPARED_PATHS, message: /temporary objects/ },
  },
  {
    name: "NOTIFY with a row",
    steps: [INSERT, "notify news, 'sold'"],
    refusal: { paths: PREPARED_PATHS, message: /NOTIFY/ },
  },
  // On the path "prepared", the database also holds the keys.
  { name: "NOTIFY alone", steps: [NOTIFY], refusal: { paths: ["prepared"], message: /NOTIFY/ } },
  { name: "NOTIFY and SET in an aborted transaction", steps: [NOTIFY, "set work_mem = '7MB'"], aborts: true },
  { name: "advisory locks", steps: ["select 1 from pg_advisory_lock(7), pg_advisory_xact_lock(8)", INSERT] },
  {
    name: "date style, time zone and other formats",
    variables: FORMATS,
    steps: [
      READ_KEY,
      record("concat(timestamptz '2020-02-03 04:05:06Z', interval '1 day', pi(), decode('00', 'hex'))"),
    ],
  },
  {
    name: "settings of the parser and the planner",
    variables: PARSER_AND_PLANNER,
    steps: [INSERT, READ_KEY, recordAll(PARSER_AND_PLANNER)],
  },
];
