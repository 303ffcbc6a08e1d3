/** What every `Store` promises, wherever its keys are. */

import type { AyesError, Check, Result, StagedContent, Transaction } from "../../runtime/client.js";
import { GENEROUS } from "../fixture.js";
import { timeLimit } from "../limits.js";
import type { Programs, Share, Tried } from "../runtime/addons/jobs/shops.js";
import { take } from "../runtime/transactions/watching.js";
import type { Test } from "../tap.js";
import { cancelledCalls } from "./cancelled-calls.js";
import { EXPIRY_RULES } from "./expiries.js";
import { FILE_RULES } from "./files.js";
import { storeCalls } from "./store-calls.js";

/** Keys that every store writes in one transaction. */
const AT_ONCE = 100;

const RULES: [name: string, rule: Tried][] = [];
const rule = (name: string, tried: Tried) => void RULES.push([name, tried]);

// This rule comes first, because it holds only while no other transaction is undecided.
rule("a watch from the position of a read begins after the last write that the read has seen", async (t, [shop]) => {
  for (let round = 0; round < 5; round += 1) {
    const prefix = `seen/${round}/`;
    await shop.put(`${prefix}a`, 1);
    const { position } = await (round % 2 ? shop.get(`${prefix}a`) : shop.scan({ prefix }));
    const { txn } = await shop.put(`${prefix}b`, 2);
    const watch = shop.watch({ prefix, since: position });
    t.equal((await watch.next()).value?.txn, txn);
    await watch.return();
  }
  await shop.clear({ prefix: "seen/" });
});

rule("waits that are ended", (t, [shop]) => cancelledCalls(t, shop));
rule("calls on many keys", (t, [, other]) => storeCalls(t, other, AT_ONCE));

rule("a compare-and-set passes on the version of an absent key", async (t, [shop]) => {
  const { key, version } = await shop.get("compared");
  const set = () => shop.put(key, 1, { checks: [{ key, is: "version", version }] });
  t.match([await set(), await set()], [{ outcome: "committed" }, { why: { code: "check-failed" } }]);
});

rule("keys without a limit returns all of them", async (t, [shop]) => {
  const keys = Array.from({ length: 250 }, (_, number) => `listed/${1000 + number}`);
  for (let start = 0; start < keys.length; start += 50)
    await shop.transact(keys.slice(start, start + 50).map((key) => ({ op: "put", key, value: null })));
  t.same(await shop.keys("listed/"), keys);
  t.same(await shop.keys("listed/", 2), keys.slice(0, 2));
  await shop.clear({ prefix: "listed/" });
});

rule("bytes come back as a Buffer with memory of its own", async (t, [shop, other]) => {
  const bytes = new Uint8Array([0, 255, 10]);
  const found: unknown[] = [];
  const take = ([plain, nested]: readonly { value: unknown }[]): void =>
    void found.push(plain?.value, Object(nested?.value).bytes);
  const keys = ["own/a", "own/b"];
  const watches = [other.watch({ prefix: "own/" }), other.watch({ prefix: "own/" })];
  await Promise.all(watches.map(({ started }) => started));
  await shop.transaction(async (tx) => {
    tx.put("own/a", bytes);
    tx.put("own/b", { bytes });
    take(await Promise.all(keys.map((key) => tx.get(key))));
  });
  for (const watch of watches) {
    take((await watch.next()).value.changes);
    await watch.return();
  }
  take((await other.scan({ prefix: "own/" })).entries);
  await other.transaction(async (tx) => {
    for (const _ of keys) take(await Promise.all(keys.map((key) => tx.get(key))));
  });
  await shop.files.write("own", bytes);
  found.push(await (await other.files.read("own")).bytes());
  for await (const piece of await other.files.read("own")) found.push(piece);
  for (const one of found) t.strictSame(one, Buffer.from(bytes));
  const memories = (found as Buffer[]).map(({ buffer }) => buffer);
  t.strictSame(new Set(memories.map(({ byteLength }) => byteLength)), new Set([bytes.length]));
  t.equal(new Set(memories).size, found.length);
  await shop.files.delete("own");
});

rule("values, versions and checks", async (t, [shop, other]) => {
  const { txn, outcome } = await shop.put(["a", 1], { b: [1, null] });
  t.equal(outcome, "committed");
  t.match(await other.get(["a", 1]), { key: ["a", 1], value: { b: [1, null] }, version: txn });
  const bytes = Buffer.from([0, 255, 10]);
  await shop.put("bytes", bytes);
  t.same((await other.get("bytes")).value, bytes);
  const mixed = { image: bytes, sizes: [{ small: bytes.subarray(1) }] };
  await shop.transact([{ op: "put", key: "mixed", value: mixed }]);
  t.strictSame((await other.get("mixed")).value, mixed, "bytes inside of JSON");
  const odd = "it's \\ ? $1 :x \u0000 \u{1f375} %s";
  await shop.put(odd, odd);
  t.match(await other.get(odd), { key: odd, value: odd });
  t.match(await other.get("missing"), { value: undefined, version: undefined });
  const checked = (check: object) => other.transact([{ op: "put", key: "x", value: 1 }], { checks: [check as never] });
  const key = ["a", 1];
  t.match(await checked({ key, is: "version", version: txn }), { outcome: "committed" });
  t.match(await checked({ key, is: "equals", value: { b: [1, null] } }), { outcome: "committed" });
  t.match(await checked({ key, is: "exists" }), { outcome: "committed" });
  t.match(await checked({ key: "missing", is: "absent" }), { outcome: "committed" });
  for (const check of [
    { key, is: "version", version: "other" },
    { key, is: "equals", value: 2 },
    { key, is: "absent" },
    { key: "missing", is: "exists" },
  ]) {
    const result = await checked(check);
    t.match(result, { outcome: "aborted", why: { code: "check-failed", key: check.key } }, JSON.stringify(check));
  }
});

rule("ranges, deletions and sums", async (t, [shop, other]) => {
  await shop.transact([1, 2, 3].map((number) => ({ op: "put", key: ["seat", number], value: number })));
  const query = { prefix: ["seat"], limit: 2 };
  const page = await shop.scan(query);
  const valuesOf = ({ entries }: Pick<typeof page, "entries">) => entries.map(({ value }) => value);
  t.same(valuesOf(page), [1, 2]);
  t.same(valuesOf(await shop.scan(page.next)), [3]);
  t.same(valuesOf(await shop.scan({ ...query, reverse: true })), [3, 2]);
  const all = [];
  for await (const { value } of other.scanAll({ prefix: ["seat"], limit: 1 })) all.push(value);
  t.same(all, [1, 2, 3]);
  const whole = await shop.scan({ prefix: ["seat"] });
  const check = { range: whole.range, is: "rangeUnchanged", version: whole.version } as const;
  const write = (store = shop) => store.transact([{ op: "add", key: "sum", delta: 2 }], { checks: [check] });
  t.match(await write(), { outcome: "committed" });
  t.match(await write(other), { outcome: "committed" }, "also for a program that has not read it");
  await other.del(["seat", 2]);
  for (const store of [shop, other]) t.match(await write(store), { outcome: "aborted", why: { range: Object } });
  t.equal((await shop.get("sum")).value, 4);
  const rows = await Promise.all(Array.from({ length: 20 }, (_, row) => shop.scan({ prefix: ["row", row] })));
  const checks = rows.map(({ range, version }) => ({ range, is: "rangeUnchanged", version }) as const);
  const stand = () => other.transact([{ op: "put", key: ["row", 7, "a"], value: 1 }], { checks });
  t.match(await stand(), { outcome: "committed" });
  t.match(await stand(), { outcome: "aborted", why: { range: checks[7]?.range } }, "one of many ranges has changed");
  await shop.put("text", "a");
  t.match(await shop.transact([{ op: "add", key: "text", delta: 1 }]), { why: { code: "not-a-number" } });
  await shop.put("balance", 9.99);
  const inexact = { why: { code: "out-of-range", detail: /has a fraction/ } };
  t.match(await shop.transact([{ op: "add", key: "balance", delta: 10 }]), inexact);
});

rule("functions of two programs lose no update", async (t, [shop, other]) => {
  const work = (store: typeof shop) => async () => {
    const { outcome } = await store.transaction(async (t) => {
      const { entries } = await t.scan({ prefix: "line/" });
      t.put(`line/${entries.length}`, entries.length);
      t.add("lines", 1);
    }, GENEROUS);
    t.equal(outcome, "committed");
  };
  await Promise.all(Array.from({ length: 12 }, (_, index) => work(index % 2 ? shop : other)()));
  t.equal((await shop.scan({ prefix: "line/" })).entries.length, 12);
  t.equal((await other.get("lines")).value, 12);
});

rule("no two functions rest on what the other one changes", async (t, [shop, other]) => {
  // Each may leave only if the other one is still on call.
  const leave = (store: typeof shop, own: string, others: string) =>
    store.transaction(async (t: Pick<Transaction, "get" | "put">) => {
      if ((await t.get(others)).value !== "gone") t.put(own, "gone");
    }, GENEROUS);
  for (let round = 0; round < 5; round += 1) {
    const [one, two] = [`call/${round}/1`, `call/${round}/2`];
    await Promise.all([leave(shop, one, two), leave(other, two, one)]);
    const gone = (await shop.read([one, two])).filter(({ value }) => value === "gone");
    t.equal(gone.length, 1);
  }
});

rule("a watch sees each transaction once, in order, also after a pause", async (t, [shop, other]) => {
  const watch = shop.watch({ prefix: "w/" });
  const position = await watch.started;
  const { txn } = await other.transact([
    { op: "put", key: "w/a", value: 1 },
    { op: "put", key: "w/b", value: 2 },
    { op: "put", key: "v", value: 3 },
  ]);
  const changes = [
    { key: "w/a", value: 1 },
    { key: "w/b", value: 2 },
  ];
  t.match((await watch.next()).value, { txn, changes });
  await other.del("w/a");
  t.match((await watch.next()).value, { changes: [{ key: "w/a", value: undefined }] });
  const add = (store: typeof shop) => store.transact([{ op: "add", key: "w/sum", delta: 1 }], GENEROUS);
  const added = await Promise.all(Array.from({ length: 12 }, (_, index) => add(index % 2 ? shop : other)));
  t.ok(added.every(({ outcome }) => outcome === "committed"));
  const all = Array.from({ length: 12 }, (_, index) => index + 1);
  const sumsIn = async (watching: typeof watch) => {
    const sums = [];
    while (sums.length < all.length) sums.push((await watching.next()).value?.changes[0]?.value);
    return sums;
  };
  t.same(await sumsIn(watch), all);
  await watch.return();
  const again = other.watch({ prefix: "w/", since: position });
  t.match((await again.next()).value, { txn, changes });
  await again.next();
  t.same(await sumsIn(again), all);
  await again.return();
});

rule("a watch resumes from the position of any event", async (t, [shop, other]) => {
  const query = { prefix: "resumed/", since: (await shop.changes()).position };
  const put = (index: number) => (index % 2 ? shop : other).put(`resumed/${index}`, index, { id: `resumed-${index}` });
  await Promise.all(Array.from({ length: 8 }, (_, index) => put(index)));
  const events = await take(shop.watch(query), 8);
  for (const [index, { position: since }] of events.slice(0, -1).entries())
    t.same(await take(other.watch({ ...query, since }), 1), [events[index + 1]]);
  t.match(await other.changes({ ...query, since: events[7]?.position, deadlineMs: 20 }), { events: [] });
  await shop.clear({ prefix: "resumed/" });
});

rule("each watch gets keys and values that it may change", async (t, [shop]) => {
  const watches = [shop.watch({ prefix: ["changed"] }), shop.watch({ prefix: ["changed"] })];
  await Promise.all(watches.map(({ started }) => started));
  const change = { key: ["changed", 1], value: { name: "Ann", secrets: ["a"] } };
  const events = Promise.all(watches.map((watch) => watch.next()));
  await shop.put(change.key, change.value);
  const [first, second] = (await events).map(({ value }) => value.changes[0]);
  first.key.pop();
  first.value.secrets.pop();
  delete first.value.name;
  t.same([first, second], [{ key: ["changed"], value: { secrets: [] } }, change]);
  for (const watch of watches) await watch.return();
  await shop.del(change.key);
});

rule("a repeated request runs once", async (t, [shop, other]) => {
  const operation = { op: "add", key: "once", delta: 1 } as const;
  const sent = (store: typeof shop) => store.transact([operation], { id: "order 17" });
  t.match(await Promise.all([sent(shop), sent(other)]), [{ outcome: "committed" }, { outcome: "committed" }]);
  t.equal((await shop.get("once")).value, 1);
  const another = other.transact([{ ...operation, delta: 2 }], { id: "order 17" });
  t.match(await another.catch((error: AyesError) => error), { why: { code: "id-reused" } });
  t.match(await other.outcome("order 17"), { outcome: "committed" });
  const called = () => shop.transaction(async (t) => t.add("once", 1), { id: "call 17" });
  await called();
  await called();
  t.equal((await shop.get("once")).value, 2);
});

rule("checks of ranges can overlap", async (t, [shop, other]) => {
  await shop.transact([1, 2, 3].map((n) => ({ op: "put", key: `overlap/${n}`, value: n })));
  const { pages } = await shop.snapshot({ scans: [{ prefix: "overlap/2" }, { prefix: "overlap/" }] });
  const checks = pages.map(({ range, version }): Check => ({ range, is: "rangeUnchanged", version }));
  t.match(await other.put("overlapped", 1, { checks }), { outcome: "committed" });
});

rule("another request under a used id is refused, whichever of its checks fails", async (t, [shop, other]) => {
  await shop.transact([
    { op: "put", key: "reused/text", value: "no number" },
    { op: "writeFile", path: "reused/file", content: "text" },
  ]);
  const id = "order 18";
  const first = (store: typeof shop) =>
    store.transact([{ op: "writeFile", path: "reused/first", content: new Uint8Array(1000) }], {
      id,
      checks: [{ path: "reused/first", is: "absent" }],
    });
  t.match(await first(shop), { outcome: "committed" });
  const checked = (check: Check) => other.put("reused/new", 1, { id, checks: [check] });
  const requests = {
    "an absent key": () => checked({ key: "reused/text", is: "absent" }),
    "a value": () => checked({ key: "reused/text", is: "equals", value: 1 }),
    "a version": () => checked({ key: "reused/text", is: "version", version: "another" }),
    "an existing file": () => checked({ path: "reused/none", is: "exists" }),
    "only other checks": () =>
      other.transact([{ op: "writeFile", path: "reused/first", content: new Uint8Array(1000) }], {
        id,
        checks: [{ key: "reused/text", is: "absent" }],
      }),
    "a sum": () => other.transact([{ op: "add", key: "reused/text", delta: 1 }], { id }),
    "a rename": () => other.files.rename("reused/none", "reused/new", { id }),
    "a copy": () => other.transact([{ op: "copyFile", path: "reused/new", source: "reused/none" }], { id }),
    "a deletion": () => other.files.delete("reused/none", { id }),
    "a path below a file": () => other.files.write("reused/file/below", "text", { id }),
  };
  for (const [name, request] of Object.entries(requests))
    t.match(await request().catch((error: AyesError) => error), { why: { code: "id-reused" } }, name);
  t.match(await first(other), { outcome: "committed" }, "a repetition succeeds, although its check fails by now");
  t.equal((await shop.get("reused/new")).value, undefined);
});

rule(
  "a request with released content is told committed only if it is the request that has committed",
  async (t, [shop]) => {
    const answerTo = (sending: Promise<Result>): Promise<string> =>
      sending.then(
        (result) =>
          "why" in result
            ? result.why.code === "id-reused"
              ? "id-reused"
              : `${result.outcome} ${result.why.code}`
            : result.outcome,
        (error: AyesError) => error.code,
      );
    for (const size of [200_000, 10]) {
      const [id, path, key] = [`released-${size}`, `released/${size}`, `released/${size}`];
      const write = (content: StagedContent, value = 1, to = path): Promise<string> =>
        answerTo(
          shop.transact(
            [
              { op: "writeFile", path: to, content },
              { op: "put", key, value },
            ],
            { id, ...GENEROUS },
          ),
        );
      const [invoice, receipt] = [
        await shop.files.stage(Buffer.alloc(size, 1)),
        await shop.files.stage(Buffer.alloc(size, 2)),
      ];
      t.equal(await write(invoice), "committed");
      for (const content of [invoice, receipt]) await shop.files.release(content);
      t.equal(await write(invoice), "committed", "the same request");
      t.equal(await write(invoice, 2), "id-reused", "another value");
      t.equal(await write(receipt), "unknown no-content", "another content");
      t.equal(await write(invoice, 1, "released/other"), "unknown no-content", "another path");
      await shop.files.delete(path);
      t.equal(await write(invoice), "unknown no-content", "the same request, after its file was deleted");
      const again = await shop.files.stage(Buffer.alloc(size, 1));
      t.equal(await write(again), "committed", "the advice works");
      await shop.files.release(again);
      t.equal((await shop.get(key)).value, 1);
      await shop.del(key);
    }
  },
);

rule("transaction, update and del with existed do not take each other's id for their own", async (t, [shop, other]) => {
  const calls: Record<string, (store: typeof shop, id: string) => Promise<unknown>> = {
    transaction: (store, id) => store.transaction(() => true, { id }),
    "transaction without a result": (store, id) => store.transaction(() => undefined, { id }),
    "update a": (store, id) => store.update("mixed/a", () => true, { id }),
    "update b": (store, id) => store.update("mixed/b", () => true, { id }),
    "update c": (store, id) => store.collection("mixed").update("c", () => true, { id }),
    "update d": (store, id) => store.collection("mixed").update("d", () => true, { id }),
    "del a": (store, id) => store.del("mixed/a", { id, existed: true }),
    "del b": (store, id) => store.del("mixed/b", { id, existed: true }),
  };
  for (const [first, call] of Object.entries(calls)) {
    await call(shop, `mixed ${first}`);
    for (const [second, repeat] of Object.entries(calls)) {
      const isSame = first === second || [first, second].every((name) => name.startsWith("transaction"));
      const answer = await repeat(other, `mixed ${first}`).catch((error: AyesError) => error);
      t.match(answer, isSame ? { outcome: "committed" } : { code: "id-reused" }, `${second} after ${first}`);
    }
  }
  await shop.clear({ prefix: "mixed/" });
});

rule("a snapshot reports the expiries of its keys, so that a write can keep them", async (t, [shop, other]) => {
  await shop.put("lasting/1", 1, { ttlMs: 3_600_000 });
  await shop.put("lasting/2", 1);
  const query = { keys: ["lasting/2", "lasting/1", "lasting/3"], expiries: true };
  const { expiries } = await other.snapshot(query);
  t.match(expiries, [null, Number, null]);
  await other.transact([{ op: "put", key: "lasting/1", value: 2, expiresAt: Number(expiries?.[1]) }]);
  await other.put("lasting/2", 1, { expiresAt: null });
  t.match(await shop.snapshot(query), { entries: [{ value: 1 }, { value: 2 }, { value: undefined }], expiries });
  t.match(await shop.snapshot({ keys: query.keys }), { expiries: undefined });
  await shop.clear({ prefix: "lasting/" });
});

rule("a key with a time to live goes", async (t, [shop, other]) => {
  const watch = shop.watch();
  await watch.started;
  const keys = ["short/1", "short/2"];
  // Both look for keys that are late, and only one can delete them.
  await Promise.all([shop, other].map((store, index) => store.put(`short/${index + 1}`, 1, { ttlMs: 500 })));
  const seen: { key: unknown; value?: unknown }[] = [];
  const inTime = timeLimit("both keys have expired");
  while (seen.length < 4 && inTime()) seen.push(...((await watch.next()).value?.changes ?? []));
  for (const key of keys) {
    const ofKey = seen.filter((change) => change.key === key);
    t.match(ofKey, [{ value: 1 }, { value: undefined }]);
  }
  t.same(
    (await other.read(keys)).map(({ value }) => value),
    [undefined, undefined],
  );
  await other.put("end", 1);
  t.match((await watch.next()).value, { changes: [{ key: "end" }] }, "and goes once");
  await watch.return();
});

export async function storeContract(t: Test, programs: Programs, share: Share = (rules) => [...rules]): Promise<void> {
  for (const [name, tried] of share([...RULES, ...Object.entries({ ...EXPIRY_RULES, ...FILE_RULES })]))
    await t.test(name, (t) => tried(t, programs));
}
