/** Log of a server: text or JSON, without secrets, and without characters that could forge a line. */

import pino from "pino";
import type { Log, LogEntry, LogLevel } from "../../runtime/api/log.js";
import { redactUrls } from "../../runtime/support/redaction.js";
import { unicodeEscape } from "../../runtime/support/text.js";
import { paint, type View } from "./view.js";

export type LogOptions = {
  level: LogLevel | "silent";
  format: "text" | "json";
  /** The view of the stream that the log goes to. */
  view: View;
  write(line: string): void;
};

/** Fields that are left out of a log, at any depth. */
const SECRETS = [
  "token",
  "secret",
  "password",
  "authorization",
  "cookie",
  "headers",
  "value",
  "values",
  "bytes",
  "key",
];
const HIDDEN = "[hidden]";
/** Tokens of Ayes, and any other bearer token. */
const TOKENS = /\bayes_[\w-]{16,}|\bBearer +[^\s"\\]+/gi;
/** Characters that end lines, move the cursor or turn text around. JSON itself escapes only those below a space. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: they are what must go
const CONTROLS = /[\u0000-\u001f\u007f-\u009f\u2028\u2029\u200e\u200f\u202a-\u202e\u2066-\u2069]/g;

export function loggerOf({ level, format, view, write }: LogOptions): Log {
  const lineOf = (json: string) => (format === "json" ? escaped(json) : textOf(JSON.parse(json), view));
  const logger = pino(
    {
      level,
      base: null,
      messageKey: "says",
      timestamp: pino.stdTimeFunctions.isoTime,
      formatters: { level: (name) => ({ level: name }) },
      redact: { paths: SECRETS.flatMap((name) => [name, `*.${name}`, `*.*.${name}`]), censor: HIDDEN },
    },
    { write: (json) => write(`${lineOf(redacted(json))}\n`) },
  );
  return ({ level: of, says, ...fields }: LogEntry) => logger[of](fields, says);
}

/** Each string is redacted by itself, so that the line stays valid JSON. */
function redacted(json: string): string {
  const entry: unknown = JSON.parse(json.replace(TOKENS, HIDDEN));
  return JSON.stringify(entry, (_, value: unknown) => (typeof value === "string" ? redactUrls(value) : value));
}

type Line = { level: LogLevel; time: string; says: string; event: string };

const COLOURS = { debug: "dim", info: "dim", warn: "yellow", error: "red" } as const;

/** `12:00:00.123 warn  n1 is down  event=node-down node=n1`. */
function textOf({ level, time, says, ...fields }: Line, view: View): string {
  const about = Object.entries(fields).map(([name, value]) => `${name}=${wordOf(value)}`);
  const shown = `${paint(view, COLOURS[level], level.padEnd(5))} ${escaped(says)}`;
  return `${time} ${shown}  ${paint(view, "dim", escaped(about.join(" ")))}`;
}

function wordOf(value: unknown): string {
  return typeof value === "string" && /^[^\s"=]+$/.test(value) ? value : JSON.stringify(value);
}

function escaped(text: string): string {
  return text.replace(CONTROLS, unicodeEscape);
}
