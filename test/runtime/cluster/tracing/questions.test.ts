/** A question about an id is no transaction, so it leaves no trace of its own. */

import { join } from "node:path";
import { poll } from "../../../../cli/terminal/polling.js";
import { open } from "../../../fixture.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";

t.test(
  "asking for a mistyped id lists nothing, and asking for a finished one leaves its trace as it was",
  async (t) => {
    const cluster = await open({ data: join(temporaryFolder(t), "data"), replicas: 2, trace: true });
    t.teardown(() => cluster.close());
    await cluster.put("stock", 9, { id: "sale" });
    t.match(await cluster.outcome("slae"), { outcome: "not-found" });
    await cluster.outcome("sale");
    await cluster.put("stock", 8, { id: "later", protocol: "3pc" });
    // Each node reports its steps in order, so the questions have been heard before this write.
    await poll(
      () => cluster.tracing.traces(),
      ([latest]) => latest?.txn === "later" && latest.nodes.length === 3,
    );
    const { steps } = await cluster.tracing.trace("sale");
    t.notOk(steps.some(({ inputs }) => inputs.some((one) => one.kind === "message" && one.body.kind === "ask")));
    t.match(await cluster.tracing.traces(), [{ txn: "later" }, { txn: "sale", outcome: "committed" }]);
    await t.rejects(cluster.tracing.trace("slae"), { code: "not-found" });
  },
);
