/** Finds our tables, and those of migration tools, in all schemas of a database. It reads only the catalog, which needs no privilege. */

import { DECISIONS_TABLE } from "../../../../participants/decision-rows.js";
import { KEYS_TABLE } from "../../key-tables.js";
import type { Database } from "../connection.js";
import { literalOf } from "../dialect.js";
import { SEND_FUNCTION } from "../jobs/send-functions.js";
import { DEFAULT_KEY, DEFAULT_SCHEMA, SEND_ALIAS, TABLES } from "../schema.js";

export const PRISMA_TABLE = "_prisma_migrations";
export const DRIZZLE_TABLE = "__drizzle_migrations";

export type Runner = Pick<Database<unknown>, "run">;

/** `place` is the qualifier before a name in the schema, quoted as the server quotes it. */
export type Schema = { schema: string; place: string };
/** `isExplicit`: the option or its default has chosen the schema, and not a search path. */
export type Found = Schema & { name: string; isVisible: boolean; isExplicit: boolean; mayWrite: boolean };
/** The installation that would be in `schema` is in `target`. */
type Marker = { schema: string; isVisible: boolean; target: string };

export type Survey = {
  tables: readonly Found[];
  /** One for each schema that a move has left, and one for `public` if the default has replaced that schema. */
  markers: readonly Marker[];
  /** Whether the search path begins with the schema that has the role's name, and includes `public`. */
  roleHidesPublic: boolean;
  /** Where the key tables are or would be created. Undefined if the search path has no usable schema. */
  home: Schema | undefined;
  /** Where the decision log is or would be created. */
  decisions: Schema | undefined;
  /** The names of our tables that exist there. */
  names: readonly string[];
};

const NAMES = [...TABLES, PRISMA_TABLE, DRIZZLE_TABLE];

/** The schema that a row `t` of `pg_type` names. Releases up to 0.12.0 have put it into a comment. */
export const MOVED_TO = "coalesce(split_part(typdefault, chr(39), 2), obj_description(t.oid, 'pg_type'))";
const HAS_PUBLIC = "'public' = any(current_schemas(false))";
const IS_DEFAULT = `exists (select from pg_constraint where connamespace = n.oid and conname = '${DEFAULT_KEY}')`;
/** A condition on the schema `n`. An installation on the search path has no alias. */
const IS_EXPLICIT = `(${IS_DEFAULT} or exists (select from pg_proc
        where pronamespace = n.oid and proname = '${SEND_ALIAS}' and strpos(prosrc, '${SEND_FUNCTION}') > 0))`;

export function listOf(names: readonly string[]): string {
  return `(${names.map((name) => `'${name}'`).join(", ")})`;
}

export async function surveyOf(runner: Runner, schema: string | undefined): Promise<Survey> {
  const own = schema === undefined ? "current_schema()" : literalOf(schema);
  const { rows } =
    await runner.run(`select kind, name::text, schema::text, quote_ident(schema) as quoted, visible::text, explicit::text, writable::text,
      target::text, (current_schema() = current_user and ${HAS_PUBLIC})::text as hides from (
      select 'table' as kind, relname as name, nspname as schema, pg_table_is_visible(c.oid) as visible, ${IS_EXPLICIT} as explicit,
          has_table_privilege(c.oid, 'insert') as writable, null as target
        from pg_class c join pg_namespace n on n.oid = relnamespace where relname in ${listOf(NAMES)}
      union all select 'marker', typname, nspname, pg_type_is_visible(t.oid), null, null, ${MOVED_TO}
        from pg_type t join pg_namespace n on n.oid = typnamespace where typname = '${DECISIONS_TABLE}' and typtype = 'd'
      union all select 'marker', conname, 'public',
          ${HAS_PUBLIC} and (current_schema() <> current_user or has_table_privilege(conrelid, 'insert')), null, null, nspname::text
        from pg_constraint join pg_namespace n on n.oid = connamespace where conname = '${DEFAULT_KEY}'
      union all select 'own', '', ${own}, true, null, null, null) found where schema is not null order by name, schema`);
  const ofKind = (kind: string) => rows.filter((row) => row.kind === kind).map(foundIn);
  const tables = ofKind("table");
  const used = (name: string) =>
    schema === undefined ? tables.find((table) => table.name === name && table.isVisible) : undefined;
  const decisions = used(DECISIONS_TABLE) ?? ofKind("own")[0];
  const home = used(KEYS_TABLE) ?? decisions;
  const has = (name: string) => {
    const { schema } = (name === DECISIONS_TABLE ? decisions : home) ?? {};
    return tables.some((table) => table.name === name && table.schema === schema);
  };
  const markers = rows.filter(({ kind }) => kind === "marker").map((row) => markerIn(row, tables));
  return { tables, markers, roleHidesPublic: rows[0]?.hides === "true", home, decisions, names: TABLES.filter(has) };
}

/**
 * The schema of an adapter without the option. It is undefined if the search path has an installation, or begins with a schema other than
 * `public`, which may belong to a tenant. For a role named like the default, that schema would hide the role's tables in `public`.
 * Next to another installation, that role gets the default too, which `requireNoOther` then refuses to create.
 */
export async function defaultSchemaIn(runner: Runner): Promise<string | undefined> {
  const { tables, names, markers, home } = await surveyOf(runner, undefined);
  if (names.length > 0) return undefined;
  // The marker stands for an installation that would otherwise be on the search path.
  const marker = markers.find(({ isVisible }) => isVisible);
  if (marker) return marker.target === DEFAULT_SCHEMA ? DEFAULT_SCHEMA : undefined;
  if (home?.schema !== "public") return undefined;
  if (tables.some(({ name }) => name === DECISIONS_TABLE)) return DEFAULT_SCHEMA;
  const { rows } = await runner.run("select current_user::text as role");
  return rows[0]?.role === DEFAULT_SCHEMA ? undefined : DEFAULT_SCHEMA;
}

function foundIn({ name, schema, quoted, visible, explicit, writable }: Readonly<Record<string, unknown>>): Found {
  const where = { schema: String(schema), place: `${quoted}.`, name: String(name) };
  return { ...where, isVisible: visible === "true", isExplicit: explicit === "true", mayWrite: writable === "true" };
}

/** If a restore has dropped the comment with the target, the tables show it. Only the default schema is used without the option. */
function markerIn({ schema, visible, target }: Readonly<Record<string, unknown>>, tables: readonly Found[]): Marker {
  const schemas = tables.filter(({ name }) => name === DECISIONS_TABLE).map((table) => table.schema);
  const found = schemas.includes(DEFAULT_SCHEMA) ? DEFAULT_SCHEMA : (schemas[0] ?? DEFAULT_SCHEMA);
  return { schema: String(schema), isVisible: visible === "true", target: String(target ?? found) };
}

/**
 * Selects the schemas whose tables belong into `schema`: those on the search path, or `from`. Tables that `schema` has too belong to
 * another installation. So do those that were created with the option, and are on the search path only because a role has their schema's name.
 */
export function straySchemas(schema: string, from?: string): string {
  const isSource =
    from === undefined
      ? `pg_table_is_visible(c.oid)\n      and not (nspname = current_user and ${IS_EXPLICIT})`
      : `nspname = ${literalOf(from)}`;
  return `select distinct nspname::text as name from pg_class c join pg_namespace n on n.oid = relnamespace
    where relname in ${listOf([DECISIONS_TABLE, KEYS_TABLE])} and ${isSource}
      and not exists (select from pg_tables a join pg_tables b using (tablename)
        where a.schemaname = nspname and b.schemaname = ${literalOf(schema)} and tablename in ${listOf(TABLES)})`;
}
