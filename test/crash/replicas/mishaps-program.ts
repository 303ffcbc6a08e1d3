/**
 * The application of `mishaps.long.test.ts`, which runs until it is killed. With `load`, it saves a copy of the nodes and then
 * writes. Otherwise it gives a replica new storage.
 */

import { cpSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../../cli/terminal/polling.js";
import { open, settled } from "../../fixture.js";
import { report } from "../kill-loop.js";
import { Ledger } from "./ledger.js";

const [data = "", command = "", subject = ""] = process.argv.slice(2);
const cluster = await open({ data, autoRepair: command === "autoRepair" });
if (command === "load") {
  await settled(cluster);
  await cluster.verify();
  cpSync(join(data, "nodes"), subject, { recursive: true });
  new Ledger(cluster, report);
} else {
  report(["open", "done"]);
  if (command === "repair") await cluster.repair(subject).catch(() => undefined);
  if (command === "replace") await cluster.nodes.replace(subject).catch(() => undefined);
}
await until("this process is killed", () => false);
