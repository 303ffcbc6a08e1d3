/** MariaDB and MySQL as subjects of the session cases. The application's user is no administrator. */

import { createConnection } from "mysql2/promise";
import { layoutOf } from "../../../runtime/addons/databases/layout.js";
import { numberOf } from "../../../runtime/addons/databases/mysql/errors.js";
import { reasonIn } from "../../../runtime/participants/error-causes.js";
import { MariadbServer, NO_MARIADB } from "../../servers/mariadb-server.js";
import { MysqlServer, NO_MYSQL } from "../../servers/mysql-server.js";
import * as clients from "../mysql-clients.js";
import { mysqlSettings, type Product } from "./mysql-settings.js";
import type { Stage, Subject } from "./subject.js";

const TABLES = `create database first; create database second; create database annex;
  create table first.notes (id int primary key); create table annex.notes like first.notes;
  create table first.seen (place serial, fact text character set utf8mb4); create table second.sales (id serial);
  create user web@localhost;
  grant all on first.* to web@localhost; grant all on second.* to web@localhost; grant all on annex.* to web@localhost`;
const QUERIES = [
  "select id from first.notes",
  "select id from annex.notes",
  "select fact from first.seen order by place",
];

export function mysqlSubject(product: Product): Subject {
  return {
    skip: product === "MariaDB" ? NO_MARIADB : NO_MYSQL,
    libraries: {
      mysql2: clients.mysql2Client,
      mariadb: clients.mariadbClient,
      "Kysely over mysql2 with callbacks": clients.kyselyOverMysql2Client,
      "Drizzle over mysql2": clients.drizzleOverMysql2Client,
    },
    setters: ["the server", "the pool", "SET"],
    settings: mysqlSettings(product),
    start: () => start(product),
  };
}

/** Records every variable that some setting changes, and those that Ayes may change. */
function recordingOf(product: Product): string {
  const names = mysqlSettings(product).flatMap(({ variables = {} }) => Object.keys(variables));
  const variables = names.map((name) => (name === "names" ? "@@collation_connection" : `@@${name}`));
  const facts = [
    "database()",
    "@basket",
    "is_used_lock('basket') = connection_id()",
    "@@sql_big_selects",
    ...variables,
  ];
  return `insert into first.seen (fact) values (concat_ws(', ', 'afterwards', ${facts.join(", ")}))`;
}

async function start(product: Product): Promise<Stage> {
  const server = await (product === "MariaDB" ? MariadbServer : MysqlServer).start();
  const admin = await createConnection({ ...server.options, multipleStatements: true });
  const rowsOf = async (text: string) => (await admin.query(text))[0] as Record<string, unknown>[];
  await admin.query(TABLES);
  if (product === "MySQL") await admin.query("grant xa_recover_admin on *.* to web@localhost");
  const address = { ...server.options, user: "web", database: "first" };
  const owner = clients.mysql2Client({ address, connections: 2, decides: true });
  await layoutOf(owner.store())?.migrate({});
  await owner.close();
  let changed: string[] = [];
  return {
    second: {
      driver: clients.mysql2Client,
      address: { ...address, database: "second" },
      write: "insert into sales values ()",
    },
    async arrange({ setter, setting: { variables = {} } }) {
      await admin.query("delete from first.notes; delete from annex.notes; delete from first.seen");
      for (const name of changed) await admin.query(`set global ${name} = ${name === "autocommit" ? 1 : "default"}`);
      changed = setter === "the server" ? Object.keys(variables) : [];
      if (setter === "the server") await admin.query(clients.assignmentsOf(variables, "global").join("; "));
      // The server closes a connection a moment after its client, and only then releases its lock.
      await admin.query("do get_lock('basket', 60); do release_lock('basket')");
      return {
        options: { address, variables: setter === "the pool" ? variables : undefined },
        first: setter === "SET" ? clients.assignmentsOf(variables) : [],
      };
    },
    outside: (text) => admin.query(text),
    recordSession: recordingOf(product),
    effects: () => Promise.all(QUERIES.map(rowsOf)),
    prepared: async () => (await rowsOf("xa recover")).map(({ data }) => String(data)),
    describe: (error) => ({ code: numberOf(error), message: reasonIn(error) }),
    stop: () => admin.end().finally(() => server.stop()),
  };
}
