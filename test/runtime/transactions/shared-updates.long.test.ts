/** The waiting updates of a counter share a commit, and each of them ends as it would alone. */

import { AsyncLocalStorage } from "node:async_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../cli/terminal/polling.js";
import { deferred } from "../../../runtime/async/deferred.js";
import type { FunctionResult, ReturningStore } from "../../../runtime/client.js";
import { connect } from "../../fixture.js";
import { FaultProxy } from "../../servers/fault-proxy.js";
import { type Test, t } from "../../tap.js";
import { onClusters, onEveryEngine, outcomesOf, served, times, transactionsOf } from "../engines/batches/engines.js";

const CASES: Record<string, (t: Test, app: ReturningStore) => Promise<void>> = {};
const increment = (count = 0) => count + 1;
const endOf = (result: FunctionResult<unknown>) => (result.outcome === "committed" ? result.value : result.why.code);

/** The first update creates the key alone, and the others wait for it. */
function burst(app: ReturningStore, key: string | string[], changes: ((count: number) => unknown)[]) {
  const update = (change: (count: number) => unknown) => app.update(key, change as never);
  return Promise.all(
    [increment, ...changes].map((change) => update(change).then(endOf, (error) => error.code ?? error.message)),
  );
}

CASES["each caller gets its own number"] = async (t, app) => {
  const results = await Promise.all(times(50, () => app.update("visits", increment)));
  t.same(new Set(results.map(endOf)), new Set(times(50, increment)));
  t.same([transactionsOf(results), (await app.get("visits")).value], [2, 50]);
};

CASES["a callback that throws, or returns what cannot be stored, fails alone"] = async (t, app) => {
  const refuse = () => {
    throw new Error("over the limit");
  };
  const ends = await burst(app, "limited", [increment, refuse, () => Number.NaN, () => undefined, increment]);
  t.same([ends.slice(2, 5), (await app.get("limited")).value], [["over the limit", "invalid", "invalid"], 3]);
};

CASES["a callback that returns a promise holds up no other"] = async (t, app) => {
  const slow = deferred();
  const updates = [increment, (count = 0) => slow.promise.then(() => count + 100), increment, increment].map((change) =>
    app.update<number>("slow", change),
  );
  t.same(outcomesOf(await Promise.all(updates.toSpliced(1, 1))), ["committed"]);
  slow.resolve();
  t.match(await updates[1], { value: 103 });
};

CASES["a callback runs in its caller's context, and inside a transaction function"] = async (t, app) => {
  const [request, seen, nested] = [new AsyncLocalStorage(), new Map(), [] as Promise<unknown>[]];
  const change =
    (index: number) =>
    (count = 0) => {
      seen.set(index, request.getStore());
      nested.push(app.put("nested", 1).catch((error) => error.code));
      return count + 1;
    };
  const results = await Promise.all(times(5, (index) => request.run(index, () => app.update("traced", change(index)))));
  t.same([transactionsOf(results), seen], [2, new Map(times(5, (index) => [index, index]))]);
  t.same(new Set(await Promise.all(nested)), new Set(["invalid"]));
};

CASES["the update that creates the key sets its expiry"] = async (t, app) => {
  const failing = app.update("window", () => Promise.reject(new Error("no"))).catch(() => undefined);
  const results = await Promise.all([3_600_000, 1].map((ttlMs) => app.update("window", increment, { ttlMs })));
  await Promise.all([failing, sleep(20)]);
  const { entries, expiries = [] } = await app.snapshot({ keys: ["window"], expiries: true });
  t.same(
    [transactionsOf(results), entries[0]?.value, Math.round((Number(expiries[0]) - Date.now()) / 60_000)],
    [1, 2, 60],
  );
};

CASES["other values commit one by one"] = async (t, app) => {
  const results = await Promise.all(times(6, (item) => app.update<number[]>("cart", (cart = []) => [...cart, item])));
  t.same([transactionsOf(results), (await app.get<number[]>("cart")).value?.sort()], [6, times(6, Number)]);
};

onEveryEngine("shared updates", async (t, app) => {
  for (const [name, run] of Object.entries(CASES)) await t.test(name, (t) => run(t, app));
});

onClusters("no value in between breaks a constraint unseen", async (t, app) => {
  await app.constrain(["stock"], { min: 0 });
  await app.constrain("even/", { shape: { not: { const: 3 } } });
  t.same((await burst(app, ["stock", "tea"], [() => -1, () => 5])).slice(1), ["constraint", 5]);
  t.same((await burst(app, "even/a", [() => 3, () => 4])).slice(1), ["constraint", 4]);
  const results = await Promise.all(times(9, () => app.update(["stock", "milk"], increment)));
  t.equal(transactionsOf(results), 2, "values within the bounds share");
});

onClusters("a validator sees each value", async (t, app, owner) => {
  const seen = new Set<unknown>();
  await owner.validate("n1", ({ operations }) => Boolean(seen.add(Object(operations[0]).value)));
  await burst(
    app,
    "checked",
    times(5, () => increment),
  );
  t.same(seen, new Set(times(6, increment)));
});

t.test("after a lost response, only the updates in the commit get its id", async (t) => {
  const { cluster, serving } = await served(t);
  const proxy = await FaultProxy.to(serving.port);
  await using app = await connect(proxy.url);
  const refuse = () => {
    throw new Error("over the limit");
  };
  const losesResponse = () => {
    proxy.mute();
    return 10;
  };
  const updates = [refuse, losesResponse, refuse, () => Promise.resolve(100)].map((change) =>
    app.update<number>("lost", change, { deadlineMs: 8000 }).catch((error) => error),
  );
  await until("the group has committed", async () => (await cluster.get("lost")).value === 10);
  await proxy.close();
  const results = await Promise.all(updates);
  t.equal(results[1].outcome, "unknown");
  t.same(results.filter(({ txn }) => txn === results[1].txn).length, 1);
});
