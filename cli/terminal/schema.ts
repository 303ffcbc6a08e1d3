/** The PostgreSQL schema that a command uses: from its flag, the environment or a file. */

import { isPostgresUrl } from "../../runtime/addons/databases/urls.js";
import type { Command } from "./command.js";
import { Problem } from "./problem.js";
import { clientSetting } from "./settings-file.js";

let flagged: string | undefined;

export function withSchema(command: Command): Command {
  return command
    .option(
      "--schema <name>",
      "the PostgreSQL schema that holds the tables of Ayes (or set AYES_SCHEMA, or `schema` in .ayesrc)",
    )
    .hook("preAction", (_, acting) => {
      flagged = acting.opts<{ schema?: string }>().schema;
    });
}

/** Only the flag is refused. A variable applies to every command of a pipeline, and one of those may talk to a cluster. */
export function requireSchemaFits(place: string): void {
  if (flagged === undefined || isPostgresUrl(place)) return;
  throw new Problem("--schema works only with a PostgreSQL URL. Remove the option, or pass --url postgres://...");
}

export function schemaFor(url: string): string | undefined {
  return isPostgresUrl(url) ? (flagged ?? clientSetting("schema")?.value) : undefined;
}
