/** What batches must not change in a cluster: who wins a key, what validators and people see, and what tokens share. */

import { until } from "../../../../cli/terminal/polling.js";
import type { Result } from "../../../../runtime/client.js";
import { connect, GENEROUS, open, withDefaults } from "../../../fixture.js";
import { FaultProxy } from "../../../servers/fault-proxy.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";
import { GuardedCluster } from "../../server/access/guarded-cluster.js";
import { onClusters, outcomesOf, served, times, transactionsOf } from "./engines.js";

onClusters("the first arrival wins, also while it waits for its batch", async (t, app) => {
  for (const [key, options] of Object.entries({ once: { retry: false }, plain: {} })) {
    const checks = [{ key, is: "absent" } as const];
    const [, first, second] = await Promise.all([
      app.put("other", 0),
      app.put(key, "first", { checks }),
      app.put(key, "second", { checks, ...options }),
    ]);
    t.match([first, second], [{ outcome: "committed" }, { outcome: "aborted" }], key);
  }
});

onClusters("a constraint fails only the write that breaks it", async (t, app) => {
  await app.constrain("stock/", { min: 0 });
  const results = await Promise.all(times(20, (index) => app.put(`stock/${index}`, index === 7 ? -1 : 1)));
  const [refused] = results.splice(7, 1);
  t.match(refused, { outcome: "aborted", why: { code: "constraint", key: "stock/7" } });
  t.same([outcomesOf(results), transactionsOf(results)], [["committed"], 1], "the others get a second batch");
});

onClusters("validators, steps, recordings and crash points see single writes", async (t, app, owner) => {
  const burst = async () => {
    const results = await Promise.all(times(6, (index) => app.put(`seen/${index}`, index)));
    return [outcomesOf(results), transactionsOf(results)];
  };
  const sizes = new Set<number>();
  await owner.validate("n1", ({ operations }) => sizes.add(operations.length) && true);
  t.same([await burst(), [...sizes]], [[["committed"], 6], [1]], "a validator");
  await owner.validate("n1", { rule: "always" });
  await until("batches are back", async () => (await burst())[1] === 1);

  const stop = owner.tracing.record(() => undefined);
  t.same(await burst(), [["committed"], 6], "a recording");
  stop();
  await until("batches are back", async () => (await burst())[1] === 1);

  await owner.crash("n2", { at: "after-precommit-ack" });
  t.same(await burst(), [["committed"], 6], "a crash point");
  t.match((await owner.status()).traffic, { aborted: {} }, "a refused batch is not counted");
});

onClusters("a function that has its turn at one key delays no other write", async (t, app, owner) => {
  const ticket = await owner.turns.take("busy", 1000, { reads: true });
  const ended: string[] = [];
  const keys = ["first", "a", "busy", "b"];
  const results = Promise.all(keys.map((key) => app.put(key, 1).finally(() => ended.push(key))));
  await until("the other writes have ended", () => ended.length >= 3);
  await owner.turns.end(ticket ?? "");
  const [, a, busy, b] = await results;
  t.same([outcomesOf(await results), a?.txn === b?.txn, a?.txn === busy?.txn], [["committed"], true, false]);
});

t.test("the writes that were called before close() commit", async (t) => {
  const data = temporaryFolder(t);
  const app = await open({ data, replicas: 1 });
  const failing = { checks: [{ key: "missing", is: "exists" } as const] };
  const results = Promise.all(times(100, (index) => app.put(`key/${index}`, 1, index === 99 ? failing : {})));
  await app.close();
  t.same(outcomesOf((await results).slice(0, -1)), ["committed"]);
  await using again = await open({ data });
  t.equal(await again.count("key/"), 99);
});

t.test("100,000 concurrent puts commit", async (t) => {
  await using app = await withDefaults.open({ temporary: true });
  await Promise.all(times(100_000, (index) => app.put(`key/${index}`, index, { deadlineMs: 120_000 })));
  t.equal(await app.count("key/", { deadlineMs: 120_000 }), 100_000);
});

t.test("a tracer takes batches for as much load as their writes", async (t) => {
  await using app = await open({ temporary: true, replicas: 1, trace: true });
  const shares: number[] = [];
  app.tracing.observe((event) => event.kind === "share" && shares.push(event.share));
  await Promise.all(times(900, (index) => app.put(`key/${index}`, index)));
  t.ok(Math.min(...shares) < 1, `shares: ${shares}`);
});

t.test("requests over HTTP share a batch only with those of the same token", async (t) => {
  const guarded = await GuardedCluster.start();
  const secrets = await Promise.all(["one", "other"].map((name) => guarded.add({ name, role: "client" })));
  const owners = new Map<string, number[]>();
  const put = async (index: number) => {
    const { body } = await guarded.ask(secrets[index % 2], `/v1/keys/k${index}`, { method: "PUT", body: index });
    const { txn } = body as Result;
    owners.set(txn, [...(owners.get(txn) ?? []), index % 2]);
  };
  const batches = () => [...owners.values()].filter(({ length }) => length > 1);
  await until("requests have shared batches", () => Promise.all(times(64, put)).then(() => batches().length >= 10));
  t.same(
    batches().filter((tokens) => new Set(tokens).size > 1),
    [],
  );
});

t.test("requests with an Idempotency-Key share batches, and each commits once", async (t) => {
  const { cluster, serving } = await served(t);
  const add = async (key: string) => {
    const body = JSON.stringify({ operations: [{ op: "add", key, delta: 1 }], ...GENEROUS });
    const response = await fetch(`${serving.url}/v1/transactions`, {
      method: "POST",
      body,
      headers: { "idempotency-key": key },
    });
    return (await response.json()) as Result;
  };
  let round = 0;
  await until("requests have shared a batch", async () => {
    round += 1;
    const keys = times(32, (index) => `once/${round}/${index}`);
    const results = await Promise.all([...keys, ...keys].map(add));
    const values = (await cluster.read(keys)).map(({ value }) => value);
    if (values.some((value) => value !== 1) || outcomesOf(results).join() !== "committed")
      t.fail(JSON.stringify([values, results]));
    return transactionsOf(results) < keys.length;
  });
  t.match(await cluster.outcome(`once/${round}/7`), { outcome: "committed" });
});

t.test("an application cannot mark a write as a batch", async (t) => {
  const { client } = await served(t);
  await t.rejects(client.put("a", 1, { batchSize: 5 } as object), { code: "invalid" });
});

t.test("the other writes of a cancelled write's batch outlast a lost connection", async (t) => {
  const { cluster, serving } = await served(t);
  const proxy = await FaultProxy.to(serving.port);
  t.teardown(() => proxy.close());
  await using app = await connect(proxy.url);
  const [controller, cut] = [new AbortController(), proxy.mute()];
  const writes = times(4, (index) => app.put(`lost/${index}`, 1, index === 3 ? { signal: controller.signal } : {}));
  await until("the batch has committed", async () => (await cluster.get("lost/0")).value === 1);
  controller.abort();
  await writes[3];
  cut();
  t.same(
    (await Promise.all(writes)).map(({ outcome }) => outcome),
    ["committed", "committed", "committed", "unknown"],
  );
});
