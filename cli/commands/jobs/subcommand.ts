/** What a subcommand of `ayes jobs` declares, and the options that several of them read. */

import { InvalidArgumentError } from "commander";
import type { ReturningStore } from "../../../runtime/api/store.js";
import { durationOf } from "../../statements/parsing/arguments.js";
import type { Token } from "../../statements/parsing/tokens.js";
import type { Reply } from "../../statements/reply.js";
import type { Command } from "../../terminal/command.js";
import type { RemoteFlags } from "../../terminal/options.js";
import type { View } from "../../terminal/view.js";

export type Queues = Pick<ReturningStore, "queue">;

export type JobFlags = RemoteFlags & {
  state?: string;
  limit?: number;
  offset?: number;
  deadline?: number;
  id?: string;
  delay?: number;
  at?: number;
  group?: string;
  priority?: number;
  error?: string;
  all?: boolean;
  dryRun?: boolean;
  reopen?: string[];
  yes?: boolean;
  deduplicate?: number;
  maxAttempts?: number;
  replace?: boolean;
  name?: string;
  timeZone?: string;
};

export type Subcommand = {
  summary: string;
  about: string;
  /** Its arguments. One in brackets may be left out. */
  words: readonly string[];
  options?(command: Command): unknown;
  examples: readonly string[];
  exitCodes?: string;
  /** Whether it may create the tables of Ayes in a database that has none. */
  creates?: boolean;
  run(store: Queues, words: readonly string[], flags: JobFlags, view: View): Promise<Reply>;
};

export const LISTED_STATES: readonly string[] = [
  "waiting",
  "running",
  "failed",
  "done",
  "cancelled",
  "all",
  "ready",
  "delayed",
  "retrying",
];

export function filterOptions(command: Command): Command {
  return command
    .option("--group <key>", "only jobs of this group")
    .option("--error <text>", "only jobs whose latest error contains this text");
}

/** Loads the code of jobs only when a subcommand runs, so that help starts fast. */
export function inspection(): Promise<typeof import("../../../runtime/addons/jobs/inspection.js")> {
  return import("../../../runtime/addons/jobs/inspection.js");
}

export function overview(): Promise<typeof import("../../../runtime/addons/jobs/overview.js")> {
  return import("../../../runtime/addons/jobs/overview.js");
}

export function tokenOf(text: string): Token {
  return { kind: "word", text, bare: true, start: 0, end: 0 };
}

/** Parses a duration as the prompt does, and also accepts zero. */
export function duration(text: string): number {
  try {
    return /^0+(ms|[smhd])?$/.test(text) ? 0 : durationOf(tokenOf(text), "the duration");
  } catch {
    throw new InvalidArgumentError("Expected a number of milliseconds, or a duration such as 30s, 10m, 2h or 1d.");
  }
}
