/** Records commits, aborts and a restart. */

import { equal } from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { gzipSync } from "node:zlib";
import { until } from "../../cli/terminal/polling.js";
import type { open } from "../fixture.js";
import { recorded, work } from "../runtime/cluster/history/recorded.js";

export async function leaveRecording(openCluster: typeof open, path: string): Promise<void> {
  const { lines, record } = recorded();
  const cluster = await openCluster({ temporary: true, chaos: true, record });
  await work(cluster, "one");
  await cluster.put("text", "tea");
  equal((await cluster.transaction((t) => t.add("text", 1))).outcome, "aborted");
  for (const node of ["c1", "n2"]) {
    await cluster.crash(node, { at: "before-commit" });
    await cluster.put("interrupted", node, { protocol: "3pc", deadlineMs: 500 });
    await until("the cluster has recovered", async () => {
      const { nodes, inDoubt } = await cluster.status();
      return inDoubt.length === 0 && nodes.every(({ state }) => state === "up");
    });
  }
  await cluster.close();
  writeFileSync(path, gzipSync(lines.join("")));
}
