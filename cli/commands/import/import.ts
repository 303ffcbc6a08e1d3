/** `ayes import`: puts lines of JSON into a running cluster. */

import { createReadStream, statSync } from "node:fs";
import { Option } from "commander";
import { isStoreUrl } from "../../../runtime/addons/databases/urls.js";
import { jsonLine } from "../../statements/json.js";
import { counted } from "../../terminal/amounts.js";
import { type Command, examplesText } from "../../terminal/command.js";
import { printWarning, withCluster, withStore } from "../../terminal/engine.js";
import { EXIT } from "../../terminal/exit.js";
import { isPipe } from "../../terminal/input.js";
import { none, type RemoteFlags, remote } from "../../terminal/options.js";
import { isFile, isUrl, placeOf } from "../../terminal/place.js";
import { Problem } from "../../terminal/problem.js";
import { showBar } from "../../terminal/progress.js";
import { onStopSignal } from "../../terminal/signals.js";
import type { Target } from "./importer.js";
import type { RecordOptions } from "./records.js";

const TYPES_HELP = `
Types
  number        1234.5. Rejects 1.234 and 1,234, which are ambiguous
  point, comma  numbers with a decimal point (1,234.56) or comma (1.234,56)
  date          2024-12-31 or 31 Dec 2024, with an optional time.
                Rejects 01/02/2024, which is ambiguous
  dmy, mdy      dates with the day (31/12/2024) or month (12/31/2024) first
  boolean       true or false
  json          an array, an object or any other JSON value
  text          the text as it is

A column without a type is imported as text. In a column with a type, empty
fields are omitted. Add |null to the type, as in number|null, to import them
as null.
`;

type ImportFlags = RemoteFlags & RecordOptions & { skip?: number; key?: string };

export function addImport(program: Command): void {
  remote(program.command("import"))
    .summary("import JSON Lines or CSV into a running cluster")
    .description(
      'Each line is an object such as {"key":"a","value":1}, or any other line that `ayes export` writes. A JSON ' +
        "array of such objects and the output of `ayes scan --json` also work. Lines are committed in order, up to " +
        "1,000 per transaction. The import stops at the first error and reports its line. " +
        "It is safe to import the same input again. Jobs that collide with those of the target are refused before " +
        "the first write.\n\n" +
        "With --key, the input is a CSV table or JSON records. Each row becomes one value: an object with one " +
        "field per column. CSV fields are imported as text unless --types says otherwise.",
    )
    .usage("[URL] [FILE] [options]")
    .argument("[words...]", "the URL of a cluster, etcd or database, and the input file (- for standard input)")
    .option("--skip <n>", "skip this many input lines, to resume an import", none)
    .option("--key <key>", "import each row or record under a key built from its fields, such as stock/{sku}")
    .option("--types <types>", "types of CSV columns, such as price:number,added:date")
    .addOption(
      new Option(
        "--formula-guards <what>",
        "what to do with the apostrophes that `ayes export --csv` puts before formulas",
      ).choices(["keep", "remove"]),
    )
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
  if (others.length > 0) throw new Problem("too many files. Import one file at a time, or pass - for standard input");
  if (!isFile(file)) throw new Problem(`no such file: ${file}`);
  if (flags.types !== undefined && flags.key === undefined) throw new Problem("--types requires --key");
  if (!isStoreUrl(url)) return withCluster(url, (cluster) => imported(cluster, file, flags));
  return withStore(url, async (store, { capabilities }) => {
    // Makes the tables, also for an empty input.
    const scope = await capabilities.export.scope();
    const code = await imported(store, file, flags, scope);
    // An export has its jobs as keys, and a database keeps them in a table.
    await store.jobs.store.migrate?.();
    return code;
  });
}

async function imported(cluster: Target, file: string, flags: ImportFlags, scope?: string): Promise<number> {
  const { skip = 0, key, types, formulaGuards, json, quiet } = flags;
  const [{ Importer }, { objectsIn }] = await Promise.all([import("./importer.js"), import("./objects.js")]);
  const stream = file === "-" ? undefined : createReadStream(file);
  const source = stream ?? process.stdin;
  const objects =
    key === undefined
      ? (await import("./garbled-text.js")).unlessGarbled(objectsIn(source))
      : (await import("./records.js")).recordsIn(source, { key, types, formulaGuards });
  const copy = key === undefined && stream && statSync(file).isFile() ? objectsIn(createReadStream(file)) : undefined;
  const importer = new Importer(cluster, skip, scope);
  const look = () => ({ done: stream?.bytesRead ?? 0, of: sizeOf(file), keys: counted(importer.imported.keys, "key") });
  const hide = quiet ? () => undefined : showBar(isPipe(file) ? "{keys}" : "{bar} {percentage} %  {keys}", look);
  const forget = onStopSignal((code) => {
    hide();
    forget();
    // A shell ends its loop only if the command dies by the signal. That is impossible on Windows and for process 1.
    const die = () => (process.platform === "win32" || process.kill(process.pid, code - 128)) && process.exit(code);
    process.stderr.write(`the import was interrupted. ${importer.progress(true)}\n`, die);
  });
  const found = await importer.run(objects, copy).finally(hide).finally(forget);
  if (importer.isEmpty) {
    const advice = "If it comes from an export, check that the export has succeeded";
    throw new Problem(`${stream ? file : "the input"} is empty, so nothing was imported. ${advice}`);
  }
  const { keys, files, constraints, expired } = found;
  const late = expired > 0 ? `, and skipped ${counted(expired, "expired key")}` : "";
  const said = `imported ${counted(keys, "key")}, ${counted(files, "file")} and ${counted(constraints, "constraint")}`;
  process.stdout.write(`${json ? jsonLine(found) : said + late}\n`);
  for (const warning of importer.paused.values()) printWarning(warning);
  if (importer.isCut)
    process.stderr.write("the input is from a scan that stopped at its limit. Use `ayes export` to get all keys\n");
  return EXIT.done;
}

/** The bytes of a file; at least one, of which a share can be taken. */
function sizeOf(file: string): number {
  return Math.max(1, statSync(file, { throwIfNoEntry: false })?.size ?? 0);
}
