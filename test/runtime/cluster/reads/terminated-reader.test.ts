/** A thread that reads a shared cluster can be terminated at any moment, as a thread pool does when a task is cancelled. */

import { once } from "node:events";
import { createRequire } from "node:module";
import { isMainThread, parentPort, Worker, workerData } from "node:worker_threads";
import { attach } from "../../../../runtime/client.js";
import { open } from "../../../fixture.js";

const THREADS = 3;
const READS_BEFORE = 20;

async function readForever(): Promise<never> {
  const reader = attach(workerData);
  const scans = [..."abcdefghijklmnopqrstuvwxyz"].map((prefix) => ({ prefix }));
  for (let reads = 1; ; reads += 1) {
    await reader.snapshot({ scans });
    if (reads !== READS_BEFORE) continue;
    const libraries = Object.keys(createRequire(import.meta.url).cache).filter((file) => /lmdb.*\.node$/.test(file));
    parentPort?.postMessage({ libraries, value: (await reader.get("emma")).value });
  }
}

if (!isMainThread) await readForever();
const { t } = await import("../../../tap.js");

t.test("only the thread ends, because it never enters the native library", async (t) => {
  const app = await open({ temporary: true, replicas: 1, aborts: "throw" });
  t.teardown(() => app.close());
  for (let round = 0; round < THREADS; round += 1) {
    await app.put("emma", round);
    const shared = app.share();
    const worker = new Worker(new URL(import.meta.url), { workerData: shared, transferList: [shared.port] });
    const [report] = await once(worker, "message");
    await worker.terminate();
    t.same(report, { libraries: [], value: round });
  }
});
