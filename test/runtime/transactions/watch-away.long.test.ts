/** A watch of an up-set goes on while one replica after the other is away, and each knows all changes afterwards. */

import { until } from "../../../cli/terminal/polling.js";
import { GENEROUS, open } from "../../fixture.js";
import { t } from "../../tap.js";
import { QUICK } from "../cluster/maintenance/damaged-cluster.js";

t.test("compacted under writes", async (t) => {
  const cluster = await open({ temporary: true, membership: "up-set", settings: QUICK });
  t.teardown(() => cluster.close());
  await cluster.put("first", 0, GENEROUS);
  const watch = cluster.watch({ since: "begin" });
  const seen: unknown[] = [];
  const watching = (async () => {
    for await (const { changes } of watch) seen.push(...changes.map(({ value }) => value));
  })();
  const written: number[] = [0];
  let isOver = false;
  const writing = (async () => {
    for (let value = 1; !isOver; value += 1) {
      const { outcome } = await cluster.put(`key-${value % 7}`, value, GENEROUS);
      if (outcome === "committed") written.push(value);
    }
  })();
  t.equal((await cluster.compact()).length, 3);
  isOver = true;
  await writing;
  await until("the watch has seen the last one", () => seen.includes(written.at(-1)));
  await watch.return?.();
  await watching;
  t.same(seen, written);
  for (const replica of ["n1", "n2", "n3"]) {
    const { events } = await cluster.changes({ since: "begin", replica, limit: 1000 });
    const known = events.flatMap(({ changes }) => changes.map(({ value }) => value));
    t.same(known.slice(0, 1000), written.slice(0, known.length), replica);
    t.ok(known.length > 1, "from the first one on");
  }
});
