/** The table layout as a whole: its version, where it is, and the migration that creates or upgrades it. */

import { AyesError } from "../../api/errors.js";
import { JOBS_LAYOUT, JOBS_TABLE } from "./jobs/layout.js";

/** The newest layout that this release knows. */
export const LAYOUT_VERSION: number = JOBS_LAYOUT;

export interface Layout {
  /** Whether the adapter has the option `schema`. With it, `join` creates all tables at once. */
  readonly hasOption?: boolean;
  /** Rejects if this release must not use the tables that exist. Resolves with warnings about their place. Writes nothing. */
  check(): Promise<readonly string[]>;
  /** The unsafe functions that earlier releases have left in any schema. Writes nothing. */
  audit?(): Promise<readonly LayoutProblem[]>;
  /** The installations in other schemas, if there is none in the place that this adapter uses. */
  elsewhere?(): Promise<readonly OtherInstallation[]>;
  /** Creates, moves and upgrades the tables. It is safe to repeat, also concurrently and while applications run. */
  migrate(options: MigrationOptions): Promise<Migration>;
  /** The same as one script, which works whether or not the tables exist. Writes nothing. */
  script(options: MigrationOptions): Promise<string>;
}

export type LayoutProblem = { says: string; fix: string };

export type MigrationOptions = {
  /** The role that is granted the use of the tables. */
  grant?: string | undefined;
  /** For a database that only decides. Only one of the databases of an application may have tables for keys and jobs. */
  decisionsOnly?: boolean | undefined;
  /** The schema from which the tables are moved. By default they are found on the search path. */
  from?: string | undefined;
};

/** What a migration has done. A version is 0 where there are no tables, and 1 where there is no table of versions. */
export type Migration = {
  previousVersion: number;
  version: number;
  /** The names of the new tables and columns, and then those of the new functions, which end with `()`. */
  created: readonly string[];
  /** The functions whose text was out of date. */
  replaced?: readonly string[];
  /** The schema from which the tables were moved. */
  movedFrom?: string;
};

/** `isOtherTenant`: a `search_path` has placed that installation, and this adapter names a schema of its own. */
export type OtherInstallation = { schema: string; isOtherTenant: boolean };

/** The names of our tables and functions that exist, and their version. */
export type LayoutState = { names: readonly string[]; version: number };

/** The layout of an adapter, or undefined for a custom participant. */
export function layoutOf(decider: object | undefined): Layout | undefined {
  return (decider as { layout?: Layout } | undefined)?.layout;
}

/** `stored` is the highest row of the table of versions, if there is one. */
export function stateOf(names: readonly string[], stored: unknown): LayoutState {
  const version = Number(stored ?? Math.min(names.length, 1));
  if (version <= LAYOUT_VERSION) return { names, version };
  const detail = `the database has tables of layout version ${version}, and this release of Ayes supports versions up to ${LAYOUT_VERSION}. Nothing was written`;
  throw new AyesError("other-version", detail, { next: "upgrade Ayes to the release that has migrated the tables" });
}

/** `lacked` has the columns that the job table did not have before the migration. */
export function migrationBetween(before: LayoutState, after: LayoutState, lacked: readonly string[]): Migration {
  const columns = before.names.includes(JOBS_TABLE) ? lacked.map((column) => `${JOBS_TABLE}.${column}`) : [];
  const added = [...after.names.filter((name) => !before.names.includes(name)), ...columns].sort();
  const created = [...added.filter((name) => !name.endsWith("()")), ...added.filter((name) => name.endsWith("()"))];
  return { previousVersion: before.version, version: after.version, created };
}

/** The start of the advice for a role that may not create tables. The SQL follows it, and ends the message. */
export function migrationAdvice(flags: string, owner: string): string {
  return `have ${owner} run \`ayes migrate --url URL${flags}\`, or create the tables yourself. Run this SQL as ${owner}: `;
}

export function shellWord(word: string): string {
  return /^[\w@.%-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}

/** Drizzle sends one statement at a time, and splits a migration at this mark. MySQL needs the first two dashes to see a comment. */
export function scriptOf(statements: readonly string[]): string {
  return `${SCRIPT_HEAD}${statements.join("; -- --> statement-breakpoint\n")};\n`;
}

export const SCRIPT_HEAD = `-- Creates or upgrades the tables of Ayes (layout version ${LAYOUT_VERSION}). It is safe to run again.\n`;

/** For the adapters of databases that have no schemas. */
export function refuseSchema(call: string, options: object, instead: string): void {
  if (Reflect.get(options, "schema") === undefined) return;
  throw new AyesError("invalid", `${call}() does not support the option schema, which is only for PostgreSQL`, {
    next: `remove the option. ${instead}`,
  });
}
