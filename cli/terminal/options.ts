/** Options that several commands share, and how their values are read. */

import { InvalidArgumentError, Option } from "commander";
import type { Command } from "./command.js";
import { withCredentials } from "./credentials.js";
import { withSchema } from "./schema.js";

/** The help of `--membership`, which also says what an up-set is. */
export const MEMBERSHIP =
  "which replicas vote: all of them, or only the in-sync replicas (up-set), so that writes continue while a " +
  "replica is down";

/** The help of `--chaos`. */
export const CHAOS = "allow fault injection (crash, pause, cut and similar commands)";

/** The help of `--watchdog-ms`. */
export const WATCHDOG =
  "restart a node that has not responded for this long, at least 2000, or 0 for never (default: 10000, or 0 with --chaos)";

/** The help of `--retain`. */
export const RETAIN = "number of transaction outcomes that each node retains (default: 50000)";
/** The help of `--retain-changes`. */
export const RETAIN_CHANGES = "number of commits that each replica retains for watches, up to 64 MiB (default: 100000)";

/** Adds the options of a command that opens a cluster. */
export function clusterOptions(command: Command): Command {
  const sized = command
    .option("--data <folder>", "the cluster's data folder (default: ./ayes-data)")
    .option(
      "--must-exist",
      "fail instead of creating a cluster if the data folder has none, for example when its disk is not mounted",
    )
    .option("--replicas <n>", "number of replicas (default: 3)", count)
    .option("--coordinators <n>", "number of coordinators (default: 1)", count)
    .choice("--hosts <kind>", "run the nodes as threads or as processes (default: threads)", ["threads", "processes"])
    .addOption(
      protocol(
        "commit protocol for transactions that do not specify one (default: 2pc, or 3pc with --membership up-set)",
      ),
    )
    .choice("--membership <who>", `${MEMBERSHIP} (default: all)`, ["all", "up-set"])
    .option("--retain <n>", RETAIN, count)
    .option("--retain-changes <n>", RETAIN_CHANGES, count)
    .option("--watchdog-ms <ms>", WATCHDOG, none)
    .option(
      "--auto-repair",
      "replace a replica's damaged storage with a copy from the other replicas (default, except with --execute or --file)",
    )
    .option("--no-auto-repair", "leave a replica with damaged storage down until you run `ayes repair`")
    .option("--chaos", CHAOS);
  return withRegister(sized);
}

/** Adds the options of a register of decisions. */
export function withRegister(command: Command): Command {
  return command
    .option(
      "--register <url>",
      "URL of an etcd to use as the external decision log (register), so that participants need not wait for a " +
        "crashed coordinator",
    )
    .option("--register-ca <file>", "CA certificate (PEM) for verifying an etcds:// register");
}

export function protocol(says: string): Option {
  return new Option("--protocol <name>", says).choices(["2pc", "3pc"]);
}

export type OutputFlags = { json?: boolean; quiet?: boolean };
export type RemoteFlags = OutputFlags & { url?: string };

/** An option for runs that may mix both protocols. */
export function protocolMix(says: string): Option {
  return new Option("--protocol <name>", says).choices(["2pc", "3pc", "mixed"]);
}

/** Adds the options of output. */
export function output(command: Command): Command {
  return command
    .option("--json", "print one JSON object per line")
    .option("-q, --quiet", "print only results, warnings and errors");
}

/** Adds the options of a command that talks to a running cluster. */
export function remote(command: Command): Command {
  const placed = output(command).option(
    "-u, --url <url>",
    "URL of the cluster, or for keys and jobs of a database or etcd (or set AYES_URL, or `url` in .ayesrc; default: the cluster that runs in this folder, else http://127.0.0.1:7411)",
  );
  return withCredentials(withSchema(placed));
}

/** Adds the options of a command that runs statements. */
export function script(command: Command): Command {
  if (command.name() === "ayes") output(command);
  return command.option("--continue", "keep going after a statement fails");
}

export const EXIT_CODES =
  "0 success   1 aborted or not found   2 invalid usage or input   3 cluster unreachable   4 outcome unknown";

/** Collects the values of an option that may be given several times. */
export function collect(value: string, earlier: string[] | undefined): string[] {
  return [...(earlier ?? []), value];
}

/** A whole number of at least 1. */
export const count = within(/^\d{1,9}$/, 1, 1e9, "a whole number of at least 1");

/** How many clients one process may have. */
export const clients = within(/^\d{1,4}$/, 1, 1000, "a whole number from 1 to 1000");

/** The seed of a random run. */
export const seed = within(/^\d{1,10}$/, 0, 2 ** 32 - 1, "a seed from 0 to 4294967295");

/** A whole number, or none. */
export const none = within(/^\d{1,9}$/, 0, 1e9, "a whole number");

/** A TCP port. */
export const port = within(/^\d{1,5}$/, 0, 65_535, "a port from 0 to 65535");

/** A span of seconds. */
export const positive = within(/^\d+(\.\d+)?$/, 0.1, 86_400, "a number of seconds from 0.1 to 86400");

/** A span of minutes. */
export const minutes = within(/^\d+(\.\d+)?$/, 0.1, 10_080, "a number of minutes from 0.1 to 10080");

/** A span of seconds, or none. */
export const notNegative = within(/^\d+(\.\d+)?$/, 0, 86_400, "a number of seconds from 0 to 86400");

/** A share of the whole. */
export const fraction = within(/^\d+(\.\d+)?$/, 0, 1, "a number from 0 to 1");

const UNITS_MS: Readonly<Record<string, number>> = { m: 60_000, h: 3_600_000, d: 86_400_000 };
const LONGEST_MS = 3650 * 86_400_000;

/** How long a token or certificate holds, in milliseconds. */
export function span(text: string): number {
  const [, count = "", unit = ""] = /^(\d{1,6})([mhd])$/.exec(text) ?? [];
  const ms = Number(count) * (UNITS_MS[unit] ?? 0);
  if (ms > 0 && ms <= LONGEST_MS) return ms;
  throw new InvalidArgumentError("Expected a duration of at most ten years, such as 90m, 12h or 30d.");
}

function within(form: RegExp, least: number, most: number, what: string): (text: string) => number {
  return (text) => {
    const value = form.test(text) ? Number(text) : Number.NaN;
    if (!(value >= least && value <= most)) throw new InvalidArgumentError(`Expected ${what}.`);
    return value;
  };
}
