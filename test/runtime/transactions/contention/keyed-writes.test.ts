/** A request with an idempotency key gets its answer soon after its deadline. */

import { openCluster } from "../../../../runtime/engines/cluster/open.js";
import { KeyedWrites } from "../../../../runtime/transactions/contention/keyed-writes.js";
import { skipOnWindows } from "../../../requirements.js";
import { t } from "../../../tap.js";

t.test("an abort that no node confirms in time is unknown", { skip: skipOnWindows("SIGSTOP") }, async (t) => {
  const engine = await openCluster({ temporary: true, replicas: 2, hosts: "processes", chaos: true });
  t.teardown(() => engine.close());
  const operations = [{ op: "put", key: "a", value: 1 }] as const;
  await engine.admin.crash("n2", { restart: false });
  const aborted = await engine.transact(operations, { id: "order-7", retry: false });
  t.match(aborted, { outcome: "aborted", why: { code: "unavailable" } });
  await engine.admin.pause("c1");

  // A plain lookup waits for its own deadline, which is longer.
  const lookup = engine.outcome("order-7").then(String, String);
  const answer = new KeyedWrites(engine).run(operations, { id: "order-7", deadlineMs: 3000 }, async () => aborted);
  t.match(await Promise.race([answer, lookup]), { outcome: "unknown", txn: "order-7" });
});
