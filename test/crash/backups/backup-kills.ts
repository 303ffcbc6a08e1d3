/** `npm run test:kill-backups -- 100`: the long run of what `backups.long.test.ts` does a bounded slice of. */

import type { OpenOptions } from "../../../runtime/client.js";
import { longRunArguments, printResult, showProgress } from "../kill-loop.js";
import { backupRounds } from "./backup-rounds.js";

const CLUSTERS: OpenOptions[] = [{ hosts: "processes" }, { protocol: "3pc" }, { membership: "up-set" }];
const each = Math.ceil(longRunArguments(100).rounds / CLUSTERS.length);
const tally = { backups: 0, kills: 0 };
const violations: string[] = [];
for (const options of CLUSTERS) {
  for await (const { kills, flaws } of backupRounds(each, options)) {
    tally.backups += 1;
    tally.kills += kills;
    violations.push(...flaws);
    showProgress(`${tally.backups} backups, ${tally.kills} kills`);
  }
}
printResult(tally, violations);
