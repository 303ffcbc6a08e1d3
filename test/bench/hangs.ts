/**
 * `npm run hangs -- table [RUNS [SETUP]]` shows which failures stop writes, as in the first table of `docs/operations/replicas.md`.
 * `npm run hangs -- overload [MINUTES]` overloads a cluster, and fails if the watchdog restarts a node.
 * `npm run hangs -- outage [MINUTES [SETUP]]` measures the memory during long outages, and the time to the first commit after them.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { nodeOf } from "../../cli/prove/torture/nodes.js";
import type { ReturningCluster } from "../../runtime/api/cluster/cluster.js";
import type { OpenOptions } from "../../runtime/api/cluster/open-options.js";
import { open } from "../../runtime/client.js";
import { WATCHDOG_MS } from "../../runtime/nodes/supervisor/watchdog.js";
import { Ledger, violationsOf } from "../crash/replicas/ledger.js";
import { outages } from "./long-outages.js";

/** Writes count as stopped if none commits for this long. */
const STOPPED_MS = 20_000;
/** With `isKeyed`, the timed write has an idempotency key, so it needs its coordinator. */
type Setup = OpenOptions & { isKeyed?: boolean };
const SETUPS: [name: string, setup: Setup, coordinator: string][] = [
  ["two-phase commit", {}, "c1"],
  ["idempotency keys", { isKeyed: true }, "c1"],
  ["three-phase commit", { protocol: "3pc" }, "c1"],
  ["in-sync replicas", { membership: "up-set" }, "leader"],
];
const FAULTS = ["crashes", "stays down", "freezes", "freezes, with the watchdog"] as const;

/** Returns the time from the fault to the commit of a later write, while four other clients write too. */
async function outageMs(
  { isKeyed = false, ...options }: Setup,
  victim: string,
  fault: (typeof FAULTS)[number],
): Promise<number> {
  const watchdogMs = fault === "freezes, with the watchdog" ? WATCHDOG_MS : 0;
  await using cluster = await open({
    ...options,
    temporary: true,
    hosts: "processes",
    chaos: true,
    watchdogMs,
    aborts: "return",
  });
  const ledger = new Ledger(cluster);
  await sleep(500 + Math.random() * 200);
  const status = await cluster.status();
  const { leader = "n1" } = status;
  const node = { leader, replica: leader === "n2" ? "n3" : "n2" }[victim] ?? victim;
  await sleep(Math.random() * 200);
  const beganAt = performance.now();
  if (fault.startsWith("freezes")) process.kill(Number(nodeOf(status, node).pid), "SIGSTOP");
  else await cluster.crash(node, { restart: fault === "crashes" });
  const tookMs = (await commitsAgain(cluster, isKeyed)) ? performance.now() - beganAt : Number.POSITIVE_INFINITY;
  await cluster.restart(node);
  await ledger.stop();
  const violations = [...ledger.staleReads, ...(await violationsOf(cluster, ledger.told))];
  if (violations.length > 0) throw new Error(violations.join("\n"));
  return tookMs;
}

async function commitsAgain(cluster: ReturningCluster, isKeyed: boolean): Promise<boolean> {
  for (let key = 0, end = performance.now() + STOPPED_MS; performance.now() < end; key += 1) {
    if (
      (await cluster.put(`probe/${key}`, 1, { deadlineMs: 500, ...(isKeyed && { id: `probe-${key}` }) })).outcome ===
      "committed"
    )
      return true;
  }
  return false;
}

async function table(runs = 5): Promise<void> {
  for (const [name, options, coordinator] of SETUPS.filter(([name]) => name.startsWith(only))) {
    for (const victim of ["replica", coordinator]) {
      for (const fault of FAULTS) {
        const times: number[] = [];
        while (times.length < runs && times[0] !== Number.POSITIVE_INFINITY)
          times.push(await outageMs(options, victim, fault));
        console.log(`${name}, ${victim} ${fault}: ${times.map((ms) => (ms / 1000).toFixed(1)).join(" ")} s`);
      }
    }
  }
}

/** Each half of the time has its own kind of host. The clients ask for more than the cluster commits within their deadline. */
async function overload(minutes = 10): Promise<void> {
  const value = "x".repeat(20_000);
  for (const hosts of ["threads", "processes"] as const) {
    await using cluster = await open({ temporary: true, hosts, aborts: "return" });
    const end = performance.now() + minutes * 30_000;
    const outcomes: Record<string, number> = {};
    const client = async (_: unknown, index: number): Promise<void> => {
      while (performance.now() < end) {
        const options = { deadlineMs: 1000, protocol: index % 2 ? "2pc" : "3pc" } as const;
        const { outcome } = await cluster.put(`key/${index}`, value, options).catch(() => ({ outcome: "refused" }));
        outcomes[outcome] = (outcomes[outcome] ?? 0) + 1;
        if (outcome !== "committed") await sleep(100);
      }
    };
    await Promise.all(Array.from({ length: 1500 }, client));
    const restarts = (await cluster.status()).nodes.reduce((sum, node) => sum + node.restarts, 0);
    console.log(`${hosts}: ${restarts} restarts`, outcomes);
    if (restarts > 0) process.exitCode = 1;
  }
}

const [mode, amount, only = ""] = process.argv.slice(2);
const size = amount === undefined ? undefined : Number(amount);
await (mode === "outage" ? outages(size, only) : mode === "overload" ? overload(size) : table(size));
