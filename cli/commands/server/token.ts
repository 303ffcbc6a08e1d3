/** `ayes token`: adds, lists and removes tokens in a data folder. Changes hold at once, also while the cluster runs. */

import { resolve } from "node:path";
import { Option } from "commander";
import type { Role } from "../../../runtime/engines/calls/roles.js";
import type { Token } from "../../../runtime/server/access/token-file.js";
import { jsonLine } from "../../statements/json.js";
import { keyIn } from "../../statements/parsing/arguments.js";
import type { Command } from "../../terminal/command.js";
import { EXIT } from "../../terminal/exit.js";
import { configurable, upIn } from "../../terminal/option-sources.js";
import { collect, type OutputFlags, output, span } from "../../terminal/options.js";
import { table } from "../../terminal/table.js";
import { type View, viewOf } from "../../terminal/view.js";

type TokenFlags = OutputFlags & { data?: string };
type AddFlags = TokenFlags & { role: Role; prefix?: readonly string[]; expires?: number };

const ABOUT = [
  "Once a token exists, every client needs one, even on this computer. Changes take effect immediately, without a " +
    "restart. Removing a token also ends the requests that use it. Ayes stores only hashes of the tokens, in " +
    "tokens.json in the data folder.",
  "Roles:\n" +
    "  reader   reads keys, files, changes and the cluster's status\n" +
    "  client   also writes keys and files\n" +
    "  admin    also manages constraints, validators, folders, repairs and faults",
].join("\n\n");

export function addToken(program: Command): void {
  const token = program.command("token").summary("add, list or remove access tokens").description(ABOUT);
  token.examples("ayes token add ann --role admin", "ayes token list", "ayes token remove ann");
  const up = upIn(program);
  const part = (name: string, summary: string) => {
    const command = token.command(name).summary(summary);
    command.option("--data <folder>", "the cluster's data folder (default: ./ayes-data)");
    configurable(output(command), up);
    return command;
  };
  part("add", "create a token and print it once")
    .argument("<name>", "a name that identifies the token")
    .addOption(
      new Option("--role <role>", "what the token allows").choices(["reader", "client", "admin"]).makeOptionMandatory(),
    )
    .option(
      "--prefix <prefix>",
      "restrict the token to keys and files with this prefix: a string, or a JSON array for composite keys " +
        "(repeatable)",
      collect,
    )
    .option("--expires <time>", "how long the token is valid, such as 30d, 12h or 90m", span)
    .examples(
      "ayes token add ann --role admin",
      "ayes token add shop --role client --prefix orders/ --prefix carts/ --expires 30d > shop.token",
    )
    .runs(makeToken);
  part("list", "list the tokens, without their secrets").runs(listTokens);
  part("remove", "revoke a token").argument("<name>", "the token's name").runs(removeToken);
}

/** The secret goes to the standard output alone, so that a shell can keep it. It is not shown again. */
async function makeToken(name: string, { role, prefix, expires, ...flags }: AddFlags): Promise<number> {
  const desk = await import("../../../runtime/server/access/token-desk.js");
  const prefixes = prefix?.map((text) => keyIn(text, "the prefix"));
  const expiresAt = expires === undefined ? undefined : Date.now() + expires;
  const { token, secret } = await desk.addToken(folderOf(flags), { name, role, prefixes, expiresAt });
  const says =
    `token ${name} has the role ${role} and is valid ${untilText(token)}. ` +
    "Save it now, because it is not shown again:\n";
  if (!flags.json && !flags.quiet) process.stderr.write(says);
  process.stdout.write(`${flags.json ? jsonLine({ ...factsOf(token), token: secret }) : secret}\n`);
  return EXIT.done;
}

async function listTokens(flags: TokenFlags): Promise<number> {
  const { readTokens } = await import("../../../runtime/server/access/token-file.js");
  const { requireFolder } = await import("../../../runtime/server/access/token-desk.js");
  const folder = folderOf(flags);
  requireFolder(folder);
  const tokens = readTokens(folder);
  const view = viewOf(process.stdout, flags, "ayes ");
  if (view.json) for (const token of tokens) process.stdout.write(`${jsonLine(factsOf(token))}\n`);
  else if (tokens.length > 0) process.stdout.write(`${tableOf(view, tokens)}\n`);
  else if (!view.quiet) process.stderr.write("no tokens exist, so every user of this computer has full access\n");
  return EXIT.done;
}

async function removeToken(name: string, flags: TokenFlags): Promise<number> {
  const desk = await import("../../../runtime/server/access/token-desk.js");
  await desk.removeToken(folderOf(flags), name);
  const said = flags.json ? jsonLine({ removed: name }) : `token ${name} was removed and no longer grants access`;
  if (flags.json || !flags.quiet) process.stdout.write(`${said}\n`);
  return EXIT.done;
}

function folderOf({ data = "ayes-data" }: TokenFlags): string {
  return resolve(data);
}

function factsOf({ name, role, prefixes, createdAt, expiresAt }: Token): object {
  return { name, role, ...(prefixes && { prefixes }), createdAt, ...(expiresAt !== undefined && { expiresAt }) };
}

function tableOf(view: View, tokens: readonly Token[]): string {
  const rows = tokens.map((token) => {
    const { name, role, prefixes = [], createdAt } = token;
    const keys = prefixes.map((prefix) => JSON.stringify(prefix)).join(" ") || "all";
    return [name, role, keys, new Date(createdAt).toISOString(), untilText(token)];
  });
  return table(view, ["name", "role", "keys", "made", "holds"], rows);
}

function untilText({ expiresAt }: Token): string {
  if (expiresAt === undefined) return "until it is removed";
  const at = new Date(expiresAt).toISOString();
  return expiresAt <= Date.now() ? `no more, since ${at}` : `until ${at}`;
}
