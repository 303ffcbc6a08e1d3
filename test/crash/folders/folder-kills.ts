/** `npm run test:kill-folders -- 1000`: the long run of what `folder-kill.test.ts` does a bounded slice of. */

import { longRunArguments, printResult, showProgress } from "../kill-loop.js";
import { killFolders } from "./folder-killer.js";

const { rounds, words } = longRunArguments(1000);
const { flaws, ...counts } = await killFolders(rounds, Number(words[0] ?? 4), 3, ({ kills, old, fresh, flaws }) => {
  showProgress(`${kills} kills: ${old} old, ${fresh} new, ${flaws.length} violations`);
});
printResult(counts, flaws);
