/** A program that changes the members of its cluster under load, and dies by SIGKILL before the n-th rename on its disk. */

import { defaultDeadlines } from "../fixture.js";
import { DiskSteps } from "./folders/disk-steps.js";
import { report } from "./kill-loop.js";

const [data = "", hosts = "", change = "", last = ""] = process.argv.slice(2);
if (data === "") process.exit(0); // Started by somebody who takes it for a test.
const CLIENTS = 4;

const steps = new DiskSteps(data);
const cluster = await defaultDeadlines.open({ data, hosts: hosts === "threads" ? "threads" : "processes" });
let stopped = false;

async function client(name: number): Promise<void> {
  for (let round = 1; !stopped; round += 1) {
    const { outcome } = await cluster.put(`client/${name}`, round);
    if (outcome === "committed") report([name, round]);
  }
}

const clients = Promise.all(Array.from({ length: CLIENTS }, (_, name) => client(name)));
let renames = 0;
steps.arm((_, name) => {
  if (name !== "renameSync") return;
  renames += 1;
  if (renames === Number(last)) process.kill(process.pid, "SIGKILL");
});
if (change === "add") await cluster.nodes.add("n3");
else if (change === "remove") await cluster.nodes.remove("n2");
else await cluster.nodes.replace("n2");
stopped = true;
await clients;
await cluster.close();
