/** The order of one process's writes when calls run out of time or end as unknown. `test/differential` has the ordinary cases. */

import { deferred } from "../../../../runtime/async/deferred.js";
import { open } from "../../../fixture.js";
import { withGrowingDeadline } from "../../../limits.js";
import { t } from "../../../tap.js";

const app = await open({ temporary: true, replicas: 2, hosts: "processes", chaos: true });
t.teardown(() => app.close());

t.test("a write whose turn does not come is aborted, and those behind it still wait", async (t) => {
  await app.pause("n2");
  const first = app.put("slow", 1);
  const hurried = app.put("slow", 2, { deadlineMs: 50 });
  const last = app.put("slow", 3);
  t.match(await hurried, { outcome: "aborted", why: { code: "conflict", key: "slow", detail: /earlier writes/ } });
  await app.resume("n2");
  t.match(await Promise.all([first, last]), [{ outcome: "committed" }, { outcome: "committed" }]);
  t.equal((await app.get("slow")).value, 3);
});

t.test("a burst that outlasts its deadline never ends with an older value", async (t) => {
  const { key, results } = await withGrowingDeadline(1500, async (deadlineMs) => {
    const key = `burst-${deadlineMs}`;
    const burst = (first: number) =>
      Array.from({ length: 1000 }, (_, step) => app.put(key, first + step, { deadlineMs }));
    const early = burst(0);
    const hasBegun = (await early[0])?.outcome === "committed";
    // The pause makes the later writes outlast their deadline, however fast the machine is.
    await app.pause("n2");
    const results = await Promise.all([...early, ...burst(1000)]);
    await app.resume("n2");
    return hasBegun ? { key, results } : undefined;
  });
  const latest = results.map(({ outcome }) => outcome).lastIndexOf("committed");
  t.ok(latest >= 0 && latest < 1000, `write ${latest} is the last one that has committed in time`);
  const { value = -1 } = await app.get<number>(key);
  t.ok(value === latest || (value > latest && results[value]?.outcome === "unknown"), `${value} after ${latest}`);
});

t.test("a write waits for the outcome of an earlier one that was cancelled on its way", async (t) => {
  await app.pause("n2");
  const cancel = new AbortController();
  const first = app.put("cancelled", 1, { signal: cancel.signal });
  cancel.abort();
  const { outcome, txn } = await first;
  t.equal(outcome, "unknown");
  t.match(await app.put("cancelled", 2, { deadlineMs: 100 }), {
    outcome: "aborted",
    why: { winner: txn, detail: /earlier writes/ },
  });
  const last = app.put("cancelled", 3);
  await app.resume("n2");
  t.match(await last, { outcome: "committed" });
  t.equal((await app.get("cancelled")).value, 3);
});

t.test("an addition does not wait for the outcome of another addition, but a put does", async (t) => {
  const add = (options: object) => app.transact([{ op: "add", key: "sum", delta: 1 }], options);
  await app.pause("n2");
  const cancel = new AbortController();
  const first = add({ signal: cancel.signal });
  cancel.abort();
  const { txn } = await first;
  const ofThisProcess = { why: { winner: txn, detail: /earlier writes of this process/ } };
  t.match(await app.put("sum", 0, { deadlineMs: 100 }), ofThisProcess);
  t.match(await add({ deadlineMs: 100 }), { why: { detail: /earlier writes to this key/ } }, "it reaches the cluster");
  await app.resume("n2");
  t.match(await add({}), { outcome: "committed" });
  t.equal((await app.get("sum")).value, 2);
});

t.test("a write that waits or is retried stores what it was given at the call", async (t) => {
  const content = Buffer.from("given");
  const writes = ["earlier", content].map((content) => app.transact([{ op: "writeFile", path: "given", content }]));
  content.fill("!");
  t.match(await Promise.all(writes), [{ outcome: "committed" }, { outcome: "committed" }]);
  t.equal(await (await app.files.read("given")).text(), "given");
  await app.crash("n2");
  const value = { text: "given" };
  const checked = app.put("given", value, { checks: [{ key: "never", is: "absent" }] });
  value.text = "changed";
  t.match(await checked, { outcome: "committed" });
  t.same((await app.get("given")).value, { text: "given" });
});

t.test("an asynchronous schema stores the value of the call", async (t) => {
  const schema = {
    "~standard": { version: 1 as const, vendor: "test", validate: async (value: unknown) => ({ value }) },
  };
  const value = { count: 1 };
  const writing = app.collection("counts", schema).put("a", value);
  value.count = 2;
  t.match(await writing, { outcome: "committed" });
  t.same((await app.get("counts/a")).value, { count: 1 });
});

t.test("in a function, a delete that reports whether the key existed keeps its place", async (t) => {
  await app.put("session", "old");
  const ended = await app.transaction((t) => {
    const existed = t.del("session", { existed: true });
    t.put("session", "new");
    return existed;
  });
  t.match(ended, { outcome: "committed", value: true });
  t.equal((await app.get("session")).value, "new");
});

t.test("clear waits for the earlier writes to its range, and for no others", async (t) => {
  const carts = app.collection<number>("cart");
  for (const clear of [() => app.clear({ prefix: "cart/" }), () => carts.clear({})]) {
    const writes = Array.from({ length: 10 }, (_, step) => carts.put("a", step));
    t.match(await clear(), { outcome: "committed", value: 1 });
    await Promise.all(writes);
    t.equal((await carts.get("a")).value, undefined);
  }
  const validated = deferred<{ value: number }>();
  const schema = { "~standard": { version: 1 as const, vendor: "test", validate: () => validated.promise } };
  const stalled = app.collection("cart", schema).put("b", 1);
  t.match(await app.clear({ prefix: "cart/c" }), { outcome: "committed" });
  t.match(await carts.clear({}, { deadlineMs: 50 }), { outcome: "aborted", why: { code: "conflict", key: "cart/b" } });
  validated.resolve({ value: 1 });
  t.match(await stalled, { outcome: "committed" });
});
