/** A thread that floods, so that whoever measures others meanwhile is not slowed down by it. */

import { parentPort, workerData } from "node:worker_threads";
import { Flood, type Kind } from "./flood.js";

export type FloodData = { kind: Kind; port: number; connections: number };

const { kind, port, connections } = workerData as FloodData;
const flood = new Flood(kind, port);
parentPort?.on("message", (order: "account" | "end") => {
  if (order === "end") {
    flood.end();
    parentPort?.close();
  }
  parentPort?.postMessage(flood.account());
});
await flood.begin(connections);
parentPort?.postMessage(flood.account());
