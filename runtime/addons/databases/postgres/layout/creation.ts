/** Finds and creates tables when an application needs them. A role that may not create them gets the SQL in an error. */

import { AyesError } from "../../../../api/errors.js";
import { DECISIONS_TABLE, MissingTable } from "../../../../participants/decision-rows.js";
import { JOBS_TABLE } from "../../jobs/layout.js";
import { CHANGES_TABLE } from "../../key-tables.js";
import { migrationAdvice, shellWord } from "../../layout.js";
import { type Database, inTransaction, onPrimary } from "../connection.js";
import { explain, messageOf } from "../errors.js";
import { jobTablesIn } from "../jobs/schema.js";
import { locking } from "../keys/advisory-locks.js";
import { CREATE_MS, decisionTableIn, keyTablesIn, sendAliasIn, TABLES } from "../schema.js";
import type { PostgresLayout } from "./layout.js";
import { requireNoOtherOfRole } from "./problems.js";
import { LOCK } from "./script.js";
import { surveyOf } from "./survey.js";

function placeQuery(schema: string | undefined, table: string): string {
  return `select format('%I.', n.nspname) as place from pg_class c join pg_namespace n on n.oid = c.relnamespace
    where c.oid = to_regclass('${schema === undefined ? "" : `"${schema}".`}${table}')`;
}

/** Resolves with the qualifier of a table, if the schema has it, or without a schema the search path. */
export async function findPlace(
  database: Database<unknown>,
  schema: string | undefined,
  table: string,
): Promise<string | undefined> {
  const { rows } = await database.run(placeQuery(schema, table));
  return rows[0] && String(rows[0].place);
}

/** Resolves with the qualified name of the table. */
export async function findDecisionTable(
  database: Database<unknown>,
  schema: string | undefined,
): Promise<string | undefined> {
  const { rows } = await database.run(onPrimary(placeQuery(schema, DECISIONS_TABLE)));
  return rows[0] && rows[0].place + DECISIONS_TABLE;
}

export async function createDecisionTable(database: Database<unknown>, layout: PostgresLayout): Promise<string> {
  const { schema } = layout;
  const place = schema === undefined ? "" : `"${schema}".`;
  const create = decisionTableIn(place, layout.replacesPublic);
  if (schema === undefined) requireNoOtherOfRole(await surveyOf(database, schema));
  const creating = schema === undefined ? database.run(create) : layout.install({ decisionsOnly: true });
  const refusal = await creating.then(
    () => undefined,
    (error: unknown) => error,
  );
  // Another process may have been faster.
  const table = await findDecisionTable(database, schema);
  if (table !== undefined) return table;
  if (explain(refusal) || refusal instanceof AyesError) throw refusal;
  const detail = `the database has no table ${DECISIONS_TABLE}, and Ayes could not create it: ${messageOf(refusal)}`;
  const role = await roleIn(database);
  const ofSchema = [`create schema if not exists "${schema}"`, `grant usage on schema "${schema}" to ${role.quoted}`];
  const grant = `grant all on ${place}${DECISIONS_TABLE} to ${role.quoted}`;
  const statements = [...(schema === undefined ? [] : ofSchema), create, grant];
  throw new MissingTable(detail, adviceFor(role, schema) + statements.join("; "));
}

/** Creates all tables or none, in one process at a time. With a schema, that includes the tables for jobs. */
export async function createKeyTables(
  database: Database<unknown>,
  layout: PostgresLayout,
  place: string,
): Promise<void> {
  const statements = [locking([LOCK]), ...keyTablesIn(place)];
  try {
    if (layout.schema !== undefined) await layout.install();
    else await inTransaction(database, "make", CREATE_MS, (session) => session.commit(statements));
  } catch (error) {
    if (explain(error) || error instanceof AyesError) throw error;
    // This refuses with a better reason if the tables were moved since this process started.
    await layout.check();
    const detail = `the database has no tables for keys and jobs, and Ayes could not create them: ${messageOf(error)}`;
    const next = adviceFor(await roleIn(database), layout.schema) + (await keyMigration(database, layout));
    throw new AyesError("invalid", detail, { next });
  }
}

/** The SQL for all tables but the decision log. It lets the role of the application use what another role creates. */
export async function keyMigration(database: Database<unknown>, { schema }: PostgresLayout): Promise<string> {
  const { place = "" } = (await surveyOf(database, schema)).home ?? {};
  const { quoted } = await roleIn(database);
  const tables = TABLES.filter((table) => table !== DECISIONS_TABLE).map((table) => place + table);
  return [
    ...keyTablesIn(place),
    ...jobTablesIn(place),
    ...(schema === undefined ? [] : sendAliasIn(place)),
    `grant all on ${tables.join(", ")} to ${quoted}`,
    `grant all on sequence ${place}${CHANGES_TABLE}_number_seq, ${place}${JOBS_TABLE}_number_seq to ${quoted}`,
  ].join("; ");
}

type Role = { name: string; quoted: string };

async function roleIn(database: Database<unknown>): Promise<Role> {
  const { rows } = await database.run("select current_user::text as name, quote_ident(current_user) as quoted");
  return { name: String(rows[0]?.name), quoted: String(rows[0]?.quoted) };
}

function adviceFor({ name }: Role, schema: string | undefined): string {
  const grant = ` --grant ${shellWord(name)}`;
  if (schema === undefined) return migrationAdvice(grant, "the owner of the schema");
  return migrationAdvice(` --schema ${schema}${grant}`, "the owner of the database");
}
