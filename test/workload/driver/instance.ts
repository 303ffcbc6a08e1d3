/** A process of the application, as the driver sees it. */

import { type ChildProcess, fork } from "node:child_process";
import { pauseFor } from "../../limits.js";
import type { Commands, Message, Reply } from "../application/main.js";
import type { HistoryFile } from "../history-file.js";
import type { Event, Start } from "../model/history.js";
import { SHARED } from "../model/queues.js";

const HANDLER_WAIT_MS = 2000;
const TAKEOVER_WAIT_MS = 6000;
const PROGRAM = new URL("../application/main.js", import.meta.url);

/** A frozen process would not notice that the driver has gone. */
const running = new Set<ChildProcess>();
process.once("exit", () => {
  for (const child of running) child.kill("SIGKILL");
});

export class Instance {
  readonly #child: ChildProcess;
  readonly #history: HistoryFile;
  readonly #exited: Promise<void>;
  readonly #waiting = new Map<number, (reply: Omit<Reply, "number">) => void>();
  #count = 0;
  #isKilled = false;

  constructor(history: HistoryFile) {
    const { NODE_OPTIONS: _, ...env } = process.env;
    const child = fork(PROGRAM, [history.path], {
      env,
      execArgv: [],
      stdio: ["ignore", "ignore", "pipe", "ipc"],
    });
    this.#child = child;
    this.#history = history;
    running.add(child);
    let stderr = "";
    child.stderr?.on("data", (chunk) => {
      stderr += chunk;
    });
    child.on("message", (reply: Reply) => this.#waiting.get(reply.number)?.(reply));
    this.#exited = new Promise((resolve) => child.once("close", resolve)).then(() => {
      running.delete(child);
      stderr += ` (${child.signalCode ?? `exit code ${child.exitCode}`})`;
      if (!this.#isKilled) history.record({ type: "crashed", target: child.pid ?? 0, stderr: stderr.slice(-2000) });
      for (const settle of this.#waiting.values()) settle({ error: "the process has exited" });
    });
  }

  ask<Name extends keyof Commands>(command: Name, ...values: Parameters<Commands[Name]>): ReturnType<Commands[Name]> {
    this.#count += 1;
    const message: Message = { number: this.#count, command, values };
    return new Promise<unknown>((resolve, reject) => {
      this.#waiting.set(message.number, ({ value, error }) => {
        this.#waiting.delete(message.number);
        if (error === undefined) resolve(value);
        else reject(new Error(`${command}: ${error}`));
      });
      this.#child.send(message, (error) => error && reject(error));
    }) as ReturnType<Commands[Name]>;
  }

  /** Like `ask`, for a command whose effect shows in the history. */
  tell<Name extends keyof Commands>(command: Name, ...values: Parameters<Commands[Name]>): void {
    this.ask(command, ...values).catch(() => undefined);
  }

  /** Waits a short time for a handler of a shared queue to be running, so that a fault meets a lease that others can take over. */
  async awaitHandler(): Promise<void> {
    await pauseFor(() => this.#unfinished().length > 0, Boolean, HANDLER_WAIT_MS);
  }

  /** Waits a short time for another process to start a job whose handler is still running here. */
  async awaitTakeover(): Promise<void> {
    const held = this.#unfinished();
    const isSuccessor = (event: Event): boolean =>
      event.type === "started" && held.some(({ token, attempt }) => event.token === token && event.attempt > attempt);
    if (held.length > 0) await pauseFor(() => this.#history.read().some(isSuccessor), Boolean, TAKEOVER_WAIT_MS);
  }

  #unfinished(): Start[] {
    const own = this.#history.read().filter(({ pid }) => pid === this.#child.pid);
    const ended = new Set(own.map((event) => event.type === "ended" && event.run));
    return own
      .filter((event) => event.type === "started")
      .filter(({ queue, run }) => SHARED.includes(queue) && !ended.has(run));
  }

  signal(signal: "SIGSTOP" | "SIGCONT"): void {
    this.#child.kill(signal);
  }

  async close(): Promise<void> {
    this.#history.record({ type: "stopped", target: this.#child.pid ?? 0 });
    await this.ask("close");
    await this.#end();
  }

  async kill(): Promise<void> {
    if (!this.#isKilled) this.#history.record({ type: "stopped", target: this.#child.pid ?? 0 });
    await this.#end();
  }

  #end(): Promise<void> {
    this.#isKilled = true;
    this.#child.kill("SIGKILL");
    return this.#exited;
  }
}
