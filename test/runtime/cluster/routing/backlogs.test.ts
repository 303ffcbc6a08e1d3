/** How much a node may have unread before writes wait. */

import { Backlogs } from "../../../../runtime/cluster/routing/backlogs.js";
import { t } from "../../../tap.js";

type Write = Parameters<Backlogs["add"]>[1];

/** With its overhead, this write counts as 1 MiB. */
const operations = [{ op: "put", key: "k", value: "x".repeat(1008 * 1024 - 1) }];
const WRITE = { kind: "begin", operations, checks: [] } as unknown as Write;

t.test("the backlog grows with the time of a flush, up to a limit", async (t) => {
  const mebibytesAt = (flushMs: number): number => {
    const backlogs = new Backlogs(
      () => undefined,
      () => flushMs,
    );
    let writes = 0;
    for (; backlogs.full.size === 0 && writes < 1000; writes += 1) backlogs.add(["n1"], WRITE);
    return writes;
  };
  t.same([0, 499, 500, 1000, 2000, 60_000].map(mebibytesAt), [32, 32, 64, 128, 256, 256]);
});
