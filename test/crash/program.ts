/** A program that embeds a cluster and says on its standard output what it was told, until it is killed. */

import { randomFrom } from "../../cli/prove/simulation/random.js";
import { newUnusedId } from "../../runtime/encoding/ids.js";
import { defaultDeadlines } from "../fixture.js";
import { report } from "./kill-loop.js";
import { operationsOf } from "./load.js";

/** `how`: the protocol, or `counted`, so that the program counts the votes. */
const [data = "", hosts = "", name = "", how = ""] = process.argv.slice(2);
if (data === "") process.exit(0); // Started by somebody who takes it for a test.
const CLIENTS = 16;
const KEYS = 24;

const named = how === "3pc" ? ({ protocol: how } as const) : {};
const cluster = await defaultDeadlines.open({ data, hosts: hosts === "threads" ? "threads" : "processes" });
const random = randomFrom(name.length);
let begun = 0;

async function client(): Promise<never> {
  for (;;) {
    begun += 1;
    const txn = how === "counted" ? newUnusedId() : `${name}-${begun}`;
    const pick = () => Math.floor(random() * KEYS);
    report({ outcome: "unknown", txn, why: { code: "gateway-lost" } });
    const result = await cluster.transact(operationsOf(txn, pick(), pick()), { id: txn, ...named });
    report(result);
  }
}

await Promise.all(Array.from({ length: CLIENTS }, client));
