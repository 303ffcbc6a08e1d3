/** Plays a script as the published master does (see docs/teaching/playlist-exercise.md), and ends when that would wait for ever. */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, existsSync, openSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { poll } from "../../../../runtime/async/polling.js";
import type { Framing } from "../../../compat/lines.js";
import { signal } from "../../../prove/torture/nodes.js";
import { WrongLine } from "../grading.js";
import { converse, type Line } from "./answers.js";
import type { Step } from "./script.js";

export type MasterOptions = {
  /** Where `./process` and `./stopall` are, and where processes are started. */
  folder: string;
  framing: Framing;
  env: Record<string, string | undefined>;
  /** After each line. The published ones wait 1 to 2 s. */
  pauseMs: number;
  /** A new process must listen within this. The published ones connect once, after 1 to 3 s. */
  startMs: number;
  /** Added to each port of the script, so that several scripts can be played at once. */
  portOffset: number;
  /** An answer that does not come within this does not come. */
  patienceMs: number;
};

export class Master {
  /** What the published master would print, and at which step. */
  readonly printed: { text: string; step: number }[] = [];
  readonly #options: MasterOptions;
  readonly #lines = new Map<number, Line>();
  readonly #children: ChildProcess[] = [];
  readonly #live = new Map<number, boolean>();
  #dying: number[] = [];
  #leader = -1;
  #isWaiting = false;
  #steps: readonly Step[] = [];
  #step = 0;
  /** The step that was asked something last. */
  #asked = 0;

  constructor(options: MasterOptions) {
    this.#options = options;
  }

  /** Rejects with the wrong line when the published master would hang or fail. */
  async play(steps: readonly Step[]): Promise<void> {
    this.#steps = steps;
    for (const [index, step] of steps.entries()) {
      this.#step = index;
      if (step.kind === "start") await this.#start(step);
      else await this.#do(step);
      await sleep(this.#options.pauseMs);
    }
    await this.#answered();
  }

  /** Kills what it started, and lets `./stopall` clean up. */
  async exit(): Promise<void> {
    for (const line of this.#lines.values()) line.close();
    for (const child of this.#children) {
      if (child.exitCode !== null || child.signalCode !== null || child.pid === undefined) continue;
      const gone = once(child, "exit");
      signal(-child.pid, "SIGKILL");
      await gone;
    }
    if (existsSync(join(this.#options.folder, "stopall"))) await once(this.#spawn("./stopall", []), "exit");
  }

  async #start({ id, n, port: given }: Extract<Step, { kind: "start" }>): Promise<void> {
    const port = given + this.#options.portOffset;
    if (this.#leader === -1) this.#leader = id;
    this.#live.set(id, true);
    const child = this.#spawn("./process", [String(id), String(n), String(port)]);
    this.#children.push(child);
    const ended = once(child, "spawn").catch((error: Error) => error.message);
    const broken = (why: string) => this.#print(`the connection to process ${id} failed: ${why}`);
    const hear = (answer: string) => this.#hear(answer);
    const { framing, startMs } = this.#options;
    const line = await converse(port, framing, startMs, hear, broken).catch(async () => {
      const problem = await ended;
      const end =
        typeof problem === "string"
          ? `: ${problem}`
          : child.exitCode === null
            ? ". If it starts slowly, raise --start"
            : `. The process exited with code ${child.exitCode}`;
      return this.#fail(this.#step, `process ${id} did not listen on port ${port} within ${startMs / 1000} s${end}`);
    });
    this.#lines.set(id, line);
  }

  /** As the published master does it: nothing to read, and standard output and error that cannot be written. */
  #spawn(file: string, args: string[]): ChildProcess {
    const { folder, env } = this.#options;
    const nothing = openSync("/dev/null", "r");
    const child = spawn(file, args, { cwd: folder, env, detached: true, stdio: ["ignore", nothing, nothing] });
    closeSync(nothing);
    return child;
  }

  async #do({ id, line, word }: Extract<Step, { kind: "send" }>): Promise<void> {
    await this.#answered();
    const target = id === -1 ? await this.#liveLeader() : id;
    const connection = this.#lines.get(target);
    if (!connection) return this.#fail(this.#step, `process ${target} was never started`);
    if (/^(add|delete|get)$/.test(word)) [this.#isWaiting, this.#asked] = [true, this.#step];
    connection.send(line);
    if (word === "crash") this.#live.set(target, false);
    else if (word.startsWith("crash")) this.#dying.push(target);
    else if (word === "add" || word === "delete") {
      for (const dying of this.#dying) this.#live.set(dying, false);
      this.#dying = [];
    }
  }

  async #liveLeader(): Promise<number> {
    const isLive = () => this.#live.get(this.#leader) === true;
    await this.#until(isLive, this.#step, "no running process announced itself as the coordinator");
    return this.#leader;
  }

  #answered(): Promise<void> {
    return this.#until(() => !this.#isWaiting, this.#asked, "no response arrived");
  }

  async #until(isSo: () => boolean, step: number, why: string): Promise<void> {
    const { patienceMs } = this.#options;
    if (!(await poll(isSo, Boolean, patienceMs))) this.#fail(step, `${why} within ${patienceMs / 1000} s`);
  }

  #fail(step: number, why: string): never {
    throw new WrongLine(step + 1, this.#steps[step]?.text ?? "", why);
  }

  #print(text: string): void {
    this.printed.push({ text, step: this.#isWaiting ? this.#asked : this.#step });
  }

  #hear(answer: string): void {
    const words = answer.split(/\s+/).filter((word) => word !== "");
    const [kind, said] = words;
    if (kind === "coordinator") this.#leader = Number(said);
    else if (kind === "resp") this.#print(String(said));
    else if (kind !== "ack") {
      // Printed as Python prints a list, and nobody's answer.
      this.#print(`[${words.map((word) => `'${word}'`).join(", ")}]`);
      return;
    }
    this.#isWaiting = false;
  }
}
