/** What to tell a user who typed a command or an option that does not exist, or an option of another command. */

import type { Command } from "commander";
import { didYouMean, edits } from "../../runtime/encoding/text/nearest.js";
import { DEFAULT_PORT, isUrl } from "./place.js";

/** Two typos are forgiven only in a word of this length: `commit` is two edits from `compat`. */
const LONG_WORD = 7;
export const BY_PREFIX = "`scan PREFIX` reads the keys with a prefix, and `keys PREFIX` lists them";
const OWNERS_MOST = 3;

/** The clients of laboratory exercises use these names for --url. */
export const URL_SYNONYMS: readonly string[] = ["--coord", "--participant"];

/** The candidates that a word may be a typo of. They begin alike, and differ in one letter, or two in a long word. */
export function typosOf(word: string, candidates: readonly string[]): string[] {
  const typed = word.toLowerCase().replace(/^-+/, "");
  return candidates.filter((candidate) => {
    const name = candidate.toLowerCase().replace(/^-+/, "");
    if (typed.length < 3) return name === typed || (name.length === 3 && name.startsWith(typed));
    const beginsAlike = name[0] === typed[0] || (name[0] === typed[1] && name[1] === typed[0]);
    return beginsAlike && edits(typed, name) <= (typed.length < LONG_WORD ? 1 : 2);
  });
}

/** A hint to append to an error, or nothing. `--token` may also be short for `--token-file`. */
export function typoHint(word: string, candidates: readonly string[]): string {
  const completion = completionOf(word, candidates);
  return completion === undefined ? didYouMean(word, typosOf(word, candidates)) : `. ${completion}`;
}

function completionOf(word: string, candidates: readonly string[]): string | undefined {
  const longer = candidates.filter((candidate) => candidate.startsWith(`${word}-`));
  return longer.length > 0 ? `Did you mean ${longer.join(" or ")}?` : undefined;
}

/** The long options of a command. Those of a statement stand only in its usage. */
export function flagsOf(command: Command): string[] {
  const declared = command.options.flatMap(({ long, hidden }) => (long && !hidden ? [long] : []));
  return [...new Set([...declared, ...(command.usage().match(/--[a-z][a-z0-9-]*/g) ?? [])])];
}

/** Advice on an option that `command` lacks and another command has. `words` are those after the name of the command. */
export function misplacedOption(command: Command, flag: string, words: readonly string[]): string | undefined {
  const own = flagsOf(command);
  if (own.includes(flag)) return undefined;
  if (flag === "--nodes" && own.includes("--replicas")) return "Did you mean --replicas?";
  const advice = placeAdvice(command, flag, words) ?? completionOf(flag, own);
  if (advice !== undefined || typosOf(flag, own).length > 0) return advice;
  const owners = ownersOf(rootOf(command), flag);
  if (own.includes("--url") && owners.includes("`ayes up`"))
    return `Pass ${flag} to \`ayes up\` when you start the cluster`;
  if (owners.length === 0) return undefined;
  const named = owners.length > OWNERS_MOST ? [...owners.slice(0, OWNERS_MOST), "other commands"] : owners;
  return `${flag} is an option of ${new Intl.ListFormat("en-GB").format(named)}`;
}

/** Advice on the options that say where a cluster is: servers and clients have different ones. */
function placeAdvice(command: Command, flag: string, words: readonly string[]): string | undefined {
  const [name, own] = [`\`${pathOf(command)}\``, flagsOf(command)];
  if (flag === "--data" && /\bfolder\b/i.test(command.usage())) return "Pass the data folder as an argument instead";
  if (flag === "--url" && own.includes("--host")) return `To say where ${name} listens, use --host and --port`;
  if (flag === "--url") return `${name} does not take the URL of a cluster`;
  if (!own.includes("--url")) return undefined;
  if (URL_SYNONYMS.includes(flag)) return `${flag} takes a whole URL, such as ${urlIn([])}`;
  if (flag === "--protocol")
    return `Use \`ayes tx --protocol ${valueIn(words, flag) ?? "3pc"} ...\` or \`ayes start\` for one transaction, or pass --protocol to \`ayes up\``;
  if (flag === "--prefix" && /^(get|keys|scan)$/.test(command.name())) return BY_PREFIX;
  if (flag === "--port" || flag === "--host") return `To connect to that cluster, use --url ${urlIn(words)}`;
  if (flag !== "--data") return undefined;
  const start = `ayes up --data ${valueIn(words, flag) ?? "FOLDER"}`;
  return `${name} connects to a running cluster. Start the cluster with \`${start}\` first`;
}

/** What follows "unknown option FLAG" in an error. */
export function optionHint(command: Command, flag: string, words: readonly string[]): string {
  if (flag === "--data" && pathOf(command) === "ayes jobs retry")
    return ". A retry keeps the job's data. To send other data, use `ayes jobs send QUEUE DATA --id ID --replace`";
  const advice = misplacedOption(command, flag, words);
  return advice === undefined ? typoHint(flag, [...flagsOf(command), "--help"]) : `. ${advice}`;
}

/** `ayes token add`. */
export function pathOf(command: Command): string {
  return command.parent ? `${pathOf(command.parent)} ${command.name()}` : command.name();
}

function rootOf(command: Command): Command {
  return command.parent ? rootOf(command.parent) : command;
}

function ownersOf({ commands }: Command, flag: string): string[] {
  return commands.flatMap((command) =>
    flagsOf(command).includes(flag) ? [`\`${pathOf(command)}\``] : ownersOf(command, flag),
  );
}

/** The value of `--flag VALUE` or `--flag=VALUE`. */
function valueIn(words: readonly string[], flag: string): string | undefined {
  const at = words.findIndex((word) => word === flag || word.startsWith(`${flag}=`));
  const value = words[at] === flag ? words[at + 1] : words[at]?.slice(flag.length + 1);
  return value && !value.startsWith("-") ? value : undefined;
}

/** The URL that `--host` and `--port` stand for. A cluster serves other computers only over HTTPS. */
function urlIn(words: readonly string[]): string {
  const given = valueIn(words, "--host") ?? "127.0.0.1";
  if (isUrl(given)) return given;
  const [, host = `[${given}]`, ownPort] = /^(\[.*\]|[^:]+)(?::(\d+))?$/.exec(given) ?? [];
  const port = /^\d+$/.exec(valueIn(words, "--port") ?? "")?.[0] ?? ownPort ?? DEFAULT_PORT;
  return `${/^(localhost$|127\.|\[::1\]$)/.test(host) ? "http" : "https"}://${host}:${port}`;
}
