/** What was acknowledged before a backup began is in it, and each transaction whole or not at all, whoever dies meanwhile. */

import type { OpenOptions } from "../../../runtime/client.js";
import { sample } from "../../sample.js";
import { t } from "../../tap.js";
import { backupRounds } from "./backup-rounds.js";

const CLUSTERS: Record<string, OpenOptions> = {
  "two-phase commit": { replicas: 2, hosts: "processes" },
  "an up-set": { replicas: 3, membership: "up-set" },
};

for (const [name, options] of sample(Object.entries(CLUSTERS))) {
  t.test(`under load, with killed nodes: ${name}`, async (t) => {
    for await (const { kills, acknowledged, flaws } of backupRounds(1, options)) {
      t.same(flaws, []);
      t.ok(kills > 0 && acknowledged > 0, `${kills} kills, ${acknowledged} acknowledged before`);
    }
  });
}
