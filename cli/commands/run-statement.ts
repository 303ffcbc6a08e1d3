/** Runs one statement, or several in a session, on a running cluster. */

import { type CommandName, describe, STEP_OPTIONS } from "../statements/parsing/grammar.js";
import { parseWords } from "../statements/parsing/parse.js";
import { takesOperations } from "../statements/parsing/tokens.js";
import { type Printer, shellPrinter } from "../statements/printer.js";
import { Runner } from "../statements/runner.js";
import { Session } from "../statements/session.js";
import type { Statement } from "../statements/statement.js";
import { Bodies } from "../statements/steps.js";
import type { Command } from "../terminal/command.js";
import { confirm, isInteractive } from "../terminal/confirm.js";
import type { RemoteFlags } from "../terminal/options.js";
import { Problem } from "../terminal/problem.js";
import { onStopSignal } from "../terminal/signals.js";
import { misplacedOption, typosOf } from "../terminal/suggestions.js";
import { fileReader } from "../terminal/values.js";
import { withLink } from "./scripts.js";
import { promptOnlyText } from "./unknown-command.js";

const SHELL_OPTIONS = ["--json", "--quiet", "--url", "--token-file", "--ca", "--cert", "--help"];

/** Opens a session on a running cluster; it connects when the first statement needs it. */
export function withSession(
  flags: RemoteFlags,
  use: (session: Session, printer: Printer) => Promise<number>,
): Promise<number> {
  return withLink(flags.url, (link) => {
    const session = new Session(link, fileReader(process.stdin), new Bodies(process.stdin), confirm);
    return use(session, shellPrinter(flags));
  });
}

/** Runs one statement. A signal ends one that shows changes, and then the command, cleanly. */
export function runStatement(statement: Statement, flags: RemoteFlags): Promise<number> {
  return withSession(flags, async (session, printer) => {
    const runner = new Runner(session, printer, { isInteractive: isInteractive(), confirm });
    const forget = statement.kind === "follow" ? onStopSignal(() => runner.interrupt()) : undefined;
    const { code } = await runner.runAll([statement], false);
    forget?.();
    return code;
  });
}

/** Runs one statement that a shell has cut into words: `ayes put a 1`. */
export function runWords(words: readonly string[], flags: RemoteFlags, command: Command): Promise<number> {
  const statement = statementIn(words, command);
  // `ayes start transaction` would open a transaction that ends with the command.
  if (statement.kind === "begin") throw new Problem(promptOnlyText("begin"));
  return runStatement(statement, flags);
}

/** Parses the words. If the parser trips over an option of another command, says what to use instead. */
function statementIn(words: readonly string[], command: Command): Statement {
  const given = words.includes("--") ? words.slice(0, words.indexOf("--")) : words;
  const options = given.flatMap((word) => /^--[a-z][a-z0-9-]*/.exec(word)?.[0] ?? []);
  try {
    return parseWords(
      words,
      options.flatMap((option) => typosOf(option, SHELL_OPTIONS)),
    );
  } catch (error) {
    if (!(error instanceof Problem)) throw error;
    const { options: own = {}, readsOptions } = describe(command.name() as CommandName);
    const named: readonly string[] = error.message.match(/--[a-z][a-z0-9-]*/g) ?? [];
    const within = takesOperations(command.name()) ? STEP_OPTIONS : [];
    const isForeign = (option: string) => !Object.hasOwn(own, option) && !within.includes(option);
    // A statement that reads its own options may take `--port` for an argument, and then complain about another word.
    const flag = options.find(
      (option) =>
        isForeign(option) &&
        (named.includes(option) || (readsOptions && /^--(port|host|data|coord|participant)$/.test(option))),
    );
    const advice = flag && misplacedOption(command, flag, given);
    throw advice ? new Problem(`unknown option ${flag}. ${advice}`) : error;
  }
}
