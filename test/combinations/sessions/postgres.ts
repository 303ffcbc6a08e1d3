/** PostgreSQL as the subject of the session cases. The application logs in as `web`, which is no superuser. */

import { Client as PgConnection } from "pg";
import { layoutOf } from "../../../runtime/addons/databases/layout.js";
import { messageOf, stateOf } from "../../../runtime/addons/databases/postgres/errors.js";
import { NO_POSTGRES, PostgresServer } from "../../servers/postgres-server.js";
import * as clients from "../postgres-clients.js";
import { POSTGRES_SETTINGS } from "./postgres-settings.js";
import type { Case, Stage, Subject } from "./subject.js";

const ROLES = "create role web login; create role staff; create role tenant; grant staff, tenant to web";

/** `tenant` has no privilege on the tables of Ayes, because they are created later. The trigger runs at the commit. */
const TABLES = `
  create table notes (id int primary key, owner text not null default current_user);
  alter table notes enable row level security;
  create policy own on notes using (owner = current_user);
  create table seats (id int unique deferrable initially deferred);
  create table seen (place serial, fact text);
  create function audit() returns trigger language plpgsql as
    $$begin insert into public.seen (fact) values ('audited as ' || current_user); return null; end$$;
  create constraint trigger audit after insert on seats initially deferred for each row execute function audit();
  create function become_tenant() returns void language plpgsql as $$begin set local role tenant; end$$;
  create schema annex;
  create table annex.notes (like notes including all);
  grant usage on schema annex to public;
  grant all on all tables in schema public, annex to public;
  grant all on all sequences in schema public to public`;
const FOR_STAFF =
  "grant usage on schema ayes to staff; grant all on all tables in schema public, ayes to staff; grant all on all sequences in schema public, ayes to staff";
const APPLICATION_TABLES = ["notes", "annex.notes", "seats", "seen"];

/** Ayes keeps one advisory lock for the life of a session, whose class is "ayes" in ASCII. */
const RECORD_SESSION = `insert into public.seen (fact) select concat_ws(', ', 'afterwards ' || current_user,
  (select string_agg(name || '=' || setting, ', ' order by name) from pg_settings
    where source in ('client', 'database', 'database user', 'session') and name not in ('transaction_isolation', 'transaction_read_only', 'transaction_deferrable')),
  (select string_agg('lock ' || objid, ', ') from pg_locks where locktype = 'advisory' and pid = pg_backend_pid() and classid <> ${0x61796573}),
  (select string_agg('table ' || relname, ', ') from pg_class where relnamespace = pg_my_temp_schema()),
  (select string_agg('channel ' || channel, ', ') from pg_listening_channels() channel))`;

export const POSTGRES: Subject = {
  skip: NO_POSTGRES,
  libraries: {
    pg: clients.pgClient,
    "postgres.js": clients.postgresJsClient,
    "Drizzle over pg": clients.drizzleOverPgClient,
    Kysely: clients.kyselyClient,
    Knex: clients.knexClient,
    TypeORM: clients.typeormClient,
    Prisma: clients.prismaClient,
  },
  setters: ["the pool", "the role", "the database", "SET", "SET LOCAL"],
  settings: POSTGRES_SETTINGS,
  start,
};

async function start(): Promise<Stage> {
  const server = await PostgresServer.start();
  const address = { ...server.options, user: "web", database: "first" };
  const second = { ...address, database: "second" };
  await runAll(server.options, [ROLES, "create database first owner web", "create database second owner web"]);
  await runAll(address, [TABLES]);
  await runAll(second, ["create table sales (id serial)"]);
  const owner = clients.pgClient({ address, connections: 2, decides: true });
  await layoutOf(owner.store())?.migrate({});
  await owner.close();
  await runAll(address, [FOR_STAFF]);

  const admin = new PgConnection({ ...server.options, database: "first" });
  await admin.connect();
  await admin.query("listen news");
  const notifications: unknown[] = [];
  admin.on("notification", ({ payload }) => notifications.push(payload));
  const prepared = async (): Promise<string[]> =>
    (await admin.query("select gid from pg_prepared_xacts")).rows.map(({ gid }) => gid);
  return {
    second: { driver: clients.pgClient, address: second, write: "insert into sales default values" },
    async arrange(one) {
      // A case that has failed must not block the next one with its locks.
      for (const gid of await prepared()) await admin.query(`rollback prepared '${gid}'`).catch(() => undefined);
      await admin.query(APPLICATION_TABLES.map((table) => `delete from ${table}`).join("; "));
      await admin.query(
        ["alter role web in database first reset all", "alter database first reset all", ...defaultsOf(one)].join("; "),
      );
      notifications.length = 0;
      const variables = one.setter === "the pool" ? one.setting.variables : undefined;
      return {
        options: { address, variables },
        first: one.setter.startsWith("SET") ? assignments(one.setter, one) : [],
      };
    },
    outside: (text) => admin.query(text),
    recordSession: RECORD_SESSION,
    async effects() {
      const tables = ["notes", "annex.notes", "seats"].map((table) => `select * from ${table} order by id`);
      const rows: unknown[] = [];
      // The server sends pending notifications before it ends the response to a query.
      for (const query of [...tables, "select fact from seen order by place"])
        rows.push((await admin.query(query)).rows);
      return { rows, notifications: [...notifications] };
    },
    prepared,
    describe: (error) => ({ code: stateOf(error), message: messageOf(error) }),
    stop: () => admin.end().finally(() => server.stop()),
  };
}

function defaultsOf(one: Case): string[] {
  if (one.setter === "the database") return assignments("alter database first set", one);
  return one.setter === "the role" ? assignments("alter role web in database first set", one) : [];
}

/** In quotes, a `search_path` would be a single name. */
function assignments(command: string, { setting }: Case): string[] {
  return Object.entries(setting.variables ?? {}).map(
    ([name, value]) => `${command} ${name} = ${name === "search_path" ? value : `'${value}'`}`,
  );
}

async function runAll(address: object, texts: readonly string[]): Promise<void> {
  const connection = new PgConnection(address);
  await connection.connect();
  for (const text of texts) await connection.query(text);
  await connection.end();
}
