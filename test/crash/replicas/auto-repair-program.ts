/** Finds the damage of n2 under load, and dies by SIGKILL before the n-th flush or rename of its repair, or right after it. */

import { until } from "../../../cli/terminal/polling.js";
import type { LogEntry } from "../../../runtime/api/log.js";
import { open } from "../../fixture.js";
import { DiskSteps } from "../folders/disk-steps.js";
import { report } from "../kill-loop.js";
import { Ledger } from "./ledger.js";

const [data = "", hosts = "", last = ""] = process.argv.slice(2);
const steps = new DiskSteps(data);
let count = 0;

function step(): void {
  if (++count === Number(last)) process.kill(process.pid, "SIGKILL");
}

function log({ event }: LogEntry): void {
  if (event === "auto-repair-started") steps.arm((_, name) => /^(fsync|rename)Sync$/.test(name) && step());
  if (event !== "auto-repaired") return;
  report([`step ${count + 1}`, "done"]);
  process.kill(process.pid, "SIGKILL");
}

const cluster = await open({ data, hosts: hosts as "threads" | "processes", log });
const ledger = new Ledger(cluster, report);
await until("the clients write", () => ledger.committed >= 10);
await cluster.get("key-77", { replica: "n2" }).catch(() => undefined);
await until("the repair ends this process", () => false);
