/** `ayes completion`: writes the script that completes commands and options in a shell. */

import type { Option } from "commander";
import { didYouMean } from "../../runtime/encoding/text/nearest.js";
import type { Command } from "../terminal/command.js";
import { EXIT } from "../terminal/exit.js";
import { Problem } from "../terminal/problem.js";

/** An option, and the values that it may have: none when it takes any, `undefined` when it takes none. */
type Offered = { name: string; says: string; values: readonly string[] | undefined };
/** The words and options that may follow some words of a command line, such as `" token add"`. */
type CompletionPoint = { after: string; words: readonly { name: string; says: string }[]; options: readonly Offered[] };

const SHELLS: Readonly<Record<string, (places: readonly CompletionPoint[]) => string>> = { bash, zsh, fish };

export function addCompletion(program: Command): void {
  program
    .command("completion")
    .summary("print a tab-completion script for a shell")
    .argument("<shell>", "bash, zsh or fish")
    .examples("source <(ayes completion bash)", "ayes completion fish | source")
    .runs((shell: string) => {
      process.stdout.write(completionScript(program, shell));
      return EXIT.done;
    });
}

/** The script for a shell; sourcing it makes Tab know the commands and options of `ayes`. */
export function completionScript(program: Command, shell: string): string {
  const write = Object.hasOwn(SHELLS, shell) ? SHELLS[shell] : undefined;
  if (!write) {
    throw new Problem(
      `unsupported shell ${JSON.stringify(shell)}: completion is available for bash, zsh and ` +
        `fish${didYouMean(shell, Object.keys(SHELLS))}`,
    );
  }
  return write(placesOf(program, ""));
}

function placesOf(command: Command, after: string): CompletionPoint[] {
  const parts = command.commands.map((part) => ({ name: part.name(), says: part.summary() }));
  const words = parts.length > 0 ? parts : wordsIn(command);
  const known = command.options.filter(({ hidden }) => !hidden).flatMap(offered);
  const names = new Set(known.map(({ name }) => name));
  const options = [...known, ...optionsIn(command.usage()).filter(({ name }) => !names.has(name)), HELP];
  const deeper = command.commands.flatMap((part) =>
    [part.name(), ...part.aliases()].flatMap((name) => placesOf(part, `${after} ${name}`)),
  );
  return [{ after, words, options }, ...deeper];
}

const HELP: Offered = { name: "--help", says: "show help", values: undefined };

function offered({ long, description, argChoices, required, optional }: Option): Offered[] {
  const values = required || optional ? (argChoices ?? []) : undefined;
  return long ? [{ name: long, says: description, values }] : [];
}

/** Statements of the language say in their usage what may stand first: `list | add PREFIX CONSTRAINT...`. */
function wordsIn(command: Command): { name: string; says: string }[] {
  const forms = command.usage().split(" | ");
  if (forms.length < 2) return [];
  const first = forms.map(
    (form) =>
      form
        .replace(`${command.name()} `, "")
        .replace(/^\[/, "")
        .split(/[\s\]]/, 1)[0] ?? "",
  );
  return first.filter((word) => /^[a-z]+$/.test(word)).map((name) => ({ name, says: "" }));
}

/** And which options they have: `[--read committed|linearizable]`. */
function optionsIn(usage: string): Offered[] {
  return [...usage.matchAll(/(--[a-z-]+)(?: ([^\s\]]+))?/g)].map(([, name = "", value]) => {
    const values = value === undefined ? undefined : value.split("|").filter((word) => /^[a-z0-9]+$/.test(word));
    return { name, says: "", values };
  });
}

// Each script finds the place in the same way: the known words so far.

/** Without an offer, bash completes file names itself, and quotes them correctly. */
function bash(places: readonly CompletionPoint[]): string {
  const offers = places.map(({ after, words, options }) => {
    return `    "${after}") words="${namesOf(words)}" options="${namesOf(options)}" ;;`;
  });
  return `_ayes() {
  local current="\${COMP_WORDS[COMP_CWORD]}" previous="\${COMP_WORDS[COMP_CWORD - 1]}" place="" word words="" options=""
  for word in "\${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    case "$place $word" in
      ${known(places)}) place="$place $word" ;;
    esac
  done
  case "$place $previous" in
${valued(places, (values) => `COMPREPLY=($(compgen -W "${values}" -- "$current")); return`)}
  esac
  case "$place" in
${offers.join("\n")}
  esac
  if [[ "$current" == -* ]]; then words="$options"; fi
  COMPREPLY=($(compgen -W "$words" -- "$current"))
}
complete -o default -F _ayes ayes
`;
}

function zsh(places: readonly CompletionPoint[]): string {
  const offers = places.map(({ after, words, options }) => {
    const described = words.map(({ name, says }) => `'${name}${says && `:${plain(says).replaceAll(":", "")}`}'`);
    return `    "${after}") known=(${described.join(" ")}) options=(${namesOf(options)}) ;;`;
  });
  return `#compdef ayes
_ayes() {
  local place="" word previous="$words[CURRENT-1]"
  local -a known options
  for word in "\${(@)words[2,CURRENT-1]}"; do
    case "$place $word" in
      ${known(places)}) place="$place $word" ;;
    esac
  done
  case "$place $previous" in
${valued(places, (values) => (values === "" ? "_files; return" : `compadd -- ${values}; return`))}
  esac
  case "$place" in
${offers.join("\n")}
  esac
  if [[ "$PREFIX" == -* ]]; then compadd -- $options; return; fi
  if (( $#known )); then _describe command known; else _files; fi
}
compdef _ayes ayes
`;
}

function fish(places: readonly CompletionPoint[]): string {
  const cases = places.flatMap(({ after }) => (after ? [`'${after}'`] : []));
  const lines = places.flatMap(({ after, words, options }) => [
    ...words.map(({ name, says }) => `complete -c ayes -f -n "__ayes_at '${after}'" -a ${name} -d '${plain(says)}'`),
    ...options.map(({ name, says, values }) => {
      const takes = values === undefined ? "" : values.length > 0 ? ` -x -a '${values.join(" ")}'` : " -r";
      return `complete -c ayes -n "__ayes_at '${after}'" -l ${name.slice(2)}${takes} -d '${plain(says)}'`;
    }),
  ]);
  return `function __ayes_at
  set -l place ''
  for word in (commandline -opc)[2..]
    switch "$place $word"
      case ${cases.join(" ")}
        set place "$place $word"
    end
  end
  test "$place" = "$argv[1]"
end
${lines.join("\n")}
`;
}

function namesOf(offered: readonly { name: string }[]): string {
  return offered.map(({ name }) => name).join(" ");
}

/** The pattern of all places but the first, for a \`case\`. */
function known(places: readonly CompletionPoint[]): string {
  return places.flatMap(({ after }) => (after ? [`"${after}"`] : [])).join(" | ");
}

/** Writes the cases for options that take a value, with their choices if there are any. */
function valued(places: readonly CompletionPoint[], offer: (values: string) => string): string {
  const lines = places.flatMap(({ after, options }) =>
    options.flatMap(({ name, values }) =>
      values === undefined ? [] : [`    "${after} ${name}") ${offer(values.join(" "))} ;;`],
    ),
  );
  return lines.join("\n");
}

function plain(text: string): string {
  return text.replaceAll(/['"\\`$]/g, "");
}
