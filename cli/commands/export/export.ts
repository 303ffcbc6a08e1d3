/** `ayes export`: all data of one moment as lines of JSON, of a cluster, a stopped folder or a backup. */

import { createReadStream } from "node:fs";
import { pipeline } from "node:stream/promises";
import { isStoreUrl } from "../../../runtime/api/store-url.js";
import type { BackupEntry } from "../../../runtime/upkeep/backup-format.js";
import { keyIn } from "../../statements/arguments.js";
import type { Command } from "../../terminal/command.js";
import { type RegisterFlags, withCluster, withKeptStore } from "../../terminal/engine.js";
import { EXIT } from "../../terminal/exit.js";
import { configurable, upIn } from "../../terminal/option-sources.js";
import { type RemoteFlags, remote, withRegister } from "../../terminal/options.js";
import { isFile, placeOf } from "../../terminal/place.js";
import { Problem } from "../../terminal/problem.js";
import { exportedFrom } from "./of-store.js";

type ExportFlags = RemoteFlags & RegisterFlags & { csv?: string; semicolon?: boolean };

export function addExport(program: Command): void {
  const command = withRegister(remote(program.command("export")))
    .summary("write all data of one moment as lines of JSON, or values as a table")
    .description(
      "Keys, files and constraints of a running cluster, a data folder that is not in use, or a backup; keys and jobs of etcd or a database.\n\n" +
        "With --csv, the values of the keys with a prefix become a table for spreadsheets, with a column for each field. A first " +
        "column has the keys, unless a field has what follows the prefix. Lists and objects within a value are written as JSON. " +
        "A value that is no object stands in the column `value`. An apostrophe is put before a text that a spreadsheet would run, " +
        "such as =A1, and `ayes import --key` takes it away.",
    )
    .argument("[place]", "a URL, a data folder or a backup")
    .option("--csv <prefix>", "write a table of the keys that begin so")
    .option("--semicolon", "a table with semicolons and 1,5, as spreadsheets in much of Europe need it")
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
  if (semicolon && csv === undefined) throw new Problem("--semicolon needs --csv");
  const { readBackup } = await import("../../../runtime/upkeep/backup-format.js");
  const pour = (pieces: AsyncIterable<Uint8Array>) => {
    const entries = readBackup(pieces);
    return csv === undefined ? writeLines(entries) : writeTable(entries, csv, semicolon, quiet);
  };
  const source = place ?? placeOf(flags.url);
  if (isStoreUrl(source)) {
    if (csv !== undefined) throw new Problem("--csv is for clusters: import the lines into one first");
    return withKeptStore(source, (store) => writeAll(exportedFrom(store)));
  }
  if (isFile(place)) return pour(createReadStream(place));
  return withCluster(source, (cluster) => pour(cluster.backup()), flags);
}

async function writeLines(entries: AsyncIterable<BackupEntry>): Promise<number> {
  return writeAll((await import("./exporter.js")).exported(entries));
}

async function writeAll(lines: AsyncIterable<string>): Promise<number> {
  await pipeline(lines, process.stdout, { end: false });
  return EXIT.done;
}

async function writeTable(
  entries: AsyncIterable<BackupEntry>,
  prefix: string,
  isLocal: boolean,
  isQuiet: boolean,
): Promise<number> {
  const { tableOf } = await import("./table.js");
  const table = await tableOf(entries, keyIn(prefix, "--csv"), isLocal);
  if (table.size === 0) {
    process.stderr.write(`no key begins with ${prefix}\n`);
    return EXIT.refused;
  }
  await pipeline(table.rows(), process.stdout, { end: false });
  if (!isQuiet) process.stderr.write(`${table.notes.join("\n")}\n`);
  return EXIT.done;
}
