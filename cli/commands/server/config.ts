/** `ayes config`: shows the options that `ayes up` would run with, and where each value comes from. */

import type { Option } from "commander";
import { redactUrls } from "../../../runtime/support/redaction.js";
import { tryOr } from "../../../runtime/support/thrown-values.js";
import { jsonLine } from "../../statements/json.js";
import type { Command } from "../../terminal/command.js";
import { EXIT } from "../../terminal/exit.js";
import { besides, isFlagged, nameOf, takeOptions, upIn } from "../../terminal/option-sources.js";
import { clientSetting } from "../../terminal/settings-file.js";
import { table } from "../../terminal/table.js";
import { viewOf } from "../../terminal/view.js";

type OptionRow = { name: string; value: unknown; source: string };

const SECRET = /^(?!.*-file$).*(token|secret|password)/;
const HIDDEN = "(hidden)";

const ABOUT =
  "You can set each option of `ayes up` as a flag (--tls-cert FILE), as an environment variable " +
  "(AYES_TLS_CERT=FILE) or as a line in a configuration file (tls-cert = FILE). A flag overrides a variable, and " +
  "a variable overrides a file. The file is the one given with --config. " +
  "Without --config, ./.ayesrc overrides ~/.ayesrc.\n\n" +
  "This command accepts the flags of `ayes up`. It does not open a cluster, and it hides secrets.";

/** Comes after `up`, whose options it takes. */
export function addConfig(program: Command): void {
  const up = upIn(program);
  const config = program.command("config");
  config
    .summary("show the options of `ayes up` and where each is set")
    .description(ABOUT)
    .option("--json", "print one JSON object per line")
    .examples("ayes config", "AYES_PORT=7500 ayes config --config /etc/ayes.conf")
    .runs(() => showConfig(config, up));
  takeOptions(config, up);
}

/** Prints a row for each option, and for the settings of commands that talk to a running cluster. */
function showConfig(config: Command, up: Command): number {
  const view = viewOf(process.stdout, { json: config.optsWithGlobals().json === true }, "ayes ");
  const rows = [...rowsOf(config, up), ...clientRows()].map(withoutSecrets);
  const lines = view.json
    ? rows.map(({ name, value = null, source }) => jsonLine({ name, value, source }))
    : [table(view, ["option", "value", "source"], rows.map(cellsOf))];
  process.stdout.write(`${lines.join("\n")}\n`);
  return EXIT.done;
}

function withoutSecrets(row: OptionRow): OptionRow {
  if (SECRET.test(row.name) && row.value !== undefined) return { ...row, value: HIDDEN };
  return typeof row.value === "string" ? { ...row, value: redactUrls(row.value) } : row;
}

function rowsOf(config: Command, up: Command): OptionRow[] {
  const found = besides(config, up);
  return up.options.flatMap((option) => {
    const name = nameOf(option);
    const attribute = option.attributeName();
    if (attribute === "json") return []; // Here it says how this command prints.
    if (isFlagged(config, option)) return [{ name, value: config.optsWithGlobals()[attribute], source: `--${name}` }];
    const setting = found.get(attribute);
    if (setting) return [{ name, ...setting }];
    return option.hidden ? [] : [{ name, value: defaultOf(option), source: "default" }];
  });
}

/** Reads the default of an option out of its help, as a flag is read. */
function defaultOf(option: Option): unknown {
  const said = option.defaultValue ?? /\(default: ([^)]+)\)/.exec(option.description)?.[1];
  if (said === undefined) return option.required ? undefined : false;
  // A default that does not parse depends on something, and the help says on what.
  return tryOr(said, () => (option.parseArg ? option.parseArg(said, undefined) : said));
}

function clientRows(): OptionRow[] {
  return (["url", "token", "ca", "cert"] as const).flatMap((name) => {
    const setting = clientSetting(name);
    return setting ? [{ name, value: setting.value, source: setting.place }] : [];
  });
}

function cellsOf({ name, value, source }: OptionRow): string[] {
  return [name, value === undefined ? "-" : String(value), source];
}
