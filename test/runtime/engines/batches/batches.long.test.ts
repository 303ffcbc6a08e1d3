/** Concurrent writes of one process commit together, and each of them ends as it would alone. */

import { setTimeout as sleep } from "node:timers/promises";
import { poll } from "../../../../cli/terminal/polling.js";
import type { Result, ReturningStore } from "../../../../runtime/client.js";
import type { Test } from "../../../tap.js";
import { onEveryEngine, outcomesOf, times, transactionsOf } from "./engines.js";

/** Failed batches suspend batching for less than this. */
const SUSPENSION_MS = 1100;

const valuesOf = async (app: ReturningStore, keys: string[]) => (await app.read(keys)).map(({ value }) => value);

/** All cases run one after the other on the same application. */
const CASES: Record<string, (t: Test, app: ReturningStore) => Promise<void>> = {};

CASES["independent writes share a transaction, which is the version of their keys"] = async (t, app) => {
  const keys = times(21, (index) => `shared/${index}`);
  const results = await Promise.all(keys.map((key, index) => app.put(key, index)));
  t.same([outcomesOf(results), transactionsOf(results)], [["committed"], 1]);
  const entries = await app.read(keys);
  t.same(
    entries.map(({ value, version }) => [value, version]),
    results.map(({ txn }, index) => [index, txn]),
  );
  const [first, last] = [results[0], results[20]] as [Result & { position: string }, Result];
  t.match(await app.outcome(last.txn), { outcome: "committed" });
  t.not(results[1], last, "each caller has a result of its own");
  t.ok(first.position);
};

CASES["a watch gets a batch as one commit"] = async (t, app) => {
  const { position } = await app.changes({ prefix: "watched/", deadlineMs: 1 });
  await Promise.all([app.put("unwatched", 1), app.put("watched/a", 1), app.put("watched/b", 2)]);
  const { events } = await app.changes({ prefix: "watched/", since: position });
  t.match(events, [{ changes: [{ key: "watched/a" }, { key: "watched/b" }] }]);
};

CASES["deletions, additions, expiries, checks and functions share it too"] = async (t, app) => {
  await app.put("mixed/gone", 1);
  const [, ...results] = await Promise.all([
    app.put("mixed/first", 1),
    app.del("mixed/gone"),
    app.put(["mixed", 1], new Uint8Array([1]), { ttlMs: 600_000 }),
    app.put("mixed/new", 2, { checks: [{ key: "mixed/new", is: "absent" }] }),
    app.transact([{ op: "add", key: "mixed/sum", delta: 3 }]),
  ]);
  t.same([outcomesOf(results), transactionsOf(results)], [["committed"], 1]);
  t.same(await valuesOf(app, ["mixed/gone", "mixed/new", "mixed/sum"]), [undefined, 2, 3]);
  const functions = await Promise.all(times(20, (index) => app.transaction((t) => t.put(`function/${index}`, 1))));
  t.same([outcomesOf(functions), transactionsOf(functions)], [["committed"], 1]);
};

CASES["some writes are always transactions of their own"] = async (t, app) => {
  const kinds = { retry: () => ({ retry: false }), id: (id: string) => ({ id }) };
  for (const [name, optionsOf] of Object.entries(kinds)) {
    const results = await Promise.all(times(4, (at) => app.put(`${name}/${at}`, 1, optionsOf(`own-${at}`) as object)));
    t.same([outcomesOf(results), transactionsOf(results)], [["committed"], 4], name);
  }
};

CASES["writes with a signal, and functions with an id, share a transaction"] = async (t, app) => {
  const puts = await Promise.all(
    times(8, (at) => app.put(`signal/${at}`, 1, { signal: new AbortController().signal })),
  );
  t.same([outcomesOf(puts), transactionsOf(puts)], [["committed"], 1]);
  const all = () =>
    Promise.all(times(40, (at) => app.transaction((t) => t.add(`once/${at}`, 1), { id: `once-${at}` })));
  const [first, again] = [await all(), await all()];
  t.ok(transactionsOf(first) < 40, `${transactionsOf(first)} transactions`);
  t.same([outcomesOf(first), again.map(({ txn }) => txn)], [["committed"], first.map(({ txn }) => txn)]);
  t.same(
    new Set(
      await valuesOf(
        app,
        times(40, (at) => `once/${at}`),
      ),
    ),
    new Set([1]),
  );
  t.match(await app.outcome("once-7"), { outcome: "committed" });
};

CASES["a cancelled write leaves its batch, or alone gets an unknown outcome"] = async (t, app) => {
  const moments = { before: (abort: () => void) => abort(), during: process.nextTick, later: setImmediate };
  for (const [name, at] of Object.entries(moments)) {
    const [keys, controller] = [times(4, (index) => `${name}/${index}`), new AbortController()];
    const writes = keys.map((key, index) =>
      app.transact([{ op: "add", key, delta: 1 }], index ? {} : { signal: controller.signal }),
    );
    at(() => controller.abort());
    const [cancelled, ...others] = (await Promise.all(writes)) as [Result, ...Result[]];
    t.same([outcomesOf(others), transactionsOf(others)], [["committed"], 1], name);
    if (name === "before") t.match(cancelled, { outcome: "aborted", why: { code: "cancelled" } });
    const { outcome } =
      cancelled.outcome === "unknown"
        ? await poll(
            () => app.outcome(cancelled.txn),
            (answer) => answer.outcome !== "undecided",
          )
        : cancelled;
    t.same(
      await valuesOf(app, keys),
      [outcome === "committed" ? 1 : undefined, 1, 1, 1],
      `${name}: ${cancelled.outcome}`,
    );
  }
};

CASES["a burst is split within the limits of the engine"] = async (t, app) => {
  const keys = times(2500, (index) => `burst/${index}`);
  for (const write of [(key: string) => app.put(key, "v".repeat(1000)), (key: string) => app.del(key)]) {
    const results = await Promise.all(keys.map(write));
    t.same(outcomesOf(results), ["committed"]);
    t.ok(transactionsOf(results) < 50, `${transactionsOf(results)} transactions`);
  }
  t.same((await app.scan({ prefix: "burst/" })).entries, []);
};

CASES["writes that depend on each other never share a transaction"] = async (t, app) => {
  const takes = (key: string, other: string) => app.put(key, 1, { checks: [{ key: other, is: "absent" }] });
  const [, ...results] = await Promise.all([app.put("skew", 1), takes("x", "y"), takes("y", "x")]);
  t.same(results.map(({ outcome }) => outcome).sort(), ["aborted", "committed"]);
  const reads = (key: string) => app.put(key, 1, { checks: [{ key: "setting", is: "absent" }] });
  const [, ...readers] = await Promise.all([app.put("skew", 2), reads("reader/1"), reads("reader/2")]);
  t.same([outcomesOf(readers), transactionsOf(readers)], [["committed"], 1], "those that only read one key do");
};

CASES["a later write does not overtake a write whose batch aborts or waits"] = async (t, app) => {
  const [, , ...results] = await Promise.all([
    app.put("order/first", 1),
    app.put("order/failing", 1, { checks: [{ key: "order/failing", is: "exists" }] }),
    app.put("order/a", "first", { checks: [{ key: "order/a", is: "absent" }] }),
    app.del("order/a"),
  ]);
  t.same([outcomesOf(results), await valuesOf(app, ["order/a"])], [["committed"], [undefined]]);
  await sleep(SUSPENSION_MS);
  await app.put("is-open", true);
  const checks = [{ key: "is-open", is: "exists" } as const];
  const [, ...orders] = [app.put("order/first", 2), ...times(600, (at) => app.put(`orders/${at}`, 1, { checks }))];
  const closing = app.del("is-open");
  t.same(outcomesOf(await Promise.all([...orders, closing])), ["committed"]);
};

CASES["a write that fails does not fail the others, and keeps its own reason"] = async (t, app) => {
  await app.put("text", "a");
  const bad = {
    "check-failed": () => app.put("bad/check", 1, { checks: [{ key: "missing", is: "exists" }] }),
    "not-a-number": () => app.transact([{ op: "add", key: "text", delta: 1 }]),
    invalid: () => app.put("bad/ttl", 1, { ttlMs: -1 }),
    "too-large": () => app.put("bad/size", "v".repeat(2 ** 20)),
  };
  for (const [code, write] of Object.entries(bad)) {
    const keys = times(6, (index) => `${code}/${index}`);
    const good = (key: string) => app.transact([{ op: "add", key, delta: 1 }]);
    const early = keys.slice(0, 3).map(good);
    const failing = write().catch((error) => error);
    t.same(outcomesOf(await Promise.all([...early, ...keys.slice(3).map(good)])), ["committed"], code);
    t.match(await failing, { why: { code } });
    t.same(await valuesOf(app, keys), [1, 1, 1, 1, 1, 1], "each has committed once");
  }
  t.same(await valuesOf(app, ["bad/check", "bad/ttl", "bad/size", "text"]), [undefined, undefined, undefined, "a"]);
};

CASES["a short deadline does not cut the others short"] = async (t, app) => {
  await sleep(SUSPENSION_MS);
  const [, short, ...others] = await Promise.all([
    app.put("short/0", 1),
    app.put("short/1", 1, { deadlineMs: 1 }).catch((error) => error),
    ...times(4, (index) => app.put(`long/${index}`, 1)),
  ]);
  t.same([outcomesOf(others), transactionsOf(others)], [["committed"], 1]);
  t.not(short.txn, others[0]?.txn);
};

CASES["the metrics count each call"] = async (t, app) => {
  const counts = async () => {
    const lines = (await app.metrics()).matchAll(/^ayes_transactions_total\{.*outcome="(\w+)".*\} (\d+)$/gm);
    const sums = { committed: 0, aborted: 0, unknown: 0 };
    for (const [, outcome, count] of lines) sums[outcome as keyof typeof sums] += Number(count);
    return sums;
  };
  const before = await counts();
  const failing = { checks: [{ key: "counted", is: "exists" } as const] };
  await Promise.all(times(30, (index) => app.put(`counted/${index}`, 1, index === 9 ? failing : {})));
  const after = await counts();
  t.same([after.committed - before.committed, after.aborted - before.aborted], [29, 1]);
};

CASES["functions that send a job share a transaction, and one that fails sends none"] = async (t, app) => {
  const queue = app.queue<number>("mails");
  await queue.send(-1);
  const order = (index: number) =>
    app.transaction((t) => {
      t.put(`order/${index}`, index);
      t.send(queue, index);
      if (index === 13) t.check({ key: "order/none", is: "exists" });
    });
  await sleep(SUSPENSION_MS);
  const results = await Promise.all(times(8, order));
  t.same([outcomesOf(results), transactionsOf(results)], [["committed"], 1]);
  t.same(outcomesOf(await Promise.all([12, 13, 14].map(order))), ["committed", "aborted"]);
  const mailed: number[] = [];
  await queue.drain(({ data }) => void mailed.push(data));
  t.same(
    mailed.toSorted((one, other) => one - other),
    [-1, 0, 1, 2, 3, 4, 5, 6, 7, 12, 14],
  );
};

CASES["deletions with existed share a transaction"] = async (t, app) => {
  await sleep(SUSPENSION_MS);
  await app.put("existed/1", 1);
  const results = await Promise.all(times(8, (index) => app.del(`existed/${index}`, { existed: true })));
  t.same(
    results.map((result) => Object(result).existed),
    times(8, (index) => index === 1),
  );
  // The read of the key that was just written can wait for a replica, and so miss the batch.
  t.ok(transactionsOf(results) <= 4, `${transactionsOf(results)} transactions`);
};

onEveryEngine("batches", async (t, app) => {
  for (const [name, run] of Object.entries(CASES)) await t.test(name, (t) => run(t, app));
});
