/** Measures how long writes stop for an automatic repair. Usage: `node dist/test/bench/auto-repair.js [RUNS [KEYS]]`. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { LogEntry } from "../../runtime/api/log.js";
import { open } from "../../runtime/client.js";
import { harmSilently } from "../storage/harm.js";

const [runs = 3, keys = 20_000] = process.argv.slice(2).map(Number);
const BATCH = 500;
const CLIENTS = 4;

async function fill(data: string): Promise<void> {
  const cluster = await open({ data, aborts: "return" });
  for (let start = 0; start < keys; start += BATCH) {
    const names = Array.from({ length: BATCH }, (_, index) => `key-${start + index}`);
    await cluster.transact(names.map((key) => ({ op: "put", key, value: "v".repeat(100) })));
  }
  await cluster.close();
}

/** The time from the first log entry about the damage to the first commit that the new storage has voted for. */
async function measure(data: string, hosts: "threads" | "processes", finder: string): Promise<number> {
  harmSilently(join(data, "nodes", "n2"), "key-77".length + 1);
  if (finder === "scrub") writeFileSync(join(data, "scrub"), JSON.stringify({ n2: { checkedAt: 1 } }));
  const at: { found?: number; started?: boolean; committed?: number } = {};
  const log = ({ event }: LogEntry): void => {
    if (event === "scrub-finding" || event === "node-damaged") at.found ??= performance.now();
    at.started ||= event === "auto-repair-started";
  };
  const cluster = await open({ data, hosts, log, aborts: "return" });
  const clients = Array.from({ length: CLIENTS }, async (_, client) => {
    while (at.committed === undefined) {
      const { outcome } = await cluster.put(`load-${client}`, 1);
      if (outcome === "committed" && at.started) at.committed ??= performance.now();
      await sleep(5);
    }
  });
  await sleep(500);
  if (finder === "read") await cluster.get("key-77", { replica: "n2" }).catch(() => undefined);
  await Promise.all(clients);
  await cluster.close();
  return Math.round((at.committed ?? 0) - (at.found ?? 0));
}

for (const hosts of ["threads", "processes"] as const) {
  for (const finder of ["read", "scrub"]) {
    const times: number[] = [];
    for (let run = 0; run < runs; run += 1) {
      const data = mkdtempSync(join(tmpdir(), "ayes-bench-"));
      await fill(data);
      times.push(await measure(data, hosts, finder));
      rmSync(data, { recursive: true });
    }
    console.log(`${keys} keys in ${hosts}, found by a ${finder}: ${times.join(", ")} ms`);
  }
}
