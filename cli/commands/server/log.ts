/** The log of a cluster that a command has open: its options, where it goes, and what SIGHUP does to it. */

import { closeSync, fstatSync, openSync, readlinkSync, writeSync } from "node:fs";
import { isatty } from "node:tty";
import type { Log } from "../../../runtime/api/log.js";
import { tryOr } from "../../../runtime/support/thrown-values.js";
import { portableJson } from "../../statements/json.js";
import type { Command } from "../../terminal/command.js";
import { viewOf } from "../../terminal/view.js";

const LOG_LEVELS = ["debug", "info", "warn", "error", "silent"] as const;
export const LOG_FORMATS = ["text", "json"] as const;

export type LogFlags = { logLevel?: (typeof LOG_LEVELS)[number]; logFormat?: (typeof LOG_FORMATS)[number] };

/** Adds the options of the log. `usual` names the level without one. */
export function withLog(command: Command, usual: string): Command {
  return command
    .choice("--log-level <level>", `minimum level of the log on stderr (default: ${usual})`, LOG_LEVELS)
    .choice("--log-format <format>", "format of the log (default: text on a terminal, else json)", LOG_FORMATS);
}

/** A log that is not read is kept up to this size. Then lines are left out, so that memory does not fill. */
const BACKLOG_BYTES = 1024 * 1024;

type LogStream = Pick<NodeJS.WriteStream, "isTTY" | "writableLength"> & { write(line: string): unknown };

/** `usual` is the level when no flag says another one. */
export async function logTo(
  stream: LogStream,
  { logLevel, logFormat }: LogFlags,
  usual: (typeof LOG_LEVELS)[number],
): Promise<Log> {
  const { loggerOf } = await import("../../terminal/logger.js");
  const format = logFormat ?? (stream.isTTY ? "text" : "json");
  return loggerOf({
    level: logLevel ?? usual,
    format,
    view: viewOf(stream, {}, ""),
    write: (line) => {
      if (stream.writableLength < BACKLOG_BYTES) stream.write(format === "json" ? portableJson(line, stream) : line);
    },
  });
}

const STDERR = 2;

/** Whether SIGHUP means that the terminal of this server was closed, and not that its log was moved. */
export function endsWithTerminal(): boolean {
  return fileOfStderr() === undefined && [0, 1, STDERR].some((stream) => isatty(stream));
}

/** Writes to stderr, and when that is a file, from each SIGHUP on to what has its name then. */
export class ServiceLog implements LogStream {
  readonly isTTY = process.stderr.isTTY;
  readonly #path = fileOfStderr();
  #file: number | undefined;

  get writableLength(): number {
    return this.#file === undefined ? process.stderr.writableLength : 0;
  }

  write(line: string): void {
    if (this.#file === undefined) return void process.stderr.write(line);
    try {
      writeSync(this.#file, line);
    } catch {
      // A full disk keeps no server from serving.
    }
  }

  /** `log` writes here. */
  listen(log: Log): void {
    if (endsWithTerminal()) return;
    process.on("SIGHUP", () => {
      if (this.#path !== undefined) this.#reopen(this.#path, log);
    });
  }

  #reopen(path: string, log: Log): void {
    const before = this.#file;
    try {
      this.#file = openSync(path, "a", fstatSync(STDERR).mode);
    } catch (error) {
      const says = `cannot reopen the log file, so logging continues in the old file: ${(error as Error).message}`;
      return log({ level: "warn", event: "log-not-reopened", says });
    }
    if (before !== undefined) closeSync(before);
    log({ level: "info", event: "log-reopened", says: "reopened the log file" });
  }
}

/** The path of the file that stderr was sent to. Only Linux tells it. */
function fileOfStderr(): string | undefined {
  return tryOr(undefined, () => (fstatSync(STDERR).isFile() ? readlinkSync(`/proc/self/fd/${STDERR}`) : undefined));
}
