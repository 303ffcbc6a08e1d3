/** `npm run backups -- 100`: the long run of what `backups.long.test.ts` does a bounded slice of. */

import type { OpenOptions } from "../../../runtime/client.js";
import { backupRounds } from "./backup-rounds.js";

const CLUSTERS: OpenOptions[] = [{ hosts: "processes" }, { protocol: "3pc" }, { membership: "up-set" }];
const [rounds = "100"] = process.argv.slice(2);
const each = Math.ceil(Number(rounds) / CLUSTERS.length);
const tally = { backups: 0, kills: 0, flaws: [] as string[] };
for (const options of CLUSTERS) {
  for await (const { kills, flaws } of backupRounds(each, options)) {
    tally.backups += 1;
    tally.kills += kills;
    tally.flaws.push(...flaws);
    if (process.stderr.isTTY) process.stderr.write(`\r${tally.backups} backups, ${tally.kills} kills `);
  }
}
console.log(JSON.stringify(tally));
process.exitCode = tally.flaws.length > 0 ? 1 : 0;
