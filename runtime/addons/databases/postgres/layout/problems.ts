/** Refuses or reports tables that are not where the option `schema`, or its absence, would have them. */

import { AyesError } from "../../../../api/errors.js";
import { DECISIONS_TABLE } from "../../../../participants/decision-rows.js";
import { KEYS_TABLE } from "../../key-tables.js";
import { shellWord } from "../../layout.js";
import type { SchemaTool } from "../connection.js";
import { literalOf } from "../dialect.js";
import { DEFAULT_SCHEMA } from "../schema.js";
import type { Outdated } from "./outdated-functions.js";
import { DRIZZLE_TABLE, PRISMA_TABLE, type Runner, type Survey, straySchemas } from "./survey.js";

export function requireNotMoved({ markers, names, home }: Survey, schema: string | undefined): void {
  const marker = markers.find((one) => (schema === undefined ? one.isVisible : one.schema === home?.schema));
  if (!marker || names.length > 0) return;
  const detail = `the database has no tables of Ayes in the schema "${marker.schema}", because they were created in or moved to the schema "${marker.target}". Nothing was written`;
  throw new AyesError("invalid", detail, {
    next: `pass { schema: "${marker.target}" } to the adapter, or --schema ${marker.target} to a command`,
  });
}

/** A process that lacks the option or the search path of the others must not begin a second installation. */
export function requireNoOther({ tables, names, home }: Survey): void {
  const [other, ...more] = tables.filter(({ name }) => name === DECISIONS_TABLE).map(({ schema }) => schema);
  if (other === undefined || names.length > 0) return;
  const where = `in the schema "${other}"${more.length > 0 ? ` and in ${more.length} more` : ""}`;
  throw new AyesError("invalid", `the database has the tables of Ayes ${where}. Nothing was written`, {
    next: `pass { schema: "${other}" } to use them, or put that schema on the search_path. For a separate installation, pass another schema, such as "${home?.schema}". Commands take --schema`,
  });
}

/** A role that may write to the default installation can have used it before the role got its own schema, or it can be a new tenant. */
export function requireNoOtherOfRole(survey: Survey): void {
  const tables = survey.tables.filter(({ schema, mayWrite }) => schema === DEFAULT_SCHEMA && mayWrite);
  if (survey.roleHidesPublic) requireNoOther({ ...survey, tables });
}

export async function requireNoStrays(runner: Runner, schema: string, { tables }: Survey): Promise<void> {
  if (!tables.some((table) => table.isVisible && table.schema !== schema)) return;
  const { rows } = await runner.run(`select name, current_user::text as role,
    has_database_privilege(current_database(), 'create')::text as creates from (${straySchemas(schema)}) strays`);
  if (!rows[0]) return;
  const [from, role, mayCreate] = [String(rows[0].name), String(rows[0].role), rows[0].creates === "true"];
  const hasKeys = tables.some((table) => table.name === KEYS_TABLE && table.schema === from);
  const flags = [
    `--schema ${schema}`,
    // The role that runs the command may have another search path.
    from !== "public" && `--from ${shellWord(from)}`,
    !hasKeys && "--decisions-only",
    !mayCreate && `--grant ${shellWord(role)}`,
  ];
  const command = `ayes migrate --url "$DATABASE_URL" ${flags.filter(Boolean).join(" ")}`;
  const who = mayCreate ? "" : " with the URL of the database's owner";
  const detail = `the database has the tables of Ayes in the schema "${from}", not in "${schema}". Nothing was written`;
  throw new AyesError("invalid", detail, {
    next: `stop the processes that lack the option schema, and move the tables${who}: ${command}`,
  });
}

export async function requireAccess(runner: Runner, schema: string): Promise<void> {
  const { rows } = await runner.run(`select current_user::text as role from pg_namespace
    where nspname = ${literalOf(schema)} and not has_schema_privilege(oid, 'usage')`);
  if (!rows[0]) return;
  const role = String(rows[0].role);
  throw new AyesError("invalid", `the database does not let the role "${role}" use the schema "${schema}"`, {
    next: `have the owner of the schema run: ayes migrate --url URL --schema ${schema} --grant ${shellWord(role)}`,
  });
}

/** For an adapter without the option. Other schemas can belong to tenants or to other applications, so nothing is refused. */
export function warningsOf({ tables, home }: Survey, given: SchemaTool | undefined): string[] {
  const logs = tables.filter(({ name, isExplicit }) => name === DECISIONS_TABLE && isExplicit);
  if (!home || logs.some(({ schema }) => schema === home.schema)) return [];
  const here = `the database keeps the tables of Ayes in the schema "${home.schema}"`;
  if (logs[0]) {
    const other = logs[0].schema;
    return [
      `${here}, but it has another installation in the schema "${other}". The two share no keys or jobs. Pass { schema: "${other}" } to use the other one, or { schema: "${home.schema}" } to keep them apart without this warning`,
    ];
  }
  const isBeside = (name: string) => tables.some((table) => table.name === name && table.schema === home.schema);
  // Drizzle keeps its table in a schema of its own, and manages `public` by default.
  const hasDrizzle = home.schema === "public" && tables.some(({ name }) => name === DRIZZLE_TABLE);
  const migrated = isBeside(PRISMA_TABLE) ? "Prisma" : (hasDrizzle || isBeside(DRIZZLE_TABLE)) && "Drizzle";
  // A push creates no table of migrations, so there the client is the only sign of the tool.
  const tool = migrated || (home.schema === "public" && given);
  if (!tool) return [];
  return [
    `${here}, which ${tool} manages. Its migrations will report them as drift, and offer to drop them with all jobs. Pass { schema: "ayes" } to the adapter, and move existing tables with \`ayes migrate --url "$DATABASE_URL" --schema ayes\``,
  ];
}

/** An application replaces the functions by itself if its role may. */
export function outdatedWarnings(outdated: readonly Outdated[], schema: string | undefined): string[] {
  const kept = outdated.find(({ mayReplace }) => !mayReplace);
  if (!kept) return [];
  const command = `ayes migrate --url URL${schema === undefined ? "" : ` --schema ${schema}`}`;
  return [
    `the database has an outdated SQL function ${kept.name}, which this role may not replace. Jobs that are sent from SQL can fail or miss checks. Have the owner of the function run \`${command}\``,
  ];
}
