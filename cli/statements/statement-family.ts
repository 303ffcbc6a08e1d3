/** Types of the parts of a family of statements: commands, handlers, and the output of replies. */

import type { Shown, View } from "../terminal/view.js";
import type { Arguments } from "./parsing/arguments.js";
import type { Token } from "./parsing/tokens.js";
import type { Reply } from "./reply.js";
import type { Request, Session } from "./session.js";
import type { Statement, Step } from "./statement.js";

/** A command: its help, what completion and the shell need to know, and its parser. */
export type Command = {
  usage: string;
  says: string;
  /** More for `help COMMAND`, one line each. */
  details?: readonly string[];
  examples: readonly string[];
  /** Other words that mean the same command. */
  aliases?: readonly string[];
  /** Options with the names of their values; an empty name means that it takes none. */
  options?: Readonly<Record<string, string>>;
  /** The parser reads options itself: words of this command may look like them. */
  readsOptions?: true;
  /** Words that stand for a choice, for completion. */
  choices?: readonly string[];
  /** Kind of thing that the first word behind the command names, for completion. */
  names?: "key" | "file" | "node" | "transaction";
  /** All words behind the command name the same, not only the first. */
  namesSeveral?: true;
  /** Not made into a command of the shell, which has none of this name or one of its own. */
  promptOnly?: true;
} & (
  | { parse(input: Arguments, language: Language): Statement; step?(input: Arguments): Step }
  /** An operation that may stand in a `tx`; alone it is a transaction of its own. */
  | { parse?: undefined; step(input: Arguments): Step }
);

/** Parses other commands that stand within a statement. */
export type Language = {
  statement(tokens: readonly Token[]): Statement;
  /** An operation of a `tx`. `all` are the words of the `tx`. */
  step(tokens: readonly Token[], all: Arguments): Step;
  isStep(token: Token): boolean;
  /** The command or the topic of `help` that these words name. */
  subject(tokens: readonly Token[]): string;
};

/** Output of a reply: text, JSON lines, and the exit code if it is not always 0. */
export type Output<R> = {
  text(view: View, reply: R): Shown;
  json(reply: R): readonly object[];
  exit?(reply: R): number;
};

type Of<Union, Kind> = Extract<Union, { kind: Kind }>;

/** Carries out a statement, for each kind. */
export type Handlers<S extends Request> = {
  readonly [Kind in S["kind"]]: (statement: Of<S, Kind>, session: Session) => Promise<Reply>;
};

/** Output of each kind of reply. */
export type Outputs<R extends Reply> = { readonly [Kind in R["kind"]]: Output<Of<R, Kind>> };

/** A family with the statements `S`, and the replies `R` that only it gives. A missing part does not compile. */
export type Family<S extends Statement, R extends Reply = never> = {
  readonly commands: Readonly<Record<string, Command>>;
  readonly handlers: Handlers<Extract<S, Request>>;
} & ([R] extends [never] ? unknown : { readonly outputs: Outputs<R> });
