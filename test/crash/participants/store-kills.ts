/**
 * `npm run test:kill-participants -- 1000`: the long run of what `store-kill.long.test.ts` does a bounded slice of. With names of deciders
 * only those; with another number so many programs at the same time: `npm run test:kill-participants -- 1000 etcd orders 10`.
 */

import { longRunArguments, printResult, showProgress } from "../kill-loop.js";
import { killStores } from "./store-killer.js";

const CLUSTERS = ["embedded", "local", "connected", "etcd"] as const;
const DATABASES = ["orders", "stock", "till", "keys-orders", "keys-notes", "keys-till"] as const;
const DECIDERS = [...CLUSTERS, ...DATABASES];
const { rounds, words } = longRunArguments(1000);
const crowd = words.find((word) => /^\d+$/.test(word));
const deciders = DECIDERS.filter((decider) => words.includes(decider));
const { flaws, ...counts } = await killStores({
  lives: rounds,
  deciders: deciders.length > 0 ? deciders : DECIDERS,
  ...(crowd !== undefined && { crowd: Number(crowd) }),
  restartEvery: 15,
  waitEvery: 10,
  onLife: ({ lives, told, flaws }) => showProgress(`${lives} rounds, ${told} transactions, ${flaws.length} violations`),
});
printResult(counts, flaws);
