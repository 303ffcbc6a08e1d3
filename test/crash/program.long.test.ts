/** The whole program dies by SIGKILL, again and again: whoever opens the folder next finds all that was acknowledged. */

import { strayProcesses } from "../../cli/prove/torture/audit.js";
import { readStores, storeViolations } from "../../cli/prove/torture/stores.js";
import { until } from "../../cli/terminal/polling.js";
import { defaultDeadlines } from "../fixture.js";
import { sample } from "../sample.js";
import { temporaryFolder } from "../storage/folder.js";
import { t } from "../tap.js";
import { violations } from "./invariants.js";
import type { History } from "./load.js";
import { killAfterCommits } from "./program-killer.js";

const COMMITS = 150;

for (const hosts of sample(["processes", "threads"] as const)) {
  t.test(`a program with its nodes in ${hosts} is killed twice and re-opened`, async (t) => {
    const data = temporaryFolder(t);
    const sockets = temporaryFolder(t);
    const history: History = new Map();
    for (const name of ["first", "second"]) {
      const results = await killAfterCommits(COMMITS, [data, hosts, name], { TMPDIR: sockets });
      for (const [txn, result] of results) history.set(txn, result);
    }
    const cluster = await defaultDeadlines.open({ data, hosts, settings: { inquireAfterMs: 100, resendAfterMs: 100 } });
    t.teardown(() => cluster.close());
    t.same(await violations(cluster, history), [], "every invariant holds in the running cluster");
    await cluster.close();
    t.same(storeViolations(readStores(data)), [], "every invariant holds in the stores");
    await until("no node of the dead programs is left", () => strayProcesses(data).length === 0);
    t.same(strayProcesses(data), []);
  });
}
