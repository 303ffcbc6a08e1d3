/** `ayes export`: all data of one moment as lines of JSON, of a cluster, a stopped folder or a backup. */

import { pipeline } from "node:stream/promises";
import { isStoreUrl } from "../../../runtime/engines/urls.js";
import type { UrlEngine } from "../../../runtime/open-url.js";
import { keyIn } from "../../statements/parsing/arguments.js";
import type { Command } from "../../terminal/command.js";
import { type RegisterFlags, withBackupSource, withStore } from "../../terminal/engine.js";
import { EXIT } from "../../terminal/exit.js";
import { openInput } from "../../terminal/input.js";
import { configurable, upIn } from "../../terminal/option-sources.js";
import { type RemoteFlags, remote, withRegister } from "../../terminal/options.js";
import { isFile, placeOf } from "../../terminal/place.js";
import { Problem } from "../../terminal/problem.js";
import { requireSchemaFits } from "../../terminal/schema.js";
import { harmless } from "../../terminal/view.js";
import { exportedFrom, keysFrom } from "./of-store.js";

type ExportFlags = RemoteFlags & RegisterFlags & { csv?: string; semicolon?: boolean };

export function addExport(program: Command): void {
  const command = withRegister(remote(program.command("export")))
    .summary("export a consistent snapshot as JSON Lines or CSV")
    .description(
      "Exports the keys, files and constraints of a running cluster, a stopped cluster's data folder, or a " +
        "backup. From etcd or a database, it exports keys, files and jobs.\n\n" +
        "With --csv, it writes the keys with a prefix as a CSV table, with one column per field. The first column " +
        "contains the keys, unless a field already contains the part of the key after the prefix. Nested arrays " +
        "and objects are written as JSON. A value that is not an object goes in the column `value`. Text that a " +
        "spreadsheet would run as a formula, such as =A1 or a;=A1, gets an apostrophe there, which `ayes import --key` " +
        "removes.",
    )
    .argument("[folder, url or backup]", "what to export (default: the running cluster)")
    .option("--csv <prefix>", "write the keys with this prefix as a CSV table")
    .option("--semicolon", "with --csv: use semicolons and decimal commas, as spreadsheets in much of Europe expect")
    .examples(
      "ayes export > data.jsonl",
      "ayes export | jq -c 'select(.key)'",
      "ayes export | ayes import http://127.0.0.1:7412",
      "ayes export monday.ayes | grep orders/",
      "ayes export --csv stock/ > stock.csv",
    )
    .runs(exportLines);
  configurable(command, upIn(program));
}

async function exportLines(place: string | undefined, flags: ExportFlags): Promise<number> {
  const { csv, semicolon = false, quiet = false } = flags;
  if (semicolon && csv === undefined) throw new Problem("--semicolon requires --csv");
  const { readBackup } = await import("../../../runtime/engines/cluster/maintenance/backup/backup-format.js");
  const pour = async (pieces: AsyncIterable<Uint8Array>) => {
    const entries = readBackup(pieces);
    if (csv !== undefined)
      return writeTable((await import("./exporter.js")).withoutContents(entries), csv, semicolon, quiet);
    return writeAll((await import("./exporter.js")).exported(entries));
  };
  const source = place ?? placeOf(flags.url);
  requireSchemaFits(source);
  if (isStoreUrl(source)) {
    const write = ({ export: from }: UrlEngine["capabilities"]): Promise<number> =>
      csv === undefined ? writeAll(exportedFrom(from)) : writeTable(keysFrom(from), csv, semicolon, quiet);
    return withStore(source, (_, { capabilities }) => write(capabilities), "never");
  }
  if (isFile(place)) return pour(openInput(place));
  return withBackupSource(source, (found) => pour(found.backup()), flags);
}

async function writeAll(lines: AsyncIterable<string>): Promise<number> {
  await pipeline(process.stdout.isTTY ? escaped(lines) : lines, process.stdout, { end: false });
  return EXIT.done;
}

/** Stored text must not control the terminal. The rows of a table end in CRLF. */
async function* escaped(lines: AsyncIterable<string>): AsyncGenerator<string> {
  for await (const line of lines) yield harmless(line.replaceAll("\r\n", "\n"));
}

async function writeTable(
  lines: AsyncIterable<Iterable<object>>,
  prefix: string,
  isLocal: boolean,
  isQuiet: boolean,
): Promise<number> {
  const { tableOf } = await import("./table.js");
  const table = await tableOf(lines, keyIn(prefix, "--csv"), isLocal);
  if (table.size === 0) {
    await table.close();
    process.stderr.write(`no key starts with ${prefix}\n`);
    return EXIT.refused;
  }
  await writeAll(table.rows()).finally(() => table.close());
  for (const warning of table.warnings) process.stderr.write(`${warning}\n`);
  if (!isQuiet) process.stderr.write(`to import the table: ayes import FILE ${harmless(table.importOptions)}\n`);
  return EXIT.done;
}
