/** A request with an idempotency key gets its answer soon after its deadline. */

import { within } from "../../../../runtime/async/deadline.js";
import type { Engine } from "../../../../runtime/engines/engine.js";
import { KeyedWrites } from "../../../../runtime/transactions/contention/keyed-writes.js";
import { t } from "../../../tap.js";

t.test("an abort that no replica confirms in time is unknown", async (t) => {
  const frozen = {
    admin: {},
    capabilities: {},
    snapshot: async () => ({ entries: [] }),
    outcome: () => new Promise(() => undefined),
  };
  const why = { code: "unavailable", node: "n1" } as const;
  const answer = new KeyedWrites(frozen as unknown as Engine).run(
    [{ op: "put", key: "a", value: 1 }],
    { id: "order-7", deadlineMs: 100 },
    async () => ({ outcome: "aborted", txn: "order-7", why }),
  );
  t.same(await within(5000, answer), { outcome: "unknown", txn: "order-7", why });
});
