/** Long outages of a default server, while an application tries to write 100 values of 50 kB a second. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "../../runtime/client.js";
import { medianOf, megabytesOf, queuesOf } from "../crash/outages/gauge.js";
import { machines, oneServer, type Site } from "../crash/outages/sites.js";
import { EtcdServer } from "../servers/etcd-server.js";

type Setup = { flags?: string[]; hangs?: string; etcd?: "down" | "frozen"; isRemote?: boolean };

const SETUPS: Record<string, Setup> = {
  "a replica hangs": { hangs: "n3" },
  "the only replica hangs": { flags: ["--replicas", "1"], hangs: "n1" },
  "etcd is down": { etcd: "down" },
  "etcd is frozen": { etcd: "frozen" },
  "both etcd and a replica": { etcd: "down", hangs: "n3" },
  "three-phase commit on three machines": {
    flags: ["--protocol", "3pc", "--accept-unsafe-3pc"],
    hangs: "B",
    isRemote: true,
  },
};
const VALUE = "x".repeat(50_000);
const TARGET = { growthMb: 50, backMs: 5000 };

/** The median memory of each minute, from a sample every second. */
async function megabytesByMinute(site: Site, minutes: number): Promise<number[]> {
  const medians: number[] = [];
  while (medians.length < minutes) {
    const samples: number[] = [];
    for (const end = performance.now() + 60_000; performance.now() < end; await sleep(1000))
      samples.push(megabytesOf(site));
    medians.push(medianOf(samples));
  }
  return medians;
}

async function measure(site: Site, minutes: number, set: (isOut: boolean) => Promise<void>) {
  await using app = await connect(site.url, { log: () => undefined, aborts: "return" });
  let [sent, committedAt] = [0, 0];
  const write = async () => {
    const { outcome } = await app.put(`document/${sent++}`, VALUE).catch(() => ({ outcome: "unknown" }));
    if (outcome === "committed") committedAt = performance.now();
  };
  const load = setInterval(() => Array.from({ length: 5 }, write), 50);
  await sleep(3000);
  await set(true);
  const megabytes = await megabytesByMinute(site, minutes);
  const queues = await queuesOf(site);
  await set(false);
  const backAt = performance.now();
  while (committedAt < backAt && performance.now() - backAt < 60_000) await sleep(5);
  clearInterval(load);
  const growthMb = Number(megabytes.at(-1)) - Number(megabytes[1]);
  return { growthMb, backMs: Math.round(performance.now() - backAt), sent, ...queues, megabytes };
}

export async function outages(minutes = 10, only = ""): Promise<void> {
  for (const [name, { flags = [], hangs, etcd: fault, isRemote }] of Object.entries(SETUPS)) {
    if (!name.startsWith(only)) continue;
    const folder = mkdtempSync(join(tmpdir(), "ayes-outage-"));
    const etcd = fault && (await EtcdServer.start(1, { flushes: true }));
    const site = await (isRemote ? machines : oneServer)(folder, etcd ? ["--register", etcd.url()] : flags, "threads");
    await site.start();
    const seen = await measure(site, minutes, async (isOut) => {
      if (fault) await etcd?.members[0]?.[ETCD_FAULTS[fault][isOut ? 0 : 1]]();
      if (hangs) await (isOut ? site.freeze(hangs) : site.thaw(hangs));
    });
    await Promise.all([site.kill(), etcd?.stop()]);
    rmSync(folder, { recursive: true, force: true });
    const holds = seen.growthMb < TARGET.growthMb && seen.backMs < TARGET.backMs;
    console.log(`${holds ? "holds" : "FAILS"}  ${name}: ${JSON.stringify(seen)}`);
    if (!holds) process.exitCode = 1;
  }
}

const ETCD_FAULTS = { down: ["kill", "restart"], frozen: ["pause", "resume"] } as const;
