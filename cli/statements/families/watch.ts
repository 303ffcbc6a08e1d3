/** `watch`: prints committed changes, or repeats a statement. The runner carries it out. */

import type { ErrorCode } from "../../../runtime/api/error-codes.js";
import type { AyesError } from "../../../runtime/api/errors.js";
import type { Key } from "../../../runtime/api/operations.js";
import type { WatchEvent } from "../../../runtime/api/watches.js";
import { escapeValue } from "../../../runtime/encoding/values.js";
import { eventBody } from "../../../runtime/server/http/protocol/answers.js";
import { Problem } from "../../terminal/problem.js";
import { harmless } from "../../terminal/view.js";
import { Arguments, keyOf, textOf } from "../parsing/arguments.js";
import type { Token } from "../parsing/tokens.js";
import type { Statement } from "../statement.js";
import type { Family, Language } from "../statement-family.js";

export type WatchStatement =
  | { kind: "watch"; everyMs: number; statement: Statement }
  /** `watch` without a number of seconds. */
  | { kind: "follow"; prefix: Key | undefined; since: string | undefined };

export type WatchReply = { kind: "change"; event: WatchEvent };

const USAGE = "watch [PREFIX] [--since POSITION] | watch SECONDS STATEMENT";
const OPTIONS = { "--since": "POSITION" };

export const WATCH = {
  commands: {
    watch: {
      usage: USAGE,
      says: "stream committed changes, or repeat a statement, until Ctrl-C",
      details: [
        "Each transaction is printed on one line, which starts with its position.",
        "--since POSITION resumes after that position, and --since begin starts at the beginning.",
        "If the first argument is a number, it is the interval in seconds. Quote a prefix that looks like a number.",
      ],
      examples: ["watch", "watch accounts/", "watch accounts/ --since begin", "watch 1 status", "watch 0.5 get a"],
      aliases: ["\\watch"],
      options: OPTIONS,
      readsOptions: true,
      names: "key",
      promptOnly: true,
      parse: parseWatch,
    },
  },
  handlers: {},
  outputs: {
    change: { text: (_, { event }) => ({ result: changeText(event) }), json: ({ event }) => [eventBody(event)] },
  },
} satisfies Family<WatchStatement, WatchReply>;

function parseWatch(input: Arguments, language: Language): WatchStatement {
  const token = input.takeAny();
  if (!token || !isSeconds(token)) return parseFollow(token ? [token, ...input.rest()] : []);
  const seconds = Number(token.text);
  if (seconds < 0.1 || seconds > 86_400) {
    throw new Problem("the interval must be between 0.1 and 86400 seconds", token.start);
  }
  const rest = input.rest();
  if (rest.length === 0) input.take("the statement to repeat");
  const statement = language.statement(rest);
  if (["watch", "follow", "begin", "quit"].includes(statement.kind)) {
    throw new Problem(`${rest[0]?.text} cannot be repeated`, rest[0]?.start);
  }
  return { kind: "watch", everyMs: seconds * 1000, statement };
}

/** A bare number means seconds, not a prefix of keys. */
function isSeconds(token: Token): boolean {
  return token.kind === "word" && token.bare && /^\d+(\.\d+)?$/.test(token.text);
}

function parseFollow(tokens: readonly Token[]): WatchStatement {
  const [first] = tokens;
  if (!first) return { kind: "follow", prefix: undefined, since: undefined };
  const input = new Arguments(first, tokens, USAGE, OPTIONS);
  const prefix = input.takeAny();
  const since = input.option("--since");
  input.end();
  return {
    kind: "follow",
    prefix: prefix && keyOf(prefix, "the prefix"),
    since: since && textOf(since, "--since"),
  };
}

/** One line for a transaction. It begins with the position that `--since` takes. */
function changeText({ position, txn, changes }: WatchEvent): string {
  const texts = changes.map(({ key, value }) => {
    const name = typeof key === "string" ? key : JSON.stringify(key);
    if (value === undefined) return `${name} deleted`;
    return `${name} = ${value instanceof Uint8Array ? `${value.length} bytes` : JSON.stringify(escapeValue(value))}`;
  });
  return harmless(`${position}  ${txn}  ${texts.join(", ")}`);
}

const UNREACHABLE: ReadonlySet<ErrorCode> = new Set(["gateway-lost", "no-cluster", "timeout"]);

/** Says why a watch waits for its cluster or, without a reason, that it goes on. */
export function interruptionText(why: AyesError | undefined, now = new Date()): string {
  const time = now.toTimeString().slice(0, 5);
  if (!why) return `reconnected at ${time}. No change was missed`;
  if (UNREACHABLE.has(why.code)) return `connection lost at ${time}. Reconnecting`;
  return harmless(`no response since ${time}, retrying: ${why.message}`);
}
