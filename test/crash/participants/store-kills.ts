/**
 * `npm run store-kills -- 1000`: the long run of what `store-kill.long.test.ts` does a bounded slice of. With names of deciders
 * only those; with another number so many programs at the same time: `npm run store-kills -- 1000 etcd orders 10`.
 */

import { killStores } from "./store-killer.js";

const CLUSTERS = ["embedded", "local", "connected", "etcd"] as const;
const DATABASES = ["orders", "stock", "till", "keys-orders", "keys-notes", "keys-till"] as const;
const DECIDERS = [...CLUSTERS, ...DATABASES];
const [lives = "1000", ...wanted] = process.argv.slice(2);
const crowd = wanted.find((word) => /^\d+$/.test(word));
const deciders = DECIDERS.filter((decider) => wanted.includes(decider));
const tally = await killStores({
  lives: Number(lives),
  deciders: deciders.length > 0 ? deciders : DECIDERS,
  ...(crowd !== undefined && { crowd: Number(crowd) }),
  restartEvery: 15,
  waitEvery: 10,
  onLife: ({ lives: done, told, flaws }) => {
    if (process.stderr.isTTY) process.stderr.write(`\r${done} lives, ${told} transactions, ${flaws.length} flaws `);
  },
});
console.log(JSON.stringify(tally));
process.exitCode = tally.flaws.length > 0 ? 1 : 0;
