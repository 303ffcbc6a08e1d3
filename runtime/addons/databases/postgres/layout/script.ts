/**
 * The migration of PostgreSQL as one DO block. A single statement is atomic in psql and in every migration tool, with or without a
 * transaction around it. Each step first looks for its objects, because even `create index if not exists` would block writers.
 */

import { DECISIONS_TABLE } from "../../../../participants/decision-rows.js";
import { JOB_TABLES, MIGRATIONS_TABLE } from "../../jobs/layout.js";
import { CHANGES_TABLE, KEYS_TABLE } from "../../key-tables.js";
import { LAYOUT_VERSION, type MigrationOptions } from "../../layout.js";
import { literalOf } from "../dialect.js";
import { addColumnsIn, hasColumnsIn, JOB_FUNCTIONS, jobFunctionsIn, jobTablesIn } from "../jobs/schema.js";
import { SEND_FUNCTION } from "../jobs/send-functions.js";
import { dollarQuoted } from "../jobs/stored-function.js";
import { ORDER_LOCKS } from "../keys/advisory-locks.js";
import {
  DEFAULT_KEY,
  DEFAULT_SCHEMA,
  decisionTableIn,
  FUNCTION_NAME,
  keyTablesIn,
  SEND_ALIAS,
  sendAliasIn,
  TABLES,
  writeFunctionIn,
} from "../schema.js";
import { replacingOutdated } from "./outdated-functions.js";
import { MOVED_TO, type Schema, straySchemas } from "./survey.js";
import { droppingIn } from "./unsafe-insert.js";

export type Plan = MigrationOptions & {
  home: Schema;
  decisions: Schema;
  /** Whether the schema is the option or its default, and not taken from the search path. */
  isExplicit: boolean;
  /** Whether tables on the search path are moved into the schema. An application never moves them. */
  moves: boolean;
  /** Whether the schema was chosen in place of `public`. */
  replacesPublic: boolean;
  /** Whether columns are added and functions replaced. An application does both separately, because its role may be allowed neither. */
  alters: boolean;
};

/** Only one process at a time creates tables, in all releases. */
export const LOCK: string = `pg_advisory_xact_lock(${ORDER_LOCKS}, 1)`;

/** A condition on `pg_proc` that also holds for the functions of other releases. */
const IS_OUR_FUNCTION = `(proname ~ '^(${FUNCTION_NAME}|${JOB_FUNCTIONS})' or proname = '${SEND_FUNCTION}'
        or proname = '${SEND_ALIAS}' and strpos(prosrc, '${SEND_FUNCTION}') > 0)`;

const GRANTEE = "case grantee when 0 then 'public' else grantee::regrole::text end";

export function blockOf(plan: Plan): string {
  const { home, isExplicit, moves, decisionsOnly, grant } = plan;
  const schema = `select from pg_namespace where nspname = ${literalOf(home.schema)}`;
  return lockedBlock([
    isExplicit && when(`not exists (${schema})`, [`create schema ${nameOf(home)}`]),
    moves && moving(plan),
    refusingNewer(home),
    when(lacksTable(plan.decisions, DECISIONS_TABLE), [
      ...refusingSecond(plan),
      decisionTableIn(plan.decisions.place, plan.replacesPublic),
    ]),
    plan.alters && droppingIn(home.schema),
    ...(decisionsOnly ? [] : keysAndJobs(plan)),
    ...(grant === undefined ? [] : granting(plan, `"${grant.replaceAll('"', '""')}"`)),
  ]);
}

export function lockedBlock(steps: readonly (string | false)[]): string {
  const body = [`perform ${LOCK}`, ...steps].flatMap((step) => (step ? [`  ${step};\n`] : [])).join("");
  return `do ${dollarQuoted(`\ndeclare\n  source text;\n  item text;\nbegin\n${body}end\n`, "ayes_migration")}`;
}

function keysAndJobs(plan: Plan): string[] {
  const { home } = plan;
  const functions = functionsOf(plan);
  const ofFunctions = [...functions.values()].flat();
  const jobTables = jobTablesIn(home.place).filter((statement) => !ofFunctions.includes(statement));
  return [
    when(lacksTable(home, KEYS_TABLE), keyTablesIn(home.place)),
    when(JOB_TABLES.map((table) => lacksTable(home, table)).join("\n    or "), [
      ...jobTables.slice(0, -1),
      inheriting(home),
    ]),
    ...(plan.alters ? [when(`not (${hasColumnsIn(home.place)})`, [addColumnsIn(home.place)])] : []),
    ...[...functions].map(([name, statements]) => when(lacksFunction(home, name), statements)),
    ...(plan.alters ? replacingOutdated(home.place) : []),
    // This records the version, also after a tool has emptied all tables.
    ...jobTables.slice(-1),
  ];
}

/** The statements that create the overloads of each function. They run only if the name is free, because the application can have its own `send`. */
export function functionsOf({ home, decisions, isExplicit }: Plan): Map<string, string[]> {
  const { place } = home;
  const sequence = `${literalOf(`${place}${CHANGES_TABLE}_number_seq`)}::regclass`;
  const all = [writeFunctionIn({ keys: place, decisions: decisions.place, sequence }), ...jobFunctionsIn(place)];
  const functions = new Map<string, string[]>();
  for (const { name: qualified, create } of all) {
    functions.getOrInsert(qualified.slice(place.length), []).push(create);
  }
  return isExplicit ? functions.set(SEND_ALIAS, sendAliasIn(place)) : functions;
}

/** A script that was printed for another database must not create empty tables, which would hide the existing ones. */
function refusingSecond({ decisions, isExplicit, replacesPublic }: Plan): string[] {
  const marked = `(select ${MOVED_TO} from pg_type t where oid = to_regtype(${literalOf(decisions.place + DECISIONS_TABLE)}))`;
  const orIn = (schema: string): string =>
    when(`not ${lacksTable({ schema }, DECISIONS_TABLE)}`, [`source := '${schema}'`]);
  const ofDefault = `coalesce(source, (select min(schemaname) from pg_indexes where indexname = '${DEFAULT_KEY}'))`;
  return [
    `source := ${marked}`,
    ...(replacesPublic ? [orIn("public")] : []),
    ...(decisions.schema === "public" ? [isExplicit ? `source := ${ofDefault}` : orIn(DEFAULT_SCHEMA)] : []),
    when("source is not null", [
      "raise exception 'the tables of Ayes are in the schema %, so print this script with --schema %', source, source",
    ]),
  ];
}

function refusingNewer(home: Schema): string {
  const newer = `exists (select from ${home.place}${MIGRATIONS_TABLE} where version > ${LAYOUT_VERSION})`;
  const refusal = `raise exception 'the tables of Ayes have a newer layout than version ${LAYOUT_VERSION}'`;
  return when(`not (${lacksTable(home, MIGRATIONS_TABLE)})`, [`if ${newer} then\n      ${refusal};\n    end if`]);
}

/**
 * Indexes, sequences and privileges move with their tables. Our functions name the old schema, so they are dropped, and created again by
 * the later steps. A domain takes the name of each table: a process of any release that lacks the option then cannot create a second,
 * empty installation there. The default value of each domain names the new schema. Prisma and Drizzle ignore domains.
 */
function moving({ home, from }: Plan): string {
  const schema = literalOf(home.schema);
  return `for source in ${straySchemas(home.schema, from)}
  loop
    foreach item in array '{${TABLES.join(",")}}'::text[] loop
      execute format('drop domain if exists %I.%I', ${schema}, item);
      execute format('alter table if exists %I.%I set schema %I', source, item, ${schema});
      execute format('create domain %I.%I as text default %L', source, item, ${schema});
    end loop;
    for item in select p.oid::regprocedure::text from pg_proc p join pg_namespace n on n.oid = pronamespace
      where nspname = source and ${IS_OUR_FUNCTION}
    loop
      execute 'drop routine ' || item;
    end loop;
    for item in select distinct ${GRANTEE} from ${privilegesOn(home, DECISIONS_TABLE)} loop
      execute format('grant usage on schema %I to %s', ${schema}, item);
    end loop;
  end loop`;
}

/** Grants each role the same privileges on the job tables that it has on the key table, even if another role runs the migration. */
function inheriting(home: Schema): string {
  const tables = JOB_TABLES.map((table) => home.place + table).join(", ");
  return `for item in select format('grant %s on %s to %s', privilege_type, ${literalOf(tables)}, ${GRANTEE})
      from ${privilegesOn(home, KEYS_TABLE)}
    loop
      execute item;
    end loop`;
}

/** The privileges of other roles on the rows of a table, including those of its owner. */
function privilegesOn({ place }: Schema, table: string): string {
  return `pg_class c, aclexplode(coalesce(relacl, acldefault('r', relowner)))
      where c.oid = to_regclass(${literalOf(place + table)}) and privilege_type in ('SELECT', 'INSERT', 'UPDATE', 'DELETE')
        and pg_get_userbyid(grantee) <> current_user`;
}

function granting({ home, decisions, decisionsOnly }: Plan, role: string): string[] {
  const others = decisionsOnly ? [] : TABLES.filter((table) => table !== DECISIONS_TABLE);
  const tables = [decisions.place + DECISIONS_TABLE, ...others.map((table) => home.place + table)];
  const onTables = [
    `grant usage on schema ${[...new Set([home, decisions].map(nameOf))].join(", ")} to ${role}`,
    `grant select, insert, update, delete on ${tables.join(", ")} to ${role}`,
  ];
  if (decisionsOnly) return onTables;
  const schema = literalOf(home.schema);
  return [
    ...onTables,
    `for item in select 'usage, update on sequence ' || c.oid::regclass from pg_class c join pg_namespace n on n.oid = relnamespace
      where nspname = ${schema} and relkind = 'S' and starts_with(relname, 'ayes_')
    union all select 'execute on routine ' || p.oid::regprocedure from pg_proc p join pg_namespace n on n.oid = pronamespace
      where nspname = ${schema} and ${IS_OUR_FUNCTION}
        and not has_function_privilege('public', p.oid, 'execute')
  loop
    execute 'grant ' || item || ' to ' || ${literalOf(role)};
  end loop`,
  ];
}

function when(condition: string, statements: readonly string[]): string {
  return `if ${condition} then\n${statements.map((statement) => `    ${statement};\n`).join("")}  end if`;
}

/** `to_regclass` could answer from a cache that is older than the lock. */
function lacksTable({ schema }: Pick<Schema, "schema">, table: string): string {
  return `not exists (select from pg_tables where schemaname = ${literalOf(schema)} and tablename = '${table}')`;
}

function lacksFunction({ place }: Schema, name: string): string {
  const schema = `${literalOf(place.slice(0, -1))}::regnamespace`;
  return `not exists (select from pg_proc where pronamespace = ${schema} and proname = '${name}')`;
}

function nameOf({ place }: Schema): string {
  return place.slice(0, -1);
}
