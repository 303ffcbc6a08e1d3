/** A transaction beyond a limit is refused while its input is read, and not after all of it is in memory. */

import { LIMITS } from "../../../runtime/api/limits.js";
import type { Transaction } from "../../../runtime/client.js";
import { open } from "../../fixture.js";
import { t } from "../../tap.js";

const app = await open({ temporary: true, replicas: 1, aborts: "throw" });
t.teardown(() => app.close());
const TEXT = "x".repeat(500_000);
const FITTING = Math.floor(LIMITS.transactionBytes / TEXT.length);

t.test("transact stops reading values at the limit", async (t) => {
  const read = new Set<number>();
  const entries = Array.from({ length: 1000 }, (_, index) => {
    const text = () => read.add(index) && TEXT;
    return { key: `k${index}`, value: Object.defineProperty({}, "text", { get: text, enumerable: true }) };
  });
  await t.rejects(app.transact(entries.map((entry) => ({ op: "put", ...entry }))), { code: "too-large" });
  const checks = entries.map((entry) => ({ is: "equals" as const, ...entry }));
  await t.rejects(app.transact([], { checks }), { code: "too-large" });
  t.equal(read.size, FITTING + 1);
});

t.test("a function is stopped by the call that passes the limit", async (t) => {
  const calls: Record<string, [(t: Transaction, index: number) => unknown, number]> = {
    values: [(t, index) => t.put(`k${index}`, TEXT), FITTING],
    checks: [(t, index) => t.check({ key: `k${index}`, is: "equals", value: TEXT }), FITTING],
    keys: [(t, index) => t.del(`k${index}`), LIMITS.operations],
    "small files": [(t, index) => t.files.write(`f${index}`, Buffer.alloc(LIMITS.inlineBytes)), 255],
  };
  for (const [name, [call, fitting]] of Object.entries(calls)) {
    let made = 0;
    const work = async (t: Transaction) => {
      for (; made < 2 * fitting; made += 1) await call(t, made);
    };
    await t.rejects(app.transaction(work, { deadlineMs: 120_000 }), { code: "too-large" }, name);
    t.equal(made, fitting, name);
  }
});

t.test("a value that replaces another one counts once", async (t) => {
  const work = (t: Transaction) => {
    for (let count = 0; count < 2 * FITTING; count += 1) t.put("one", TEXT);
  };
  await app.transaction(work, { deadlineMs: 120_000 });
  t.equal((await app.get("one")).value, TEXT);
});

t.test("keys without a limit never returns a part of the keys", async (t) => {
  await using app = await open({ temporary: true, replicas: 1, aborts: "throw" });
  await app.transact(Array.from({ length: 9999 }, (_, number) => ({ op: "put", key: `k/${number}`, value: null })));
  t.equal((await app.keys("k/")).length, 9999);
  await app.put("k/last", null);
  await t.rejects(app.keys("k/"), { code: "too-large", message: /keys\(\{ prefix \}\)/ });
});
