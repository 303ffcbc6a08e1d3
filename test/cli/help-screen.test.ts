/** `ayes --help` fits one screen, `ayes help --all` leaves nothing out, and the help of each command fits 80 columns. */

import { execFileSync } from "node:child_process";
import { createProgram } from "../../cli/program.js";
import type { Command } from "../../cli/terminal/command.js";
import { pathOf } from "../../cli/terminal/suggestions.js";
import { t } from "../tap.js";
import { MAIN, runAyes } from "./ayes.js";

const folder = t.testdir();
const program = createProgram(() => undefined);

function tooWide(text: string): string[] {
  return text.split("\n").filter((line) => line.length > 80);
}

function helpOf(command: Command, width = 80): string {
  let text = "";
  const writeOut = (part: string) => {
    text += part;
  };
  command.configureOutput({ writeOut, getOutHelpWidth: () => width }).outputHelp();
  return text;
}

function commandsBelow({ commands }: Command): Command[] {
  return commands.flatMap((command) => [command, ...commandsBelow(command)]);
}

t.test("the overview fits a terminal of 80 by 24, with a line for each common command", async (t) => {
  const { code, out } = await runAyes(folder, ["--help"]);
  t.equal(code, 0);
  t.ok(out.trimEnd().split("\n").length <= 24);
  t.same(tooWide(out), []);
  t.match(out, /^Ayes commits .*\nCommon commands:\n {2}up .*\nSee `ayes help --all` /s);
  const flags: string[] = out.split("Common commands")[0]?.match(/--[a-z-]+/g) ?? [];
  t.same(flags.slice(0, 3), ["--hosts", "--replicas", "--data"]);
  t.same(
    program.options.filter(({ long = "" }) => !flags.includes(long)),
    [],
  );
  const rows = out.split("\n").filter((line) => /^ {2}[a-z]/.test(line));
  const lines = program.commands.map((command) => `${command.name()} ${command.summary()}`);
  t.equal(rows.length, 12);
  t.same(
    rows.filter((row) => !lines.includes(row.trim().replace(/ +/, " "))),
    [],
  );
  t.notMatch(out, /Others|up-set|(?<!--)register|\blab\b/);
  t.equal((await runAyes(folder, ["help"])).out, out);
});

t.test("--all has every summary and every option of the prompt", async (t) => {
  const { code, out } = await runAyes(folder, ["help", "--all"]);
  t.equal(code, 0);
  t.same(tooWide(out), []);
  const text = out.replace(/\s+/g, " ");
  const expected = [
    ...program.commands.map((command) => ` ${command.name()} ${command.summary()}`),
    ...program.options.map(({ flags, description }) => `${flags} ${description}`),
  ];
  t.same(
    expected.filter((line) => !text.includes(line)),
    [],
  );
  t.equal((await runAyes(folder, ["--help", "--all"])).out, out);
  t.equal((await runAyes(folder, ["help", "all"])).out, out, "as at the prompt");
});

t.test("help finds subcommands, aliases and statements of the prompt", async (t) => {
  t.match(await runAyes(folder, ["help", "token", "add"]), { code: 0, out: /^Usage: ayes token add / });
  t.match(await runAyes(folder, ["help", "lab"]), { code: 0, out: /^Usage: ayes tour\|lab / });
  t.match(await runAyes(folder, ["help", "commit"]), { code: 0, out: /`commit` works only at the prompt/ });
  t.match(await runAyes(folder, ["help", "bakup"]), {
    code: 2,
    err: /unknown command "bakup"\. Did you mean backup\?/,
  });
});

t.test("the help of each command fits 80 columns and explains up-set and register", async (t) => {
  const helps = commandsBelow(program).map((command) => [pathOf(command), helpOf(command)] as const);
  t.same(
    helps.flatMap(([, text]) => tooWide(text)),
    [],
  );
  const unexplained = (term: RegExp, meaning: string) =>
    helps.filter(([, text]) => term.test(text) && !text.replace(/\s+/g, " ").includes(meaning)).map(([path]) => path);
  t.same(unexplained(/up-set/, "in-sync replicas"), []);
  t.same(unexplained(/\bregister\b/, "external decision log"), []);
});

t.test("a terminal that reports no width gets the help of 80 columns", async (t) => {
  for (const command of program.commands.slice(0, 3)) t.equal(helpOf(command, 0), helpOf(command), command.name());
});

t.test("the help of a command says what it does, and what its arguments are", async (t) => {
  const cp = program.commands.find((command) => command.name() === "cp");
  t.match(cp && helpOf(cp), /\n\nCopy files to, from or within a cluster\.\n.*\nArguments:\n {2}source .*ayes:PATH/s);
});

t.test(
  "the built command is executable, as `npx ayes` needs it in a checkout",
  { skip: process.platform === "win32" },
  async (t) => {
    t.match(execFileSync(MAIN, ["--help"], { encoding: "utf8", env: { PATH: process.env.PATH } }), /ayes/);
  },
);
