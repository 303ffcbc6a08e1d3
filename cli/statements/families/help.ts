/** `help`, `timing` and `quit`: statements about the prompt itself. */

import { wrapped } from "../../terminal/width.js";
import { choiceOf } from "../parsing/arguments.js";
import type { Family } from "../statement-family.js";

export type PromptStatement =
  | { kind: "help"; topic: string | undefined }
  /** Without a value it switches. */
  | { kind: "timing"; on: boolean | undefined }
  | { kind: "quit" };

export type HelpReply = { kind: "help"; text: string };

export const HELP = {
  commands: {
    timing: {
      usage: "timing [on|off]",
      says: "show how long each statement takes",
      examples: ["timing on", "\\timing"],
      aliases: ["\\timing"],
      choices: ["on", "off"],
      promptOnly: true,
      parse: (input) => {
        const token = input.takeAny();
        return { kind: "timing", on: token ? choiceOf(token, "timing", ["on", "off"]) === "on" : undefined };
      },
    },
    help: {
      usage: "help [COMMAND|TOPIC|all]",
      says: "list the commands, or explain one",
      examples: ["help", "help put", "help transactions", "help 2pc", "help all"],
      aliases: ["\\?", "?"],
      readsOptions: true,
      promptOnly: true,
      parse: (input, language) => ({ kind: "help", topic: input.hasMore ? language.subject(input.rest()) : undefined }),
    },
    quit: {
      usage: "quit",
      says: "leave the prompt (also exit, \\q, Ctrl-D)",
      examples: ["quit"],
      aliases: ["exit", "\\q"],
      promptOnly: true,
      parse: () => ({ kind: "quit" }),
    },
  },
  handlers: { help: async ({ topic }, session) => ({ kind: "help", text: session.help(topic) }) },
  outputs: {
    help: {
      text: ({ columns }, { text }) => ({ result: wrapped(text, columns) }),
      json: ({ text }) => [{ help: text }],
    },
  },
} satisfies Family<PromptStatement, HelpReply>;
