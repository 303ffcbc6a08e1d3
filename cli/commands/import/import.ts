/** `ayes import`: puts lines of JSON into a running cluster. */

import { createReadStream, statSync } from "node:fs";
import { isStoreUrl } from "../../../runtime/api/store-url.js";
import { jsonLine } from "../../statements/json.js";
import { counted } from "../../terminal/amounts.js";
import { type Command, examplesText } from "../../terminal/command.js";
import { withCluster, withStore } from "../../terminal/engine.js";
import { EXIT } from "../../terminal/exit.js";
import { none, type RemoteFlags, remote } from "../../terminal/options.js";
import { isFile, isUrl, placeOf } from "../../terminal/place.js";
import { Problem } from "../../terminal/problem.js";
import { showBar } from "../../terminal/progress.js";
import type { Target } from "./importer.js";

const TYPES_HELP = `
Types
  number        1234.5; refuses 1.234 and 1,234, which may be fractions or thousands
  point, comma  numbers whose fraction begins with a point (1,234.56) or a comma (1.234,56)
  date          2024-12-31 or 31 Dec 2024, also with a time; refuses 01/02/2024
  dmy, mdy      dates that begin with the day (31/12/2024) or the month (12/31/2024)
  boolean       true or false
  json          a list, an object or another value in JSON
  A field without a type stays the text that was typed. An empty field with a type is left out.`;

type ImportFlags = RemoteFlags & { skip?: number; key?: string; types?: string };

export function addImport(program: Command): void {
  remote(program.command("import"))
    .summary("put a table or lines of JSON into a running cluster")
    .description(
      'A line is {"key":"a","value":1}, or another one that `ayes export` writes. They are committed in their order, up to ' +
        "1,000 at a time; the first mistake ends it and names its line. To import the same again changes nothing. An array of " +
        "such objects is taken too, and what `ayes scan --json` prints.\n\n" +
        "With --key, the input is a table (CSV) or records in JSON, and each row becomes one value: an object with a field for " +
        "each column, as text unless --types says otherwise.",
    )
    .usage("[URL] [FILE] [options]")
    .argument("[words...]", "where the cluster, etcd or the database is; a file, or - for the standard input")
    .option("--skip <n>", "go on after this line of the input", none)
    .option("--key <key>", "make a value of each row or record; the key is made of its fields: stock/{sku}")
    .option("--types <types>", "what columns of a table become: price:number,added:date")
    .addHelpText(
      "after",
      TYPES_HELP +
        examplesText([
          "ayes import data.jsonl",
          "generate | ayes import",
          "ayes import data.jsonl --skip 5000",
          "ayes import stock.csv --key 'stock/{sku}' --types price:number,added:dmy",
          `ayes import users.json --key '["users", {id}]'`,
        ]),
    )
    .runs(importLines);
}

/** `words`: the URL of the cluster, unless settings name it, and a file; without one, or with `-`, the standard input. */
async function importLines(words: readonly string[], flags: ImportFlags): Promise<number> {
  const url = placeOf(words.find(isUrl) ?? flags.url);
  const [file = "-", ...others] = words.filter((word) => !isUrl(word));
  if (others.length > 0) throw new Problem("import takes one file at a time, or - for the standard input");
  if (file !== "-" && !isFile(file)) throw new Problem(`there is no file ${file}`);
  if (flags.types !== undefined && flags.key === undefined) throw new Problem("--types needs --key");
  if (!isStoreUrl(url)) return withCluster(url, (cluster) => imported(cluster, file, flags));
  return withStore(url, async (store) => {
    // Makes the tables, also for an empty input.
    await store.scope();
    return imported(store, file, flags);
  });
}

async function imported(cluster: Target, file: string, flags: ImportFlags): Promise<number> {
  const { skip = 0, key, types, json, quiet } = flags;
  const [{ Importer }, { objectsIn }] = await Promise.all([import("./importer.js"), import("./objects.js")]);
  const stream = file === "-" ? undefined : createReadStream(file);
  const source = stream ?? process.stdin;
  const objects =
    key === undefined ? objectsIn(source) : (await import("./records.js")).recordsIn(source, { key, types });
  const importer = new Importer(cluster, skip);
  const look = () => ({ done: stream?.bytesRead ?? 0, of: sizeOf(file), keys: counted(importer.imported.keys, "key") });
  const hide = quiet ? () => undefined : showBar(stream ? "{bar} {percentage} %  {keys}" : "{keys}", look);
  try {
    const found = await importer.run(objects);
    hide();
    const { keys, files, constraints, expired } = found;
    const late = expired > 0 ? `; ${counted(expired, "key")} had expired` : "";
    const said = `imported ${counted(keys, "key")}, ${counted(files, "file")} and ${counted(constraints, "constraint")}`;
    process.stdout.write(`${json ? jsonLine(found) : said + late}\n`);
    if (importer.isCut && !quiet) process.stderr.write("the scan was cut off at its limit; `ayes export` writes all\n");
    return EXIT.done;
  } finally {
    hide();
  }
}

/** The bytes of a file; at least one, of which a share can be taken. */
function sizeOf(file: string): number {
  return Math.max(1, statSync(file, { throwIfNoEntry: false })?.size ?? 0);
}
