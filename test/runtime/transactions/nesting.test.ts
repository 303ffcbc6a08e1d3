/** Functions within functions are refused, and that costs a program nothing while none runs. */

import { AsyncLocalStorage, executionAsyncResource } from "node:async_hooks";
import { setImmediate as nextTurn } from "node:timers/promises";
import { open } from "../../fixture.js";
import { t } from "../../tap.js";

const NESTED = { code: "invalid", message: /transactions cannot be nested/ };

/** Node names a promise as the running resource only while it calls hooks for promises. */
async function hasPromiseHooks(): Promise<boolean> {
  await nextTurn();
  await undefined;
  return executionAsyncResource() instanceof Promise;
}

const hadHooks = await hasPromiseHooks();
const cluster = await open({ temporary: true, replicas: 1, aborts: "throw" });
t.teardown(() => cluster.close());

t.test("no hooks stay after a function", { skip: hadHooks && "the runner has hooks of its own" }, async (t) => {
  await cluster.transaction((t) => t.put("tea", 1));
  t.equal(await hasPromiseHooks(), false, "that commits");
  await t.rejects(
    cluster.transaction(() => Promise.reject(new Error("no tea"))),
    /no tea/,
  );
  t.equal(await hasPromiseHooks(), false, "that throws");
  await t.rejects(
    cluster.transaction(() => new Promise(() => {}), { deadlineMs: 20 }),
    { code: "abandoned" },
  );
  t.equal(await hasPromiseHooks(), false, "that never ends");
});

t.test("a function is refused within one that has outlived another", async (t) => {
  const other = cluster.transaction(() => nextTurn());
  const outer = cluster.transaction(async () => {
    await other;
    return cluster.transaction(() => 1);
  });
  await t.rejects(outer, NESTED);
});

t.test("the context of the program lasts through functions", async (t) => {
  const request = new AsyncLocalStorage<string>();
  const seen = await request.run("request 7", async () => {
    const value = await cluster.transaction(() => nextTurn().then(() => request.getStore()));
    await nextTurn();
    return [value, request.getStore()];
  });
  t.strictSame(seen, ["request 7", "request 7"]);
});
