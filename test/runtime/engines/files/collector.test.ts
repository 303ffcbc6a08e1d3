/** The list of failed uploads that wait for their early deletion stays bounded while the database is unavailable. */

import { until } from "../../../../cli/terminal/polling.js";
import { LoopHealth } from "../../../../runtime/diagnostics/outages.js";
import type { FileBackend } from "../../../../runtime/engines/files/backend.js";
import { Collector } from "../../../../runtime/engines/files/collector.js";
import { t } from "../../../tap.js";

t.test("of the uploads that fail during an outage, the first 10,000 are deleted early", async (t) => {
  let [isBack, hasScanned, expired] = [false, false, 0];
  const database = {
    isReady: () => isBack,
    commit: async (operations: unknown[]) => {
      expired += operations.length;
      return { outcome: "committed" };
    },
    reader: () => async () => {
      hasScanned = true;
      return { pages: [] };
    },
  };
  const collector = new Collector(database as unknown as FileBackend, new LoopHealth(() => () => undefined));
  t.teardown(() => collector.close());
  for (let n = 0; n < 12_000; n += 1) collector.discard(`upload-${n}`);
  isBack = true;
  collector.wake(0);
  await until("the round has reached its scan", () => hasScanned);
  t.equal(expired, 10_000);
});
