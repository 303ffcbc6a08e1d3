/** `ayes export`: all data of one moment as lines of JSON, of a cluster, a stopped folder or a backup. */

import { pipeline } from "node:stream/promises";
import { isStoreUrl } from "../../../runtime/addons/databases/urls.js";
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
import { saveOutput } from "../output-file.js";
import { exportedFrom, keysFrom } from "./of-store.js";

type ExportFlags = RemoteFlags & RegisterFlags & { csv?: string; semicolon?: boolean; output?: string };

const CHUNK_CHARACTERS = 64 * 1024;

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
    .option("--output <file>", "write to this new file instead of standard output")
    .option("--csv <prefix>", "write the keys with this prefix as a CSV table")
    .option("--semicolon", "with --csv: use semicolons and decimal commas, as spreadsheets in much of Europe expect")
    .examples(
      "ayes export --output data.jsonl",
      "ayes export | jq -c 'select(.key)'",
      "ayes export | ayes import http://127.0.0.1:7412",
      "ayes export monday.ayes | grep orders/",
      "ayes export --csv stock/ --output stock.csv",
    )
    .runs(exportLines);
  configurable(command, upIn(program));
}

async function exportLines(place: string | undefined, flags: ExportFlags): Promise<number> {
  const { csv, semicolon = false, output = "-" } = flags;
  if (semicolon && csv === undefined) throw new Problem("--semicolon requires --csv");
  if (output !== "-") (await import("../../../runtime/cluster/maintenance/backup/backup-file.js")).requireNew(output);
  const { readBackup } = await import("../../../runtime/cluster/maintenance/backup/backup-format.js");
  const pour = async (pieces: AsyncIterable<Uint8Array>) => {
    const entries = readBackup(pieces);
    const { exported, withoutContents } = await import("./exporter.js");
    return csv === undefined ? writeAll(exported(entries), flags) : writeTable(withoutContents(entries), csv, flags);
  };
  const source = place ?? placeOf(flags.url);
  requireSchemaFits(source);
  if (isStoreUrl(source)) {
    const write = ({ export: from }: UrlEngine["capabilities"]): Promise<number> =>
      csv === undefined ? writeAll(exportedFrom(from), flags) : writeTable(keysFrom(from), csv, flags);
    return withStore(source, (_, { capabilities }) => write(capabilities), "never");
  }
  if (isFile(place)) return pour(openInput(place));
  return withBackupSource(source, (found) => pour(found.backup()), flags);
}

async function writeAll(lines: AsyncIterable<string>, { output = "-", json, quiet }: ExportFlags): Promise<number> {
  if (output === "-") await pipeline(printable(lines), process.stdout, { end: false });
  else {
    const report = await saveOutput(inChunks(lines), output, json);
    if (json || !quiet) process.stdout.write(report);
  }
  return EXIT.done;
}

/** Stored text must not control the terminal. A field of a table may contain CRLF. */
async function* printable(lines: AsyncIterable<string>): AsyncGenerator<string> {
  for await (const line of lines) yield process.stdout.isTTY ? harmless(line.replaceAll("\r\n", "\n")) : line;
}

/** Joins short lines, because each chunk costs a write. */
async function* inChunks(lines: AsyncIterable<string>): AsyncGenerator<Uint8Array> {
  let text = "";
  for await (const line of lines) {
    text += line;
    if (text.length < CHUNK_CHARACTERS) continue;
    yield Buffer.from(text);
    text = "";
  }
  yield Buffer.from(text);
}

async function writeTable(lines: AsyncIterable<Iterable<object>>, prefix: string, flags: ExportFlags): Promise<number> {
  const { tableOf } = await import("./table.js");
  const table = await tableOf(lines, keyIn(prefix, "--csv"), flags.semicolon);
  if (table.size === 0) {
    await table.close();
    process.stderr.write(`no key starts with ${prefix}\n`);
    return EXIT.refused;
  }
  await writeAll(table.rows(), flags).finally(() => table.close());
  for (const warning of table.warnings) process.stderr.write(`${warning}\n`);
  const options = flags.quiet ? undefined : table.importOptions;
  if (options) process.stderr.write(`to import the table: ayes import FILE ${harmless(options)}\n`);
  return EXIT.done;
}
