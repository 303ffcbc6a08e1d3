/** Three threads that each take a message, write a block in place, flush it and answer: all that replicas cannot do without. */

import { once } from "node:events";
import { fdatasyncSync, mkdtempSync, openSync, rmSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { isMainThread, parentPort, Worker, workerData } from "node:worker_threads";
import { BLOCK, CAPACITY } from "../../storage/journal.js";

export function flushingThreads() {
  const folder = mkdtempSync(join(tmpdir(), "ayes-flushing-"));
  const threads = ["n1", "n2", "n3"].map((name) => {
    return new Worker(new URL(import.meta.url), { workerData: join(folder, name) });
  });
  const ask = (thread: Worker, count: number) => {
    thread.postMessage({ count, value: "v".repeat(98) });
    return once(thread, "message");
  };
  return {
    flush: (count: number) => Promise.all(threads.map((thread) => ask(thread, count))),
    async close() {
      await Promise.all(threads.map((thread) => thread.terminate()));
      rmSync(folder, { recursive: true });
    },
  };
}

if (!isMainThread) {
  const file = openSync(workerData, "w");
  writeSync(file, Buffer.alloc(CAPACITY));
  parentPort?.on("message", ({ count, value }: { count: number; value: string }) => {
    writeSync(file, value, (count * BLOCK) % CAPACITY);
    fdatasyncSync(file);
    parentPort?.postMessage({ count });
  });
}
