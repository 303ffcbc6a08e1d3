/** Plain writes of programs wait for each other: the last one wins, and none is lost. */

import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import type { Result, ReturningCluster } from "../../../../runtime/client.js";
import { openEmbedded } from "../../../../runtime/open-embedded.js";
import { ClusterStore } from "../../../../runtime/transactions/cluster-store.js";
import { connect, open, serve } from "../../../fixture.js";
import { type Test, t } from "../../../tap.js";

/** A served cluster, as the program that has opened it and as one that has connected to it. */
async function programs(t: Test): Promise<Record<string, ReturningCluster>> {
  const cluster = await open({ temporary: true });
  const serving = await serve(cluster);
  const connected = await connect(serving.url);
  t.teardown(async () => {
    await connected.close();
    await serving.close();
    await cluster.close();
  });
  return { opened: cluster, connected };
}

t.test("of writes that are called together the last one wins", async (t) => {
  const clusters = await programs(t);
  for (const [name, program] of Object.entries(clusters)) {
    const value = { count: 0 };
    const writes = Array.from({ length: 20 }, (_, count) => {
      value.count = count;
      if (count === 7) return program.del("a");
      const add = { op: "add", key: "sum", delta: 1 } as const;
      return program.transact(count === 8 ? [add] : [{ op: "put", key: "a", value }, add]);
    });
    value.count = -1;
    const ended = await Promise.all(writes);
    t.same(new Set(ended.map(({ outcome }) => outcome)), new Set(["committed"]), name);
    t.same((await program.get("a")).value, { count: 19 }, "as it was at the call");
    const files = await Promise.all(["one", "two"].map((text) => program.files.write("a.txt", text)));
    t.same(
      files.map(({ outcome }) => outcome),
      ["committed", "committed"],
    );
  }
  t.equal((await clusters.opened?.get("sum"))?.value, 38);
});

t.test("programs that write the same keys lose nothing to each other", async (t) => {
  const clusters = Object.values(await programs(t));
  const ended = await Promise.all(
    Array.from({ length: 40 }, (_, index) => {
      const operations = ["x", "y"].map((key) => ({ op: "add" as const, key, delta: 1 }));
      return clusters[index % 2]?.transact(index % 3 ? operations : operations.reverse());
    }),
  );
  t.same(new Set(ended.map((result) => result?.outcome)), new Set(["committed"]));
  t.same(
    (await clusters[0]?.read(["x", "y"]))?.map(({ value }) => value),
    [40, 40],
  );
});

t.test("the first arrival wins where a program asks for one try, and for all but programs", async (t) => {
  const cluster = await open({ temporary: true });
  t.teardown(() => cluster.close());
  const lost = async (write: (index: number) => Promise<{ outcome: string }>) => {
    const ended = await Promise.all(Array.from({ length: 8 }, (_, index) => write(index)));
    return ended.filter(({ outcome }) => outcome === "aborted").length;
  };
  t.ok(await lost((index) => cluster.put("a", index, { retry: false })));
  const engine = new ClusterStore(await openEmbedded({ temporary: true }));
  t.teardown(() => engine.close());
  t.ok(await lost((index) => engine.put("a", index)));
});

t.test("what is wrong with a write is said as ever", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1 });
  t.teardown(() => cluster.close());
  await t.rejects(cluster.put("a", undefined as never), { code: "invalid", message: /value is undefined/ });
  await t.rejects(cluster.transact(7 as never), { code: "invalid", message: /operations must be an array/ });
  await t.rejects(cluster.transact([null] as never), { code: "invalid" });
  await t.rejects(cluster.put("a", 1, { deadlineMs: "soon" as never }), { code: "invalid" });
  await t.rejects(cluster.transact([], 7 as never), { code: "invalid" });
});

t.test("a key that is never idle keeps no results", async (t) => {
  setFlagsFromString("--expose-gc");
  const collect: () => void = runInNewContext("gc");
  const { opened } = await programs(t);
  const results: WeakRef<Result>[] = [];
  const add = async () => {
    const result = await (opened as ReturningCluster).transact([{ op: "add", key: "sum", delta: 1 }]);
    results.push(new WeakRef(result));
  };
  let latest = add();
  for (let count = 0; count < 20; count += 1) {
    const before = latest;
    latest = add();
    await before;
  }
  collect();
  t.ok(results.length >= 20);
  t.same(
    results.slice(0, 15).filter((result) => result.deref() !== undefined),
    [],
  );
  await latest;
});
