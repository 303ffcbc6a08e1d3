/** `npm run job-kills -- 1000 [open|connect|etcd|join]`: the long run of what `kills.long.test.ts` does a bounded slice of. */

import { killWorkers } from "./killer.js";
import { WAYS } from "./orders.js";

const [kills = "1000", ...named] = process.argv.slice(2);
for (const name of named.length > 0 ? named : Object.keys(WAYS)) {
  if (!Object.hasOwn(WAYS, name)) throw new Error(`the ways are ${Object.keys(WAYS).join(", ")}, not ${name}`);
  const way = await WAYS[name as keyof typeof WAYS]();
  const { flaws, ...tally } = await killWorkers(way, Number(kills)).finally(way.close);
  console.log(JSON.stringify({ way: name, ...tally, flaws }));
  if (flaws.length > 0) process.exitCode = 1;
}
