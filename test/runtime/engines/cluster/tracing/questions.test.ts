/** A question about an id is no transaction, so it leaves no trace of its own. */

import { join } from "node:path";
import { poll } from "../../../../../cli/terminal/polling.js";
import { open } from "../../../../fixture.js";
import { temporaryFolder } from "../../../../storage/folder.js";
import { t } from "../../../../tap.js";

t.test("asking for a mistyped id lists nothing, and asking for a known id joins its trace", async (t) => {
  const cluster = await open({ data: join(temporaryFolder(t), "data"), replicas: 2, trace: true });
  t.teardown(() => cluster.close());
  await cluster.put("stock", 9, { id: "sale" });
  t.match(await cluster.outcome("slae"), { outcome: "not-found" });
  await cluster.outcome("sale");
  // The coordinator reports its steps in order, so the first question has been traced before the second one.
  await poll(
    () => cluster.tracing.trace("sale"),
    ({ steps }) => steps.some(({ inputs }) => inputs.some((one) => one.kind === "message" && one.body.kind === "ask")),
  );
  t.match(await cluster.tracing.traces(), [{ txn: "sale", outcome: "committed" }]);
  await t.rejects(cluster.tracing.trace("slae"), { code: "not-found" });
});
