/** What a page shows of a terminal: its commands typed into one shell, and what they print beside what the page says. */

import { spawnSync } from "node:child_process";
import { chmodSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { MAIN } from "../cli/ayes.js";

/**
 * A command with the lines that it goes on in, and what the page says that it prints. `on`: the machine, where there are
 * several.
 */
export type Typed = { on: string; command: string; printed: string[] };

const PATIENCE_MS = 300_000;
const MARK = "@@ what the next command prints @@";

/** The commands of all console blocks, in their order. */
export function commandsIn(page: string): Typed[] {
  const commands: Typed[] = [];
  for (const [, block = ""] of page.matchAll(/^```console\n(.*?)^```/gms)) {
    for (const line of block.trimEnd().split("\n")) {
      const last = commands.at(-1);
      const [, on, command] = /^([A-Z]?)\$ (.*)$/.exec(line) ?? [];
      if (on !== undefined && command !== undefined) commands.push({ on, command, printed: [] });
      else if (line.startsWith("> ") && last?.printed.length === 0) last.command += `\n${line.slice(2)}`;
      else last?.printed.push(line);
    }
  }
  return commands;
}

/** Puts `ayes` into a folder, and returns the environment of a user who works there. */
export function userIn(folder: string): NodeJS.ProcessEnv {
  const programs = join(folder, ".programs");
  mkdirSync(programs, { recursive: true });
  const words = [process.execPath, MAIN].map((word) => `'${word}'`);
  writeFileSync(join(programs, "ayes"), `#!/bin/sh\nexec ${words.join(" ")} "$@"\n`);
  chmodSync(join(programs, "ayes"), 0o755);
  const inherited = Object.entries(process.env).filter(
    ([name]) => name !== "NODE_OPTIONS" && !name.startsWith("AYES_"),
  );
  return {
    ...Object.fromEntries(inherited),
    HOME: folder,
    NO_COLOR: "1",
    PATH: `${programs}:${process.env.PATH}`,
  };
}

/** The words of a program that runs a script of bash on a terminal. */
export function onTerminal(path: string): string[] {
  return ["script", "--quiet", "--return", "--command", `bash ${path}`, "/dev/null"];
}

/** Types them into one shell in a folder, on a terminal, and returns what each has printed. */
export function typeAll(folder: string, commands: readonly Typed[]): string[][] {
  const env = userIn(folder);
  const lines = commands.map(({ command }) => `echo; echo '${MARK}'\n${command}`);
  // What it has started ends with it, however it ends.
  const text = ["stty cols 200", "trap 'kill $(jobs -p) 2> /dev/null; wait' EXIT", ...lines, ""].join("\n");
  const path = join(folder, ".programs", "typed");
  writeFileSync(path, text);
  const [program = "", ...words] = onTerminal(path);
  const { stdout } = spawnSync(program, words, {
    cwd: folder,
    env,
    encoding: "utf8",
    maxBuffer: 1e8,
    timeout: PATIENCE_MS,
  });
  return stdout
    .split(`${MARK}\r\n`)
    .slice(1)
    .map((part) => shownOf(part));
}

/** What is left on the screen of a terminal: lines that were drawn anew are there once. */
export function shownOf(text: string): string[] {
  const lines = text.split("\r\n").map((line) => {
    // A bar returns to where it began.
    const last = line.replaceAll("\u001b8", "\r").split("\r").at(-1) ?? "";
    // biome-ignore lint/suspicious/noControlCharactersInRegex: they are what must go
    return last.replaceAll(/\u001b\[[0-9;?]*[a-zA-Z]/g, "").trimEnd();
  });
  while (lines.at(-1) === "") lines.pop();
  // Whether a statement waits long enough for these notes depends on the machine.
  return lines.filter((line) => !/^\((still waiting: |\S+ waited for an in-doubt write)/.test(line));
}

/** Ids, times, sizes and numbers of three digits and more are others each time; all else is as the page says. */
export function withoutChance(line: string): string {
  return line
    .replaceAll(/\b01[0-9A-Z]{24}\b/g, "ID")
    .replaceAll(/\b[0-9a-f]{16,64}\b/g, "ID")
    .replaceAll(/\d{4}-\d\d-\d\d(T[\d:.]+Z)?/g, "TIME")
    .replaceAll(/\d+(\.\d+)? (ms|s|bytes|B|[KMG]iB|records?)\b/g, "AMOUNT")
    .replaceAll(/v?\d[\d.]{2,}/g, "N")
    .replaceAll(/\s+/g, " ");
}

/** Whether this was printed; a line \`...\` stands for any lines. */
export function isAsSaid(said: readonly string[], printed: readonly string[]): boolean {
  const [first, ...rest] = said;
  if (first === undefined) return printed.length === 0;
  if (first === "...") return printed.some((_, index) => isAsSaid(rest, printed.slice(index + 1))) || rest.length === 0;
  const [line, ...others] = printed;
  return line !== undefined && isLineAsSaid(first, line) && isAsSaid(rest, others);
}

/** What was measured, as 0.36 in a table, may be a whole number the next time. */
function isLineAsSaid(said: string, printed: string): boolean {
  const words = withoutChance(said.replaceAll(/(?<![\w.])\d+\.\d+(?![\w.]| (ms|s|[KMG]iB)\b)/g, "MEASURED")).split(" ");
  const found = withoutChance(printed).split(" ");
  const isSaid = (word: string, index: number) =>
    word === "MEASURED" ? /^(N|\d+)$/.test(found[index] ?? "") : word === found[index];
  return words.length === found.length && words.every(isSaid);
}
