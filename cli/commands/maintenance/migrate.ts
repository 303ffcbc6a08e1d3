/** `ayes migrate`: creates or upgrades the tables in a database, or prints the SQL for that. */

import type { Migration, MigrationOptions } from "../../../runtime/addons/databases/layout.js";
import { isStoreUrl } from "../../../runtime/addons/databases/urls.js";
import { AyesError } from "../../../runtime/api/errors.js";
import { isEtcd } from "../../../runtime/network/etcd/address.js";
import { failuresIn, reasonIn } from "../../../runtime/participants/error-causes.js";
import { jsonLine } from "../../statements/json.js";
import { counted } from "../../terminal/amounts.js";
import type { Command } from "../../terminal/command.js";
import { printWarning, withStore } from "../../terminal/engine.js";
import { EXIT } from "../../terminal/exit.js";
import { output, type RemoteFlags } from "../../terminal/options.js";
import { placeOf } from "../../terminal/place.js";
import { Problem } from "../../terminal/problem.js";
import { schemaFor, withSchema } from "../../terminal/schema.js";
import { harmless } from "../../terminal/view.js";

type MigrateFlags = RemoteFlags & MigrationOptions & { print?: boolean };

const ABOUT =
  "Creates the tables and functions of Ayes in PostgreSQL, MariaDB, MySQL or SQLite, or upgrades them to this " +
  "release. It moves jobs that are stored as keys into the job table. It is safe to run again, and while applications are running.\n\n" +
  "With --schema, it also moves tables of Ayes from the search_path into that schema. Processes without the " +
  "option `schema` fail from then on.";

/** PostgreSQL reports an unknown role with this SQLSTATE, which it also uses for other objects. */
const UNDEFINED_OBJECT = "42704";
/** MariaDB and MySQL each have their own error number for a grant to an unknown user. */
const UNKNOWN_USER: readonly unknown[] = [1133, 1410];

export function addMigrate(program: Command): void {
  const command = output(program.command("migrate"))
    .summary("create or upgrade the tables of Ayes in a database")
    .description(ABOUT)
    .argument("[url]", "URL of the database")
    .option("-u, --url <url>", "URL of the database (or set AYES_URL, or `url` in .ayesrc)");
  withSchema(command)
    .option(
      "--from <schema>",
      "with --schema: move the tables from this schema (default: find them on the search_path)",
    )
    .option("--grant <role>", "let the application's role use the tables (for MariaDB and MySQL: USER or USER@HOST)")
    .option("--decisions-only", "create only the decision log, because another database holds the keys and jobs")
    .option("--print", "change nothing, and print an SQL script for your own migration tool")
    .examples(
      'ayes migrate --url "$DATABASE_URL" --schema ayes',
      'ayes migrate --url "$OWNER_URL" --schema ayes --grant shop',
      'ayes migrate --url "$DATABASE_URL" --schema ayes --print > ayes.sql',
    )
    .exitCodes(
      "0 success   1 database unavailable, or its tables stayed locked   2 invalid usage, or the database refused   3 the tables are from a newer release",
    )
    .runs(migrate);
}

async function migrate(named: string | undefined, flags: MigrateFlags): Promise<number> {
  const url = placeOf(named ?? flags.url);
  if (!isStoreUrl(url) || isEtcd(url)) {
    throw new Problem(
      "only a database has tables to migrate. Pass --url with a postgres://, mysql://, mariadb:// or sqlite:// URL",
    );
  }
  const { withLayout } = await import("../../../runtime/open-url.js");
  const { grant, decisionsOnly, from, print, json } = flags;
  if (grant === "") throw new Problem("--grant needs the name of a role");
  const schema = schemaFor(url);
  if (from !== undefined && schema === undefined) throw new Problem("--from requires --schema");
  const warn = from === undefined ? printWarning : () => undefined;
  const text = await withLayout(url, { schema, warn }, async (layout) => {
    if (print) {
      const sql = await layout.script({ grant, decisionsOnly, from });
      return json ? `${jsonLine({ sql })}\n` : sql;
    }
    const migration = await layout.migrate({ grant, decisionsOnly, from }).catch((error: unknown) => {
      throw (grant !== undefined && unknownRole(error, grant)) || error;
    });
    for (const warning of await layout.check()) printWarning(warning);
    const movedJobs = decisionsOnly ? undefined : await moveJobs(url);
    const done = { ...migration, movedJobs };
    const lines = json ? [jsonLine({ schema, ...done, granted: grant })] : linesOf(done, schema, grant);
    return `${lines.join("\n")}\n`;
  });
  process.stdout.write(text);
  return EXIT.done;
}

/** Resolves with the number of jobs that have moved from keys into the job table, unless that is zero. */
async function moveJobs(url: string): Promise<number | undefined> {
  const { moved = 0, running = 0 } =
    (await withStore(url, async ({ jobs }) => jobs.store.migrate?.(), "on-write")) ?? {};
  if (running > 0)
    printWarning(
      `workers are still running ${counted(running, "job")} from keys. This release cannot list or cancel such a job, and moves it when it has ended. To wait for that, repeat this command before you deploy`,
    );
  return moved || undefined;
}

/** PostgreSQL rolls the whole migration back. MariaDB and MySQL have committed the tables before they reach the grant. */
function unknownRole(error: unknown, role: string): AyesError | undefined {
  const failures = failuresIn(error);
  const isRolledBack = failures.some(({ code }) => code === UNDEFINED_OBJECT) && reasonIn(error).includes(role);
  if (!isRolledBack && !failures.some(({ errno }) => UNKNOWN_USER.includes(errno))) return undefined;
  const [kind, effect] = isRolledBack
    ? ["role", "Nothing was changed"]
    : ["user", "The tables are up to date, but nothing was granted"];
  const detail = `the database refused the migration, because the ${kind} "${role}" does not exist. ${effect}`;
  const form = isRolledBack ? "" : " (USER@HOST, where the host is % by default)";
  return new AyesError("invalid", detail, {
    next: `create the ${kind} or correct --grant${form}, and run the command again`,
  });
}

function linesOf(
  migration: Migration & { movedJobs: number | undefined },
  schema: string | undefined,
  grant: string | undefined,
): string[] {
  const { previousVersion, version, created, replaced, movedFrom, movedJobs } = migration;
  const isUpgraded = previousVersion > 0 && previousVersion < version;
  const steps = [
    movedFrom !== undefined && `moved the tables from the schema ${movedFrom} to ${schema}`,
    created.length > 0 && `created ${created.join(", ")}${schema === undefined ? "" : ` in the schema ${schema}`}`,
    replaced !== undefined && `replaced the outdated ${replaced.join(", ")}`,
    isUpgraded && `upgraded the layout from version ${previousVersion}`,
    movedJobs !== undefined && `moved ${counted(movedJobs, "job")} from keys into the job table`,
    grant !== undefined && `granted the use of the tables to ${grant}`,
  ].filter((step) => step !== false);
  const summary = `the tables are ${steps.length === 0 ? "already " : ""}up to date (layout version ${version})`;
  return [...steps, summary].map(harmless);
}
