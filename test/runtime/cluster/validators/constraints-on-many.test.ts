/** A rule for many keys is compared with them beside the writes of others, and holds for those, too. */

import { open } from "../../../fixture.js";
import { timeLimit } from "../../../limits.js";
import { t } from "../../../tap.js";

const KEYS = 5000;

t.test("a rule for many keys", async (t) => {
  const cluster = await open({ temporary: true, replicas: 2 });
  t.teardown(() => cluster.close());
  for (let from = 0; from < KEYS; from += 1000) {
    const puts = Array.from({ length: 1000 }, (_, index) => ({
      op: "put" as const,
      key: `k/${from + index}`,
      value: 5,
    }));
    await cluster.transact(puts);
  }
  let isOver = false;
  const ends = new Set<string>();
  const writing = (async () => {
    for (let value = 0; !isOver; value = (value + 1) % 8) {
      const result = await cluster.put("k/changing", value, { retry: false });
      ends.add(result.outcome === "aborted" ? result.why.code : result.outcome);
    }
  })();
  t.match(await cluster.constrain("k/", { min: 6 }), {
    outcome: "aborted",
    why: { code: "constraint", constraint: "min 6 on k/", detail: /existing keys violate it: "k\/0".* and \d+ more/ },
  });
  const constrain = () => cluster.constrain("k/", { min: 5, type: "number" });
  const inTime = timeLimit("the constraint is set");
  let result = await constrain();
  while (result.outcome === "aborted" && inTime()) result = await constrain();
  await cluster.put("k/changing", 1);
  isOver = true;
  await writing;
  t.ok(Number((await cluster.get("k/changing")).value) >= 5, "no write got in between");
  t.same(
    [...ends].filter((end) => !["committed", "conflict", "constraint"].includes(end)),
    [],
  );
  t.same(await cluster.constraints(), [{ prefix: "k/", min: 5, type: "number" }]);
});
