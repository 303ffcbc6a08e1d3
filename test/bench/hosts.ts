/** Compares nodes in processes with nodes in threads, with 64 clients that put. */

import { drive, newBoard, preload } from "../../cli/prove/bench/load.js";
import type { ReturningCluster } from "../../runtime/api/cluster/cluster.js";
import { open } from "../../runtime/client.js";
import { withoutBatches } from "../../runtime/transactions/public-store.js";
import { LOAD, type Row, ratio } from "./applications.js";
import { median } from "./median.js";

const WARM_UP_MS = 4000;

export async function hostRows(rounds: number, forMs: number): Promise<Row[]> {
  const threads = await open({ temporary: true, hosts: "threads", aborts: "return" });
  const processes = await open({ temporary: true, hosts: "processes", aborts: "return" });
  for (const cluster of [threads, processes]) {
    await preload(cluster, LOAD, newBoard());
    await putRate(cluster, WARM_UP_MS);
  }
  const inThreads: number[] = [];
  const inProcesses: number[] = [];
  for (let round = 0; round < rounds; round += 1) {
    inThreads.push(await putRate(threads, forMs));
    inProcesses.push(await putRate(processes, forMs));
  }
  await Promise.all([threads.close(), processes.close()]);
  return [ratio("puts with nodes in processes / in threads", median(inProcesses), median(inThreads), 0.5)];
}

async function putRate(cluster: ReturningCluster, forMs: number): Promise<number> {
  const { committed, tookMs } = await drive(withoutBatches(cluster), { ...LOAD, forMs }, newBoard());
  return (committed * 1000) / tookMs;
}
