/** MariaDB or MySQL as the database that decides for others: it commits its own work together with the outcome. */

import { AyesError, type Why } from "../../api/errors.js";
import type { BranchOptions, Decision, Ending, Finding, Isolation } from "../../api/participants.js";
import type { DecidingAdapter } from "../database/adapter.js";
import {
  DECISIONS_TABLE,
  decisionIn,
  MissingTable,
  newScope,
  RULED_OUT_S,
  SCOPE_ROW,
} from "../database/decision-rows.js";
import { findingsOf } from "./check.js";
import { type Connection, ON_PRIMARY, type Server } from "./connection.js";
import { MysqlDecidingBranch } from "./deciding-branch.js";
import { explain, numberOf, SERVER_ERRORS } from "./errors.js";
import { MysqlKeys } from "./key-tables.js";
import { end, limit, unlimit } from "./prepared-transactions.js";
import { listed } from "./xa/recover.js";

/** How long a question waits for a commit that is under way. */
const PATIENCE_MS = 5000;
const NOW_MS = "floor(unix_timestamp(now(3)) * 1000)";
const COLUMNS =
  "txn varchar(64) character set ascii collate ascii_bin primary key, said text character set ascii not null";
/** Rows that are deleted at once. */
const MANY = 1000;
/** The name of branches by which older versions decided. */
const DECIDES = "decides";
const KEY = /^[\w-]{1,64}$/;

/** `table` with its database, since a function may use another one. */
type Group = { scope: string; table: string };

export class MysqlDecider implements DecidingAdapter<object> {
  readonly decides = true;
  readonly explain = (error: unknown): Why | undefined => this.keys.explain(error) ?? explain(error);
  readonly keys: MysqlKeys;
  readonly #server: Server;
  #group: Promise<Group> | undefined;

  constructor(server: Server) {
    this.#server = server;
    this.keys = new MysqlKeys(server, async () => (await this.#known()).table.slice(0, -DECISIONS_TABLE.length));
  }

  async scope(): Promise<string> {
    return (await this.#known()).scope;
  }

  formerScope(): Promise<string | undefined> {
    return this.#server.use(async (connection) => {
      const [row] = await connection.ask("select database()");
      return typeof row?.[0] === "string" ? read(connection, tableIn(row[0]), SCOPE_ROW) : undefined;
    });
  }

  async begin(txn: string, options: BranchOptions): Promise<MysqlDecidingBranch> {
    const { table } = await this.#known();
    quoted(txn);
    return this.#server.open(options.deadlineMs, async (connection) => {
      const branch = new MysqlDecidingBranch({ connection, table, txn, verdict: () => this.verdict(txn) });
      await branch.begin(options);
      return branch;
    });
  }

  async verdict(txn: string): Promise<Ending> {
    const { table } = await this.#known();
    return this.#server.use(async (connection) => {
      await connection.send([ON_PRIMARY]);
      const known = await read(connection, table, txn);
      if (known === undefined) await ruleOut(connection, table, txn);
      const said = known ?? (await read(connection, table, txn));
      if (said === undefined)
        throw new AyesError("unavailable", `the outcome of transaction ${txn} could not be read from ${table}`);
      return decisionIn(txn, said).outcome;
    });
  }

  async decisions(): Promise<Decision[]> {
    const { table, scope } = await this.#known();
    const rows = await this.#server.use(async (connection) => {
      await connection.send([ON_PRIMARY]);
      // The table was emptied or replaced, so the next use reads its scope again.
      if ((await read(connection, table, SCOPE_ROW)) !== scope) this.#group = undefined;
      await endLeft(connection, scope, table);
      const query = `select txn, said from ${table} where said like 'committed%'`;
      return connection.send(["set transaction isolation level read committed", query, "rollback"]);
    });
    return rows.map(([txn, said]) => decisionIn(String(txn), String(said)));
  }

  /** Also forgets transactions that were ruled out long ago. */
  async forget(txns: readonly string[]): Promise<void> {
    const { table } = await this.#known();
    await this.#server.use(async (connection) => {
      await connection.send([ON_PRIMARY]);
      // Found first and deleted by their keys: a search that deletes would lock the rows of commits under way.
      const old = await connection.ask(`select txn from ${table} where said like 'aborted %'
        and cast(substring(said, 9) as unsigned) < ${NOW_MS} - ${RULED_OUT_S * 1000} limit ${MANY}`);
      const keys = [...txns, ...old.map(([txn]) => String(txn))].map(quoted);
      for (let from = 0; from < keys.length; from += MANY) {
        await connection.send([`delete from ${table} where txn in (${keys.slice(from, from + MANY)})`, "commit"]);
      }
    });
  }

  check(): Promise<Finding[]> {
    return this.#server.use((connection) => findingsOf(connection, "decides"));
  }

  isExhausted(): boolean {
    return this.#server.isExhausted;
  }

  #known(): Promise<Group> {
    this.#group ??= this.#server.use(groupOf).catch((error) => {
      this.#group = undefined;
      throw error;
    });
    return this.#group;
  }
}

/** Finds the group that this database decides for, or makes it. */
async function groupOf(connection: Connection): Promise<Group> {
  const [row] = await connection.ask("select database()");
  if (typeof row?.[0] !== "string") {
    throw new AyesError("invalid", "the pool has no default database in which to keep the decision log", {
      next: "set the pool's `database` option",
    });
  }
  const table = tableIn(row[0]);
  const found = await read(connection, table, SCOPE_ROW).catch(async (error) => {
    // A user with privileges on single tables is not told that a table is missing.
    if (![SERVER_ERRORS.noSuchTable, ...SERVER_ERRORS.mayNotCreate].includes(numberOf(error) ?? 0)) throw error;
    await makeTable(connection, table);
  });
  if (found !== undefined) return { scope: found, table };
  await connection.send([
    ON_PRIMARY,
    `insert ignore into ${table} values (${quoted(SCOPE_ROW)}, ${quoted(newScope())})`,
    "commit",
  ]);
  return { scope: String(await read(connection, table, SCOPE_ROW)), table };
}

function tableIn(database: string): string {
  return `\`${database.replaceAll("`", "``")}\`.${DECISIONS_TABLE}`;
}

async function makeTable(connection: Connection, table: string): Promise<void> {
  const create = `create table if not exists ${table} (${COLUMNS}) engine = innodb`;
  await connection.ask(create).catch((error) => {
    if (!SERVER_ERRORS.mayNotCreate.includes(numberOf(error) ?? 0)) throw error;
    throw new MissingTable(
      `the user lacks the privilege to create the table ${DECISIONS_TABLE}`,
      `run this SQL as an administrator: ${create}`,
    );
  });
}

/**
 * The default isolation level of the server may show a decision that is not committed, so the level is explicit. Without
 * `autocommit`, the rollbacks keep a snapshot from outliving its query.
 */
async function read(
  connection: Connection,
  table: string,
  key: string,
  level: Isolation = "read committed",
): Promise<string | undefined> {
  const query = `select said from ${table} where txn = ${quoted(key)}`;
  const [row] = await connection.send(["rollback", `set transaction isolation level ${level}`, query, "rollback"]);
  return row && String(row[0]);
}

/**
 * Ends what programs of older versions have left: they decide by XA, and after a crash of a server with a binary log such a commit
 * can be a promise again. All stores had promised by then. A store of that name is told apart by its own promise.
 */
async function endLeft(connection: Connection, scope: string, table: string): Promise<void> {
  if (!connection.isMariadb) return;
  const left = (await listed(connection, scope)).filter(({ store }) => store === DECIDES);
  for (const branch of left) {
    const said = await read(connection, table, branch.txn, "read uncommitted");
    if (said === undefined) continue;
    const { outcome, stores } = decisionIn(branch.txn, said);
    if (outcome === "committed" && !stores.includes(DECIDES))
      await end(connection, branch, "committed").catch(() => undefined);
  }
}

/** Writes that it was aborted, unless its commit is there first. It waits for one that is under way. */
async function ruleOut(connection: Connection, table: string, txn: string): Promise<void> {
  const insert = `insert ignore into ${table} values (${quoted(txn)}, concat('aborted ', ${NOW_MS}))`;
  await connection.send([limit(connection, PATIENCE_MS), insert, "commit", unlimit(connection)]);
}

function quoted(key: string): string {
  if (!KEY.test(key)) throw new AyesError("invalid", `${JSON.stringify(key)} is not a valid transaction id`);
  return `'${key}'`;
}
