/** `npm run job-kills -- 1000 [open|connect|etcd|join|join-voting|transaction]`: the long run of what `kill-test.ts` does a bounded slice of. */

import { longRunArguments, printResult } from "../kill-loop.js";
import { killWorkers } from "./killer.js";
import { WAYS } from "./ways.js";

const { rounds, words } = longRunArguments(1000);
for (const name of words.length > 0 ? words : Object.keys(WAYS)) {
  if (!Object.hasOwn(WAYS, name)) throw new Error(`the ways are ${Object.keys(WAYS).join(", ")}, not ${name}`);
  const way = await WAYS[name as keyof typeof WAYS]();
  const { violations, ...tally } = await killWorkers(way, rounds).finally(way.close);
  printResult({ way: name, ...tally }, violations);
}
