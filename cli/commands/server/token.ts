/** `ayes token`: adds, lists and removes tokens in a data folder. Changes hold at once, also while the cluster runs. */

import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { Option } from "commander";
import type { Token } from "../../../runtime/cluster/data-folder/token-file.js";
import type { Role } from "../../../runtime/engines/calls/roles.js";
import { jsonLine } from "../../statements/json.js";
import { shellWord } from "../../statements/key-words.js";
import { keyIn } from "../../statements/parsing/arguments.js";
import type { Command } from "../../terminal/command.js";
import { EXIT } from "../../terminal/exit.js";
import { configurable, upIn } from "../../terminal/option-sources.js";
import { collect, type OutputFlags, output, span } from "../../terminal/options.js";
import { Problem } from "../../terminal/problem.js";
import { table } from "../../terminal/table.js";
import { harmless, type View, viewOf } from "../../terminal/view.js";

type TokenFlags = OutputFlags & { data?: string };
type AddFlags = TokenFlags & { role: Role; prefix?: readonly string[]; expires?: number };
type RemoveFlags = TokenFlags & { allowAnonymous?: boolean };

const ABOUT = [
  "Once a token was added, every client needs one, even on this computer and after the last token is removed. " +
    "Changes take effect immediately, without a restart. Removing a token also ends the requests that use it. " +
    "Ayes stores only hashes of the tokens, in tokens.json in the data folder.",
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
      "ayes token add shop --role client --prefix orders/ --prefix carts/ --expires 30d",
    )
    .runs(makeToken);
  part("list", "list the tokens, without their secrets").runs(listTokens);
  part("remove", "revoke a token")
    .argument("[name]", "the token's name")
    .option("--allow-anonymous", "when no token is left: serve every user of this computer, as an admin")
    .runs(removeToken);
}

/** The secret goes to the standard output alone, so that a shell can keep it. It is not shown again. */
async function makeToken(name: string, { role, prefix, expires, ...flags }: AddFlags): Promise<number> {
  const desk = await import("../../../runtime/server/access/token-desk.js");
  const prefixes = prefix?.map((text) => keyIn(text, "the prefix"));
  const expiresAt = expires === undefined ? undefined : Date.now() + expires;
  const folder = folderOf(flags);
  const { token, secret } = await desk.addToken(folder, { name, role, prefixes, expiresAt });
  await warnIfNoCluster(folder);
  const says =
    `token ${name} has the role ${role} and is valid ${untilText(token)}. It applies to ${harmless(folder)}. ` +
    "Save it now, because it is not shown again:\n";
  if (!flags.json && !flags.quiet) process.stderr.write(says);
  process.stdout.write(`${flags.json ? jsonLine({ ...factsOf(token), token: secret, folder }) : secret}\n`);
  return EXIT.done;
}

/** A token in the wrong folder seems to work, because an open server accepts every request. */
async function warnIfNoCluster(folder: string): Promise<void> {
  const { PARTICIPANT_FILE, SHAPE_FILE } = await import("../../../runtime/cluster/data-folder/cluster-file.js");
  if ([SHAPE_FILE, PARTICIPANT_FILE].some((file) => existsSync(join(folder, file)))) return;
  process.stderr.write(
    `warning: ${harmless(folder)} has no cluster yet. To protect an existing cluster, pass its folder with --data\n`,
  );
}

async function listTokens(flags: TokenFlags): Promise<number> {
  const { accessWithoutTokens } = await import("../../../runtime/server/access/local-users.js");
  const { readTokenFile, tokensPath } = await import("../../../runtime/cluster/data-folder/token-file.js");
  const { requireFolder } = await import("../../../runtime/server/access/token-desk.js");
  const folder = folderOf(flags);
  requireFolder(folder);
  const { tokens, anonymous, isLost } = readTokenFile(tokensPath(folder));
  const view = viewOf(process.stdout, flags, "ayes ");
  if (view.json) for (const token of tokens) process.stdout.write(`${jsonLine(factsOf(token))}\n`);
  else if (tokens.length > 0) process.stdout.write(`${tableOf(view, tokens)}\n`);
  else if (!view.quiet)
    process.stderr.write(
      `${isLost ? "tokens.json is missing" : "no tokens exist"}, so ${anonymous === "refused" ? closedText(folder) : accessWithoutTokens(anonymous === "allowed")}\n`,
    );
  return EXIT.done;
}

async function removeToken(name: string | undefined, flags: RemoveFlags): Promise<number> {
  const desk = await import("../../../runtime/server/access/token-desk.js");
  const folder = folderOf(flags);
  const answer = (text: string): number => {
    const said = flags.json ? jsonLine({ removed: name, allowAnonymous: flags.allowAnonymous }) : text;
    if (flags.json || !flags.quiet) process.stdout.write(`${said}\n`);
    return EXIT.done;
  };
  if (flags.allowAnonymous) {
    const { accessWithoutTokens } = await import("../../../runtime/server/access/local-users.js");
    await desk.allowAnonymous(folder, name);
    return answer(`no token is left or required, so ${accessWithoutTokens(true)}`);
  }
  if (name === undefined) throw new Problem("pass the name of the token to remove. `ayes token list` shows the names");
  const others = await desk.removeToken(folder, name);
  const code = answer(`token ${name} was removed and no longer grants access`);
  if (others.length === 0) process.stderr.write(`that was the last token, so ${closedText(folder)}\n`);
  return code;
}

function closedText(folder: string): string {
  return (
    "the server refuses every client until you add a token. To serve this computer's users without one, " +
    `run \`ayes token remove --allow-anonymous --data ${harmless(shellWord(folder))}\``
  );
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
