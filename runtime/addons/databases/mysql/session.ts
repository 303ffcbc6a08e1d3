/**
 * What our own statements need from a session of MariaDB or MySQL, and how they get it. The session belongs to the application: the
 * server, the pool and the transaction function can all change its settings.
 *
 * 1. Our statements depend on few settings. They are ASCII, qualify our tables, read stored texts as bytes, and parse alike in every
 *    `sql_mode`. They end each transaction that they begin, whatever `autocommit` and `completion_type` are.
 * 2. Each statement carries the `OVERRIDES` for itself alone, so the application never sees them.
 * 3. For the time of a transaction, the session's timeouts are shortened to the deadline, and never extended. Afterwards they are restored,
 *    unless the transaction function has set them.
 * 4. The `UNSAFE` settings cannot be overridden. They are refused by name before the vote, and so is a statement that exceeds a packet.
 */

import { AyesError } from "../../../api/errors.js";
import type { Statement } from "../../../participants/sql-branch/fragment.js";
import type { Row } from "../../../participants/sql-branch/key-branch.js";
import type { PacketLimit } from "../adapter.js";
import { lockMsOf } from "../lock-timeout.js";
import { requireRoom } from "../statements.js";
import { numberOf, SERVER_ERRORS } from "./errors.js";

/** What is known about the server. `packetBytes` is its `max_allowed_packet`. */
export type Product = {
  readonly isMariadb: boolean;
  readonly hasSnapshotSetting: boolean;
  readonly packetBytes: number;
};
type Ask = (text: string) => Promise<readonly Row[]>;

const ALL_ROWS = "18446744073709551615";
const OVERRIDES: readonly string[] = [
  `sql_select_limit = ${ALL_ROWS}`,
  "sql_big_selects = 1",
  // Safe-updates mode refuses some statements that do use an index, such as the DELETE of the clean-up.
  "sql_safe_updates = 0",
  "sql_auto_is_null = 0",
  "unique_checks = 1",
];
const IN_MARIADB = `set statement ${OVERRIDES.join(", ")}`;
/** A timeout would end a commit's wait for the replica. */
const UNTIMED = ", max_statement_time = 0";
/**
 * Our locking statements must see the latest rows. With this setting on, as it is by default from MariaDB 11.6.2, they would roll back the
 * application's transaction if a row is newer than its snapshot. MySQL and older versions of MariaDB lack the setting.
 */
export const SNAPSHOT_SETTING = "innodb_snapshot_isolation";
const HINTS = OVERRIDES.map((override) => `set_var(${override})`).join(" ");
/** As a hint, zero would mean the limit of the session. */
const NO_TIME_LIMIT = `max_execution_time(${2 ** 31 - 1})`;

/** The clock of all leases and expiries. */
export const CLOCK = "utc_timestamp(3)";

/** A setting is refused if `holds` is true in SQL, and only for statements that contain `affects`. */
type Unsafe = { setting: string; holds: string; affects: string; next: string };

const FIXED_CLOCK: Unsafe = {
  setting: "timestamp",
  // The margin allows for a slow server, and for a change to daylight saving time between the two calls.
  holds: "abs(timestampdiff(second, now(), sysdate())) > 7200",
  affects: CLOCK,
  next: "run SET timestamp = DEFAULT before the transaction function returns, and do not set it in the pool",
};
const WIDE_CHARACTERS: Unsafe = {
  setting: "character_set_connection",
  holds: "octet_length('a') > 1",
  affects: "'",
  next: "use a character set that includes ASCII, such as utf8mb4",
};
const UNSAFE: readonly Unsafe[] = [FIXED_CLOCK, WIDE_CHARACTERS];
/** The number of the error for the first of these settings. The server has no errors with such numbers. */
const FIRST_UNSAFE = 45_010;
const BAD_SQLSTATE = 1407;

const IS_READ_ONLY = "concat(@@global.read_only) not in ('0', 'OFF')";
const READ_ONLY = "read_only is set, as on a replica";
/**
 * A statement for `send` that fails on a replica, and for the `UNSAFE` settings. A replica can lag, so what it lacks proves nothing. The
 * server itself would let an administrator write there, and anybody read.
 */
export const ON_PRIMARY: string = failIf(IS_READ_ONLY, SERVER_ERRORS.readOnly, READ_ONLY);
/** A statement for `send` that follows a query. Without `autocommit`, the query would leave its snapshot to the next user of the connection. */
export const END_READ = "if @@autocommit = 0 then rollback and no chain no release; end if";

/** The number of the error that `REQUIRE_TRANSACTION` raises. The server has no error with this number. */
export const NO_TRANSACTION = 45_001;
export const REQUIRE_TRANSACTION: string = failIf(
  "@@in_transaction = 0 and @@autocommit = 1",
  NO_TRANSACTION,
  "no transaction is open",
);

export function failIf(condition: string, number: number, message: string): string {
  return `if ${condition} then signal sqlstate 'HY000' set mysql_errno = ${number}, message_text = '${message}'; end if`;
}

/** Runs our statements, in one round trip where the server takes a block of them. Resolves with the rows of the query among them. */
export async function send(ask: Ask, product: Product, statements: readonly Statement[]): Promise<readonly Row[]> {
  const texts = textsOf(statements, product);
  const checks = texts.includes(ON_PRIMARY) ? checksFor(texts) : [];
  if (!product.isMariadb) return sendToMysql(ask, texts, checks);
  const all = [...checks.map((check, index) => failIf(check, FIRST_UNSAFE + index, "unsafe setting")), ...texts];
  const block = blockOf(product, all);
  try {
    return await (block.length < product.packetBytes / 2
      ? ask(block)
      : askEach(
          ask,
          all.map((text) => forMariadb(product, text)),
        ));
  } catch (error) {
    const number = numberOf(error) ?? 0;
    // In such a character set, MariaDB cannot parse the check itself.
    if (number === BAD_SQLSTATE) throw refusalOf(UNSAFE.indexOf(WIDE_CHARACTERS));
    throw refusalOf(number - FIRST_UNSAFE) ?? error;
  }
}

/** Runs one statement that needs no block. */
export function askOne(ask: Ask, product: Product, text: string): Promise<readonly Row[]> {
  return askEach(ask, product.isMariadb ? [forMariadb(product, text)] : forMysql(text));
}

/** The messages for a transaction of the application. With MariaDB that is a single block, because nothing may run in between. */
export function messagesOf(product: Product, statements: readonly Statement[]): string[] {
  const texts = textsOf(statements, product);
  if (!product.isMariadb) return texts.flatMap(forMysql);
  const block = blockOf(product, texts);
  requireRoom([block], packetLimitOf(product));
  return [block];
}

export function packetLimitOf({ packetBytes }: Pick<Product, "packetBytes">): PacketLimit {
  return { setting: "max_allowed_packet", bytes: packetBytes };
}

function textsOf(statements: readonly Statement[], product: Product): string[] {
  const texts = statements.map(String);
  requireRoom(texts, packetLimitOf(product));
  // With `completion_type`, a plain COMMIT or ROLLBACK would begin another transaction or close the connection.
  return texts.map((text) => (text === "commit" || text === "rollback" ? `${text} and no chain no release` : text));
}

/** A condition for each of the `UNSAFE` settings. */
function checksFor(texts: readonly string[]): string[] {
  return UNSAFE.map(({ holds, affects }) => (texts.some((text) => text.includes(affects)) ? holds : "false"));
}

function refusalOf(index: number): AyesError | undefined {
  const unsafe = UNSAFE[index];
  if (!unsafe) return undefined;
  const detail = `the database session has a value of ${unsafe.setting} with which Ayes cannot work`;
  return new AyesError("invalid", detail, { next: unsafe.next });
}

/** SET STATEMENT would undo what `limit` and `unlimit` do to the same variable. MariaDB stops the timer anyway once a block has begun. */
function blockOf(product: Product, texts: readonly string[]): string {
  const setsTimeouts = texts.some((text) => text.startsWith("set ") && text.includes("max_statement_time"));
  return `${overridesOf(product)}${setsTimeouts ? "" : UNTIMED} for begin not atomic ${texts.join("; ")}; end`;
}

function forMariadb(product: Product, text: string): string {
  return /^(?:if|set) /.test(text) ? blockOf(product, [text]) : `${overridesOf(product)}${UNTIMED} for ${text}`;
}

function overridesOf({ hasSnapshotSetting }: Product): string {
  return hasSnapshotSetting ? `${IN_MARIADB}, ${SNAPSHOT_SETTING} = 0` : IN_MARIADB;
}

/** SHOW takes no hints. */
function forMysql(text: string): string[] {
  if (text.startsWith("show ")) {
    const kept = "@ayes_rows = @@sql_select_limit, @ayes_big = @@sql_big_selects";
    const restore = "set sql_select_limit = @ayes_rows, sql_big_selects = @ayes_big";
    return [`set ${kept}, sql_select_limit = ${ALL_ROWS}, sql_big_selects = 1`, text, restore];
  }
  const hinted = (verb: string): string => `${verb} /*+ ${HINTS}${verb === "select" ? ` ${NO_TIME_LIMIT}` : ""} */`;
  return [text.replace(/^(?:select|insert|update|delete)\b/, hinted)];
}

/** MySQL has neither blocks nor IF outside of stored programs. */
async function sendToMysql(ask: Ask, texts: readonly string[], checks: readonly string[]): Promise<readonly Row[]> {
  let rows: readonly Row[] = [];
  let isAutocommit = false;
  for (const text of texts) {
    if (text === ON_PRIMARY) isAutocommit = await examine(ask, checks);
    else if (text !== END_READ) {
      const answer = await askEach(ask, forMysql(text));
      if (answer.length > 0) rows = answer;
    } else if (!isAutocommit) await ask("rollback and no chain no release");
  }
  return rows;
}

/** Throws what `ON_PRIMARY` refuses. Resolves with whether the session has `autocommit`. */
async function examine(ask: Ask, checks: readonly string[]): Promise<boolean> {
  const columns = [IS_READ_ONLY, "@@autocommit", ...checks].map((column, index) => `${column} as c${index}`);
  const [row = []] = await askEach(ask, forMysql(`select ${columns.join(", ")}`));
  const [readOnly, autocommit, ...unsafe] = row.map(Number);
  if (readOnly !== 0) throw Object.assign(new Error(READ_ONLY), { errno: SERVER_ERRORS.readOnly });
  const refusal = refusalOf(unsafe.indexOf(1));
  if (refusal) throw refusal;
  return autocommit === 1;
}

async function askEach(ask: Ask, texts: readonly string[]): Promise<readonly Row[]> {
  let rows: readonly Row[] = [];
  for (const text of texts) {
    const answer = await ask(text);
    if (answer.length > 0) rows = answer;
  }
  return rows;
}

/** The timeouts that end a transaction at its deadline. For the wait for a row's lock, zero does not mean "no limit". */
function timeoutsOf({ isMariadb }: Product, deadlineMs: number, lockMs?: number): [name: string, value: string][] {
  const milliseconds = Math.max(1, Math.ceil(deadlineMs));
  const seconds = Math.ceil(milliseconds / 1000);
  const atMost = (name: string, most: number, isZeroUnlimited = false): [string, string] => [
    name,
    `if(@@${name} between ${isZeroUnlimited ? 0.000001 : 0} and ${most}, @@${name}, ${most})`,
  ];
  const whole = ([name, value]: [string, string]): [string, string] => [name, `cast(${value} as unsigned)`];
  const locks = whole(atMost("innodb_lock_wait_timeout", Math.ceil((lockMs ?? lockMsOf(milliseconds)) / 1000)));
  // The last setting closes the connection of a frozen process, which releases its locks.
  if (isMariadb) {
    const idle = whole(atMost("idle_transaction_timeout", seconds, true));
    return [locks, atMost("max_statement_time", milliseconds / 1000, true), idle];
  }
  // MySQL's limit for statements covers only queries, so the wait for the lock of a table needs its own.
  const others = [atMost("max_execution_time", milliseconds, true), atMost("lock_wait_timeout", seconds)];
  return [locks, ...[...others, atMost("wait_timeout", seconds)].map(whole)];
}

/** Shortens the timeouts. User variables keep the former values and the new ones. */
export function limit(product: Product, deadlineMs: number, lockMs?: number): string {
  const assignments = timeoutsOf(product, deadlineMs, lockMs).map(
    ([name, value]) => `@ayes_${name} = @@${name}, @ayes_set_${name} = ${value}, ${name} = ${value}`,
  );
  return `set ${assignments.join(", ")}`;
}

/** Follows `limit`, and lets `unlimit` restore this timeout too. MySQL allows no shorter wait. */
export const BRIEF_LOCK_WAITS = "set innodb_lock_wait_timeout = 1, @ayes_set_innodb_lock_wait_timeout = 1";

/** Restores the timeouts that still have the value which `limit` has given them. */
export function unlimit(product: Product): string {
  const assignments = timeoutsOf(product, 0).map(
    ([name]) => `${name} = if(@@${name} = @ayes_set_${name}, @ayes_${name}, @@${name})`,
  );
  return `set ${assignments.join(", ")}`;
}
