/** The worker processes of one library. They stay alive between turns, so that their code is compiled. */

import { type ChildProcess, fork } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import type { PoolConfig } from "pg";
import { LIBRARIES, type Library, type LibraryName } from "./libraries.js";
import type { Command, Report } from "./worker-process.js";
import type { Workload } from "./workloads.js";

const WORKER = new URL("./worker-process.js", import.meta.url);
/** A turn is timed from this share of its jobs to the same share before its end, which leaves out the start and the last polls. */
const MARGIN = 0.1;

type Mark = { handled: number; at: number };

function now(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}

function nextReady(child: ChildProcess): Promise<number> {
  return new Promise((resolve, reject) => {
    const onMessage = (report: Report) => {
      if (report.is !== "ready") return;
      child.off("message", onMessage).off("exit", reject);
      resolve(report.heapBytes);
    };
    child.on("message", onMessage).once("exit", reject);
  });
}

export class Fleet {
  readonly library: Library;
  /** The largest heap of a worker at the end of the last turn. */
  heapBytes = 0;
  /** That needs a garbage collection, which also discards compiled code. */
  measuresHeap = false;
  readonly #children: ChildProcess[] = [];
  #handled = 0;
  /** In ascending order. */
  readonly #awaited: { count: number; resolve(mark: Mark): void }[] = [];

  private constructor(library: Library) {
    this.library = library;
  }

  static async start(name: LibraryName, options: PoolConfig, size: number): Promise<Fleet> {
    const fleet = new Fleet(await LIBRARIES[name](options));
    while (fleet.#children.length < size) {
      const child = fork(WORKER, [name, JSON.stringify(options)], { execArgv: ["--expose-gc"] });
      child.on("message", (report: Report) => {
        if (report.is === "handled") fleet.#note(report.count, report.at);
      });
      fleet.#children.push(child);
      await nextReady(child);
    }
    return fleet;
  }

  /** Adds a backlog, lets some workers run as many jobs, and resolves with the jobs per second. `beforeStart` runs in between. */
  async turn(workers: number, workload: Workload, beforeStart?: () => Promise<unknown>): Promise<number> {
    await this.library.fill(workload);
    await beforeStart?.();
    this.#handled = 0;
    const marks = Promise.all([MARGIN, 1 - MARGIN, 1].map((share) => this.#reached(share * workload.backlog)));
    const [[first, last]] = await Promise.all([marks, this.command({ is: "start", workload }, workers)]);
    this.heapBytes = Math.max(...(await this.command({ is: "stop", measuresHeap: this.measuresHeap }, workers)));
    return (1000 * (Number(last?.handled) - Number(first?.handled))) / (Number(last?.at) - Number(first?.at));
  }

  /** The milliseconds from the commit of one order to its handler. A worker must be running. */
  async latency(order: () => Promise<unknown> = this.library.order): Promise<number> {
    this.#handled = 0;
    const reached = this.#reached(1);
    await order();
    const committedAt = now();
    const { at } = await reached;
    await sleep(20);
    return at - committedAt;
  }

  command(command: Command, workers: number): Promise<number[]> {
    for (const child of this.#children.slice(0, workers)) child.send(command);
    return Promise.all(this.#children.slice(0, workers).map(nextReady));
  }

  async stopWorkers(): Promise<void> {
    await Promise.all(
      this.#children.map((child) => new Promise((resolve) => child.once("exit", resolve).disconnect())),
    );
  }

  async close(): Promise<void> {
    await this.stopWorkers();
    await this.library.close();
  }

  #reached(count: number): Promise<Mark> {
    return new Promise((resolve) => this.#awaited.push({ count, resolve }));
  }

  #note(count: number, at: number): void {
    this.#handled += count;
    while (this.#awaited[0] && this.#awaited[0].count <= this.#handled) {
      this.#awaited.shift()?.resolve({ handled: this.#handled, at });
    }
  }
}
