/** Starts our threads and child processes independently of how the application was started, and interprets their exits. */

import type { ChildProcess } from "node:child_process";
import { realpathSync } from "node:fs";
import { createRequire } from "node:module";

/**
 * The variables through which Node passes on flags and roles. With `WATCH_REPORT_DEPENDENCIES`, which `--watch` sets, a child
 * reports each module that it loads on the channel to its parent.
 */
const NODE_VARIABLES = ["NODE_OPTIONS", "WATCH_REPORT_DEPENDENCIES", "NODE_TEST_CONTEXT", "NODE_UNIQUE_ID"];

/** The environment of a thread or process of ours. The application's loaders and flags would slow it down or break it. */
export function childEnvironment(): Record<string, string> {
  const kept = Object.entries(process.env).filter(([name]) => !NODE_VARIABLES.includes(name));
  return Object.fromEntries(kept) as Record<string, string>;
}

/**
 * The environment of a node. Reading extra certificate authorities would take as long as the rest of its start, and a node
 * trusts only the authority of its cluster.
 */
export function nodeEnvironment(): Record<string, string> {
  const { NODE_EXTRA_CA_CERTS: _authorities, ...rest } = childEnvironment();
  return rest;
}

/** The only flags of the application that a child needs: under Yarn Plug'n'Play, Node finds no package without Yarn's hook. */
export function childFlags(): string[] {
  return process.versions.pnp ? ["--require", createRequire(import.meta.url).resolve("pnpapi")] : [];
}

/** A process that could not be created has no id to send the signal to. */
export function killChild(child: ChildProcess): void {
  if (child.pid !== undefined) child.kill("SIGKILL");
}

/** Ends a child process of ours. `process.exit` waits for V8's background threads, and can deadlock there after the parent has died. */
export function endAtOnce(): void {
  process.kill(process.pid, "SIGKILL");
}

/** `process.cwd()` cannot answer this, because it returns a cached path. */
export function hasWorkingFolder(): boolean {
  try {
    realpathSync.native(".");
    return true;
  } catch {
    return false;
  }
}

/** Whether a message is an object with one of these fields. Node and preloaded tools send their own messages on the same channel. */
export function hasAnyField(message: unknown, ...fields: string[]): boolean {
  return typeof message === "object" && message !== null && fields.some((field) => field in message);
}

const CRASH_SIGNALS: readonly string[] = ["SIGBUS", "SIGSEGV", "SIGABRT", "SIGILL", "SIGFPE"];
/** Windows has no signals. A process that crashes there exits with the status code of the exception, or with that of `abort`. */
const WINDOWS_CRASHES: ReadonlyMap<number, string> = new Map([
  [0xc0000005, "STATUS_ACCESS_VIOLATION"],
  [0xc0000006, "STATUS_IN_PAGE_ERROR"],
  [0xc000001d, "STATUS_ILLEGAL_INSTRUCTION"],
  [0xc0000094, "STATUS_INTEGER_DIVIDE_BY_ZERO"],
  [0xc0000409, "STATUS_STACK_BUFFER_OVERRUN"],
  [3, "abort()"],
  [134, "abort()"],
]);

/** Names the crash that has ended a process, such as a damaged page causes. Returns undefined for any other exit. */
export function crashOf(code: number | null, signal: string | null): string | undefined {
  if (signal !== null) return CRASH_SIGNALS.includes(signal) ? signal : undefined;
  return process.platform === "win32" && code !== null ? WINDOWS_CRASHES.get(code >>> 0) : undefined;
}

/** Whether a process has killed itself with SIGKILL. Windows reports exit code 1, as for an error, but an error has a message. */
export function hasKilledItself({
  code,
  signal,
  stderr,
}: {
  code?: unknown;
  signal?: unknown;
  stderr?: unknown;
}): boolean {
  return signal === "SIGKILL" || (process.platform === "win32" && code === 1 && stderr === "");
}
