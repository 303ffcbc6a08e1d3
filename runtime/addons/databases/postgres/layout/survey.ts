/** Finds our tables, and those of migration tools, in all schemas of a database. It reads only the catalog, which needs no privilege. */

import { DECISIONS_TABLE } from "../../../../participants/decision-rows.js";
import { KEYS_TABLE } from "../../key-tables.js";
import type { Database } from "../connection.js";
import { literalOf } from "../dialect.js";
import { DEFAULT_SCHEMA, EXPLICIT_NOTE, TABLES } from "../schema.js";

export const PRISMA_TABLE = "_prisma_migrations";
export const DRIZZLE_TABLE = "__drizzle_migrations";

export type Runner = Pick<Database<unknown>, "run">;

/** `place` is the qualifier before a name in the schema, quoted as the server quotes it. */
export type Schema = { schema: string; place: string };
export type Found = Schema & { name: string; isVisible: boolean; note: string | undefined };

export type Survey = {
  tables: readonly Found[];
  /** What a move has left behind. The note is the name of the new schema. */
  markers: readonly Found[];
  /** Where the key tables are or would be created. Undefined if the search path has no usable schema. */
  home: Schema | undefined;
  /** Where the decision log is or would be created. */
  decisions: Schema | undefined;
  /** The names of our tables that exist there. */
  names: readonly string[];
};

const NAMES = [...TABLES, PRISMA_TABLE, DRIZZLE_TABLE];

export function listOf(names: readonly string[]): string {
  return `(${names.map((name) => `'${name}'`).join(", ")})`;
}

export async function surveyOf(runner: Runner, schema: string | undefined): Promise<Survey> {
  const own = schema === undefined ? "current_schema()" : literalOf(schema);
  const { rows } =
    await runner.run(`select kind, name::text, schema::text, quote_ident(schema) as quoted, visible::text, note from (
      select 'table' as kind, relname as name, nspname as schema, pg_table_is_visible(c.oid) as visible, obj_description(c.oid, 'pg_class') as note
        from pg_class c join pg_namespace n on n.oid = relnamespace where relname in ${listOf(NAMES)}
      union all select 'marker', typname, nspname, pg_type_is_visible(t.oid), obj_description(t.oid, 'pg_type')
        from pg_type t join pg_namespace n on n.oid = typnamespace where typname = '${DECISIONS_TABLE}' and typtype = 'd'
      union all select 'own', '', ${own}, true, null) found where schema is not null order by schema`);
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
  return { tables, markers: ofKind("marker"), home, decisions, names: TABLES.filter(has) };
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
  if (marker) return marker.note === DEFAULT_SCHEMA ? DEFAULT_SCHEMA : undefined;
  if (home?.schema !== "public") return undefined;
  if (tables.some(({ name }) => name === DECISIONS_TABLE)) return DEFAULT_SCHEMA;
  const { rows } = await runner.run("select current_user::text as role");
  return rows[0]?.role === DEFAULT_SCHEMA ? undefined : DEFAULT_SCHEMA;
}

function foundIn({ name, schema, quoted, visible, note }: Readonly<Record<string, unknown>>): Found {
  const where = { schema: String(schema), place: `${quoted}.` };
  return { ...where, name: String(name), isVisible: visible === "true", note: note ? String(note) : undefined };
}

/**
 * Selects the schemas whose tables belong into `schema`: those on the search path, or `from`. Tables that `schema` has too belong to
 * another installation. So do those that were created with the option, and are on the search path only because a role has their schema's name.
 */
export function straySchemas(schema: string, from?: string): string {
  const isOfOption = `exists (select from pg_class d where d.relnamespace = n.oid and d.relname = '${DECISIONS_TABLE}'
        and obj_description(d.oid, 'pg_class') = '${EXPLICIT_NOTE}')`;
  const isSource =
    from === undefined
      ? `pg_table_is_visible(c.oid)\n      and not (nspname = current_user and ${isOfOption})`
      : `nspname = ${literalOf(from)}`;
  return `select distinct nspname::text as name from pg_class c join pg_namespace n on n.oid = relnamespace
    where relname in ${listOf([DECISIONS_TABLE, KEYS_TABLE])} and ${isSource}
      and not exists (select from pg_tables a join pg_tables b using (tablename)
        where a.schemaname = nspname and b.schemaname = ${literalOf(schema)} and tablename in ${listOf(TABLES)})`;
}
