/** Changes the replica n2 under load, and dies by SIGKILL before the n-th step on its disk, or right after the change. */

import { nodeOf } from "../../../cli/prove/torture/nodes.js";
import { until } from "../../../cli/terminal/polling.js";
import { open } from "../../fixture.js";
import { DiskSteps } from "../folders/disk-steps.js";
import { report } from "../kill-loop.js";
import { Ledger } from "./ledger.js";

const [data = "", change = "", last = "", list = "{}"] = process.argv.slice(2);
const { n2, ...others } = JSON.parse(list);
const steps = new DiskSteps(data);
const participants = change === "add" ? others : { n2, ...others };
const cluster = await open({ data, ...(n2 ? { participants } : { hosts: "processes", replicas: 2, watchdogMs: 0 }) });
const ledger = new Ledger(cluster, report);
await until("the clients write", () => ledger.committed >= 10);
if (!n2) process.kill(Number(nodeOf(await cluster.status(), "n2").pid), "SIGSTOP");
let count = 0;
steps.arm((_, name) => {
  // A flush comes before and after each rename.
  if (name === "fsyncSync" && ++count === Number(last)) process.kill(process.pid, "SIGKILL");
});
await (change === "add" ? cluster.nodes.add("n2", { at: n2 }) : cluster.nodes.remove("n2"));
report(["the change", "done"]);
process.kill(process.pid, "SIGKILL");
