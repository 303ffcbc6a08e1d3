/** MariaDB or MySQL as the database that decides for others: it commits its own work together with the outcome. */

import { AyesError, type Why } from "../../../api/errors.js";
import type { BranchOptions, Decision, Ending, Finding, Isolation } from "../../../api/participants.js";
import { Lazy } from "../../../async/lazy.js";
import {
  checkedId,
  DECISIONS_TABLE,
  type DecisionTable,
  decisionIn,
  newScope,
  outcomeIn,
  quotedId,
  RULED_OUT_S,
  SCOPE_ROW,
  VERDICT_MS,
} from "../../../participants/decision-rows.js";
import type { DecidingAdapter } from "../adapter.js";
import type { Connections } from "../connections.js";
import { findingsOf } from "./check.js";
import type { Connection, Server } from "./connection.js";
import { connectionsTo } from "./connections.js";
import { MysqlDecidingBranch } from "./deciding-branch.js";
import { explain } from "./errors.js";
import { MysqlJobs } from "./jobs/job-tables.js";
import { MysqlKeys } from "./key-tables.js";
import { MysqlLayout } from "./layout.js";
import { end } from "./prepared-transactions.js";
import { createDecisionTable, mayBeMissing, placeOf } from "./schema.js";
import { END_READ, limit, ON_PRIMARY, unlimit } from "./session.js";
import { listed } from "./xa/recover.js";

const NOW_MS = "floor(unix_timestamp(now(3)) * 1000)";
/** Rows that are deleted at once. */
const MANY = 1000;
/** The name of branches by which older versions decided. */
const DECIDES = "decides";

export class MysqlDecider implements DecidingAdapter<object> {
  readonly decides = true;
  readonly explain = (error: unknown): Why | undefined => this.keys.explain(error) ?? explain(error);
  readonly keys: MysqlKeys;
  readonly jobs: MysqlJobs;
  readonly connections: Connections;
  readonly layout: MysqlLayout;
  readonly #server: Server;
  readonly #log = new Lazy(() => this.#server.use(findLog));

  constructor(server: Server) {
    this.#server = server;
    this.connections = connectionsTo(server, (connection, statements) => this.keys.askOver(connection, statements));
    this.jobs = new MysqlJobs(server);
    this.layout = new MysqlLayout(server);
    this.keys = new MysqlKeys(server, async () => (await this.#log.get()).table.slice(0, -DECISIONS_TABLE.length));
  }

  async scope(): Promise<string> {
    return (await this.#log.get()).scope;
  }

  formerScope(): Promise<string | undefined> {
    return this.#server.use(async (connection) => {
      const { database } = connection;
      return database === undefined ? undefined : read(connection, placeOf(database) + DECISIONS_TABLE, SCOPE_ROW);
    });
  }

  async begin(txn: string, options: BranchOptions): Promise<MysqlDecidingBranch> {
    const { table } = await this.#log.get();
    checkedId(txn);
    return this.#server.open(options.deadlineMs, async (connection) => {
      const branch = new MysqlDecidingBranch({ connection, table, txn, verdict: () => this.verdict(txn) });
      await branch.begin(options);
      return branch;
    });
  }

  async verdict(txn: string): Promise<Ending> {
    const { table } = await this.#log.get();
    return this.#server.use(async (connection) => {
      await connection.send([ON_PRIMARY]);
      const known = await read(connection, table, txn);
      if (known === undefined) await ruleOut(connection, table, txn);
      return outcomeIn(table, txn, known ?? (await read(connection, table, txn)));
    });
  }

  async decisions(): Promise<Decision[]> {
    const { table, scope } = await this.#log.get();
    const rows = await this.#server.use(async (connection) => {
      await connection.send([ON_PRIMARY]);
      // The table was emptied or replaced, so the next use reads its scope again.
      if ((await read(connection, table, SCOPE_ROW)) !== scope) this.#log.reset();
      await endLeft(connection, scope, table);
      const query = `select txn, said from ${table} where said like 'committed%'`;
      return connection.send(["set transaction isolation level read committed", query, "rollback"]);
    });
    return rows.map(([txn, said]) => decisionIn(String(txn), String(said)));
  }

  /** Also forgets transactions that were ruled out long ago. */
  async forget(txns: readonly string[]): Promise<void> {
    const { table } = await this.#log.get();
    await this.#server.use(async (connection) => {
      // Found first and deleted by their keys: a search that deletes would lock the rows of commits under way.
      const query = `select txn from ${table} where said like 'aborted %'
        and cast(substring(said, 9) as unsigned) < ${NOW_MS} - ${RULED_OUT_S * 1000} limit ${MANY}`;
      const old = await connection.send([ON_PRIMARY, query, END_READ]);
      const keys = [...txns, ...old.map(([txn]) => String(txn))].map(quotedId);
      for (let from = 0; from < keys.length; from += MANY) {
        const some = keys.slice(from, from + MANY);
        // The join looks up each id. With a list of ids, the server scans a small table. The scan would wait for the row of the scope,
        // which a send in an open transaction locks, and would block all commits meanwhile.
        const deletion = `delete ${table} from (select ${some.join(" as txn union all select ")} as txn) forgotten
          straight_join ${table} force index (primary) on ${table}.txn = convert(forgotten.txn using ascii) collate ascii_bin`;
        await connection.send([deletion, "commit"]);
      }
    });
  }

  check(): Promise<Finding[]> {
    return findingsOf(this.#server, "decides");
  }

  isExhausted(): boolean {
    return this.#server.isExhausted;
  }
}

/** Finds the decision log with its scope, or creates it. */
async function findLog(connection: Connection): Promise<DecisionTable> {
  if (connection.database === undefined) {
    throw new AyesError("invalid", "the pool has no default database in which to keep the decision log", {
      next: "set the pool's `database` option",
    });
  }
  const place = placeOf(connection.database);
  const table = place + DECISIONS_TABLE;
  const found = await read(connection, table, SCOPE_ROW).catch(async (error) => {
    if (!mayBeMissing(error)) throw error;
    await createDecisionTable(connection, place);
  });
  if (found !== undefined) return { scope: found, table };
  await connection.send([
    ON_PRIMARY,
    `insert ignore into ${table} values (${quotedId(SCOPE_ROW)}, ${quotedId(newScope())})`,
    "commit",
  ]);
  return { scope: String(await read(connection, table, SCOPE_ROW)), table };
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
  const query = `select said from ${table} where txn = ${quotedId(key)}`;
  const [row] = await connection.send(["rollback", `set transaction isolation level ${level}`, query, "rollback"]);
  return row && String(row[0]);
}

/**
 * Ends what processes of older releases have left: they decide by XA, and after a crash of a server with a binary log such a commit
 * can be prepared again. All participants had voted yes by then. A participant of that name is told apart by the decision, which lists it.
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
  const insert = `insert ignore into ${table} values (${quotedId(txn)}, concat('aborted ', ${NOW_MS}))`;
  await connection.send([limit(connection, VERDICT_MS), insert, "commit", unlimit(connection)]);
}
