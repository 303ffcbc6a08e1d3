/** A write with an `id` has its place among the unconditional writes of its process. */

import { open } from "../../../fixture.js";
import { t } from "../../../tap.js";
import { onEveryEngine, outcomesOf, times } from "../../engines/batches/engines.js";

onEveryEngine("the last call wins", async (t, app) => {
  const keys = times(12, (index) => `parcels/${index}`);
  for (const [index, key] of keys.entries()) {
    const optionsOf = (step: number) => ((index + 1) & (1 << step) ? { id: `${key}-${step}` } : {});
    const results = await Promise.all(times(4, (step) => app.put(key, step, optionsOf(step))));
    t.same([outcomesOf(results), (await app.get(key)).value], [["committed"], 3], key);
  }
  const repeated = await Promise.all(
    times(3, () => app.transact([{ op: "add", key: "sum", delta: 1 }], { id: "once" })),
  );
  t.same([outcomesOf(repeated), (await app.get("sum")).value], [["committed"], 1], "repetitions still commit once");
});

t.test("a write with an id whose turn does not come is not sent, and can be repeated", async (t) => {
  await using app = await open({ temporary: true, replicas: 2, hosts: "processes", chaos: true });
  await app.pause("n2");
  const first = app.put("slow", 1);
  const late = await app.put("slow", 2, { id: "hook", deadlineMs: 100 });
  t.match(late, { outcome: "unknown", txn: "hook", why: { code: "conflict", detail: /earlier writes/ } });
  const repetition = app.put("slow", 2, { id: "hook" });
  await app.resume("n2");
  t.same([outcomesOf(await Promise.all([first, repetition])), (await app.get("slow")).value], [["committed"], 2]);
});

t.test("the repetition of a cancelled write does not block the writes in front of it", async (t) => {
  await using app = await open({ temporary: true, replicas: 1 });
  t.match(await app.put("d", 1, { id: "cancelled", signal: AbortSignal.abort() }), { outcome: "unknown" });
  const both = ["d", "e"].map((key) => ({ op: "put", key, value: 2 }) as const);
  const results = await Promise.all([
    app.put("e", 1),
    app.transact(both, { deadlineMs: 30_000 }),
    app.put("d", 1, { id: "cancelled" }),
  ]);
  t.same(outcomesOf(results), ["committed"]);
});

t.test("too many operations are refused before any value is encoded", async (t) => {
  await using app = await open({ temporary: true, replicas: 1 });
  let reads = 0;
  const operation = {
    op: "put" as const,
    key: "a",
    get value() {
      reads += 1;
      return 0;
    },
  };
  await t.rejects(app.transact(new Array(1_000_000).fill(operation)), { code: "too-large" });
  t.equal(reads, 0);
});
