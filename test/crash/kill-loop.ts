/**
 * What all kill loops share. A round starts a child process, reads what the child acknowledges, and ends when the child is killed:
 * by the test at a chosen moment, or by itself at a chosen step. The test then checks its invariants and starts the next round.
 */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { writeSync } from "node:fs";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";

export type ChildOptions<Line> = {
  /** Kills the child as soon as its lines satisfy this condition. Without it, the child runs until it exits or `kill` is called. */
  killWhen?(lines: readonly Line[]): boolean;
  /** Postpones that kill until the returned promise resolves. */
  killDelay?(): Promise<unknown>;
  /** The next line is read when the returned promise resolves. */
  onLine?(line: Line): unknown;
  /** Default: `JSON.parse`, for a child that uses `report`. */
  parse?(text: string): Line;
  /** Collects standard error in `Exit`, where it would otherwise be printed. */
  capturesStderr?: boolean;
  env?: NodeJS.ProcessEnv;
  cwd?: string;
};

export type Exit<Line> = { lines: Line[]; code: number | null; signal: NodeJS.Signals | null; stderr: string };

/** No child may outlive a test that has failed or timed out. */
const running = new Set<ChildProcess>();
process.once("exit", () => {
  for (const child of running) child.kill("SIGKILL");
});

export class Child<Line> {
  /** What the child has reported so far. */
  readonly lines: Line[] = [];
  /** Resolves when the child has exited and all its lines have been read. */
  readonly exited: Promise<Exit<Line>>;
  readonly #process: ChildProcess;

  constructor(script: URL, args: readonly string[], options: ChildOptions<Line> = {}) {
    const { NODE_OPTIONS: _, ...env } = process.env;
    this.#process = spawn(process.execPath, [fileURLToPath(script), ...args], {
      cwd: options.cwd,
      env: { ...env, ...options.env },
      stdio: ["ignore", "pipe", options.capturesStderr ? "pipe" : "inherit"],
    });
    running.add(this.#process);
    const closed = once(this.#process, "close").finally(() => running.delete(this.#process));
    const stderr = this.#process.stderr ? text(this.#process.stderr) : "";
    this.exited = Promise.all([closed, stderr, this.#read(options)]).then(([[code, signal], stderr]) => {
      return { lines: this.lines, code, signal, stderr };
    });
  }

  signal(signal: "SIGKILL" | "SIGSTOP" | "SIGCONT"): void {
    this.#process.kill(signal);
  }

  kill(): Promise<Exit<Line>> {
    this.signal("SIGKILL");
    return this.exited;
  }

  async #read({ killWhen, killDelay, onLine, parse = JSON.parse }: ChildOptions<Line>): Promise<void> {
    let isDoomed = false;
    for await (const printed of createInterface({ input: this.#process.stdout as Readable })) {
      let line: Line;
      try {
        line = parse(printed);
      } catch {
        continue; // The kill has cut this line in two.
      }
      this.lines.push(line);
      await onLine?.(line);
      if (isDoomed || !killWhen?.(this.lines)) continue;
      isDoomed = true;
      void Promise.resolve(killDelay?.()).finally(() => this.signal("SIGKILL"));
    }
  }
}

/** Runs one round. */
export function runChild<Line>(
  script: URL,
  args: readonly string[],
  options?: ChildOptions<Line>,
): Promise<Exit<Line>> {
  return new Child(script, args, options).exited;
}

/** In the child: writes one line of JSON. The write is synchronous, so that a later kill cannot lose the line. */
export function report<Line>(line: Line): void {
  writeSync(1, `${JSON.stringify(line)}\n`);
}

/** In a long run: reads the command line `[ROUNDS [WORD...]]`. */
export function longRunArguments(defaultRounds: number): { rounds: number; words: string[] } {
  const [rounds = String(defaultRounds), ...words] = process.argv.slice(2);
  if (!/^\d+$/.test(rounds)) throw new Error(`The first argument must be the number of rounds, not "${rounds}".`);
  return { rounds: Number(rounds), words };
}

/** In a long run: updates the progress line, if a person is watching. */
export function showProgress(text: string): void {
  if (process.stderr.isTTY) process.stderr.write(`\r${text} `);
}

/** In a long run: prints a result as one line of JSON. Any violation makes the exit code 1. */
export function printResult(counts: object, violations: readonly string[]): void {
  console.log(JSON.stringify({ ...counts, violations }));
  if (violations.length > 0) process.exitCode = 1;
}
