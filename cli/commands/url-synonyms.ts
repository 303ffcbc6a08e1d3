/** Accepts `--coord URL` and `--participant URL`, which the clients of laboratory exercises take, as other names of `--url`. */

import type { Command } from "commander";
import { isUrl } from "../terminal/place.js";
import { flagsOf, URL_SYNONYMS } from "../terminal/suggestions.js";

/** Handouts also put the option before the name of the command, so it moves behind the other options. */
export function withUrlOption(program: Command, words: readonly string[]): readonly string[] {
  const end = words.includes("--") ? words.indexOf("--") : words.length;
  for (const [index, word] of words.slice(0, end).entries()) {
    const [, flag = word, attached] = /^(--[a-z]+)=(.*)$/s.exec(word) ?? [];
    const url = attached ?? words[index + 1];
    if (!URL_SYNONYMS.includes(flag) || !isUrl(url)) continue;
    const others = words.slice(0, end).toSpliced(index, attached === undefined ? 2 : 1);
    const flags = flagsOf(commandIn(program, others));
    if (flags.includes("--url") && !flags.includes(flag)) return [...others, "--url", url, ...words.slice(end)];
  }
  return words;
}

function commandIn(parent: Command, words: readonly string[]): Command {
  const index = words.findIndex((word) => !word.startsWith("-"));
  const child = parent.commands.find((command) => [command.name(), ...command.aliases()].includes(words[index] ?? ""));
  return child ? commandIn(child, words.slice(index + 1)) : parent;
}
