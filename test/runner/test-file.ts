/**
 * One test file in a process of its own: what it said, and how many of its statements held. It fails also by a rejection that
 * nobody handles, which ends the process, and by a warning of Node, whichever thread or process below it gives it.
 */

import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { TAKE_ALL } from "../sample.js";

/** A file that runs this long is taken to hang. The slowest files take four to five minutes on a busy machine. */
const LIMIT_S = 900;
/** With `--every-case`, the faults of etcd alone take a quarter of an hour. */
const EVERY_CASE_LIMIT_S = 3600;
/** A file that has reached its limit says itself what it was doing. */
const GRACE_MS = 20_000;
const ORPHANS_MS = 10_000;

/**
 * As Node prints it: `(node:123) MaxListenersExceededWarning: Possible EventEmitter memory leak`. An incident is one too.
 */
const WARNING = /^\(node:\d+\) (?:\[\w+\] )?\w+: .*$/m;
const NOT_OK = /^ *not ok \d/;

export type Totals = { total: number; pass: number; fail: number; skip: number };
export type Ended = {
  file: string;
  passed: boolean;
  tookMs: number;
  totals: Totals;
  /** The name of each skipped test, with the reason if the test gives one. */
  skipped: string[];
  output: string;
};
type Run = Pick<Ended, "tookMs" | "output"> & { code: number | null; signal: string | null };
type RunOptions = { cwd?: string; onLine?: (line: string) => void };
type FileOptions = {
  /** Receives the first line that shows a failure, while the file is still running. */
  onFailure?: (line: string) => void;
  /** Further flags for Node. */
  flags?: readonly string[];
};
type Findings = Pick<Ended, "totals" | "skipped"> & { warning?: string | undefined };

const running = new Set<ChildProcess>();

export async function runFile(file: string, { onFailure, flags = [] }: FileOptions = {}): Promise<Ended> {
  let hasFailed = false;
  const onLine = (line: string): void => {
    if (hasFailed || !(NOT_OK.test(line) || WARNING.test(line))) return;
    hasFailed = true;
    onFailure?.(line.trim());
  };
  const limitS = process.env[TAKE_ALL] ? EVERY_CASE_LIMIT_S : LIMIT_S;
  // `node:test` prints TAP only on request. It refuses that flag twice, and a nested run has inherited it.
  const allFlags = new Set(["--test-reporter=tap", ...flags, ...process.execArgv]);
  const run = await runProgram([...allFlags, file], limitS, { onLine });
  const output = run.output.replace(/^TAP version 14\n/, "");
  const findings = { totals: totalsIn(output), skipped: skippedIn(output), warning: WARNING.exec(output)?.[0] };
  return endedWith(file, { ...run, output }, findings);
}

/** Kills the programs that still run. A signal that reaches only the runner would leave them behind. */
export function killPrograms(): void {
  for (const child of running) child.kill("SIGKILL");
}

/** Runs Node with these arguments, and kills it if it exceeds the time limit. */
export async function runProgram(words: readonly string[], limitS: number, { cwd, onLine }: RunOptions): Promise<Run> {
  const beganAt = performance.now();
  // Authorities would be read by each of a thousand processes, and nothing here asks anybody elsewhere.
  const { NODE_OPTIONS: _options, NODE_EXTRA_CA_CERTS: _authorities, ...rest } = process.env;
  const env = { ...rest, TAP_TIMEOUT: String(limitS) };
  const child = spawn(process.execPath, words, { cwd, env, stdio: ["ignore", "pipe", "pipe"] });
  running.add(child);
  child.once("exit", () => running.delete(child));
  const said: Buffer[] = [];
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (chunk: Buffer) => said.push(chunk));
  if (onLine) for (const input of [child.stdout, child.stderr]) createInterface({ input }).on("line", onLine);
  const hanging = setTimeout(() => child.kill("SIGKILL"), limitS * 1000 + GRACE_MS);
  const [code, signal] = await new Promise<[number | null, string | null]>((resolve, reject) => {
    child.on("error", reject);
    child.on("close", (...how) => resolve(how));
    // A process that it left behind would hold its output open for ever.
    child.on("exit", (...how) => setTimeout(() => resolve(how), ORPHANS_MS).unref());
  });
  clearTimeout(hanging);
  for (const stream of [child.stdout, child.stderr]) stream.destroy();
  return { code, signal, tookMs: performance.now() - beganAt, output: Buffer.concat(said).toString() };
}

export function endedWith(file: string, run: Run, { totals, skipped, warning }: Findings): Ended {
  const { code, signal, tookMs, output } = run;
  const passed = code === 0 && totals.fail === 0 && totals.total > 0 && warning === undefined;
  if (passed) return { file, passed, tookMs, totals, skipped, output };
  const end = signal ? `by ${signal}` : `with code ${code}${warning === undefined ? "" : ` and a warning: ${warning}`}`;
  const ending = `${output}\n# it ended ${end}\n`;
  // What ends without a statement that failed is a failure all the same.
  if (totals.fail === 0) for (const kind of ["total", "fail"] as const) totals[kind] += 1;
  return { file, passed, tookMs, totals, skipped, output: ending };
}

function skippedIn(output: string): string[] {
  const lines = [...output.matchAll(/^ *ok \d+(?: - (.*?))? # SKIP(?: (.*))?$/gm)];
  return lines.map(([, name = "a test without a name", reason]) => (reason ? `${name} (${reason})` : name));
}

/** As the library says them in its last lines, `# { total: 12, pass: 11, fail: 1 }`, or as `node:test` does, `# pass 11`. */
function totalsIn(output: string): Totals {
  const last = /^# \{ (total: .*) \}$/m.exec(output)?.[1];
  const count = (kind: string, own: string) =>
    Number(
      (last ? new RegExp(`\\b${kind}: (\\d+)`).exec(last) : new RegExp(`^# ${own} (\\d+)$`, "m").exec(output))?.[1] ??
        0,
    );
  return {
    total: count("total", "tests"),
    pass: count("pass", "pass"),
    fail: count("fail", "fail"),
    skip: count("skip", "skipped"),
  };
}
