/**
 * With `--stalls`, the runner preloads this file into each test. It blocks the test's thread and every worker thread at random moments,
 * as a busy machine does, and prints each stall. It does not reach child processes.
 */

import { writeSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import threads, { type WorkerOptions } from "node:worker_threads";
import { Random } from "../../cli/prove/simulation/random.js";
import { seed } from "../sample.js";

/** One stall outlasts the inquiry after 500 ms, and the other the two seconds after which a node is shown as `silent`. */
const STALLS_MS = [700, 2500];
const LONGEST_GAP_MS = 12_000;

const random = new Random(seed, `thread ${threads.threadId}`);

function stallLater(): void {
  setTimeout(() => {
    const ms = random.pick(STALLS_MS);
    writeSync(2, `# thread ${threads.threadId} stalls for ${ms} ms\n`);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
    stallLater();
  }, random.next() * LONGEST_GAP_MS).unref();
}

// The product starts its threads without the flags of the application, so each thread gets the preload here.
threads.Worker = class extends threads.Worker {
  constructor(program: string | URL, options: WorkerOptions = {}) {
    super(program, { ...options, execArgv: [...(options.execArgv ?? []), "--import", import.meta.url] });
  }
};
syncBuiltinESMExports();
// A process that the test forks would inherit the preload, and print stalls into output that the test compares.
process.execArgv.length = 0;
stallLater();
