/** `npm run test:kill-sagas -- 20 [open|connect|etcd|join|join-voting]`: many rounds of what `saga-kills.long.test.ts` does once. */

import { longRunArguments, printResult } from "../kill-loop.js";
import { killSagas } from "./killer.js";
import { WAYS } from "./ways.js";

const { rounds, words } = longRunArguments(20);
for (const name of words.length > 0 ? words : Object.keys(WAYS)) {
  if (!Object.hasOwn(WAYS, name)) throw new Error(`the ways are ${Object.keys(WAYS).join(", ")}, not ${name}`);
  const way = await WAYS[name as keyof typeof WAYS]();
  const { violations, ...tally } = await killSagas(way, rounds).finally(way.close);
  printResult({ way: name, ...tally }, violations);
}
