/** Options that a call does not know: it goes on, as it always has, and says so once. */

import { OPEN_RULES } from "../../../runtime/api/cluster/open-options.js";
import type { LogEntry } from "../../../runtime/api/log.js";
import { pglite, postgres } from "../../../runtime/client.js";
import { warnOfOptions } from "../../../runtime/validation/options.js";
import { connect, GENEROUS, join, open } from "../../fixture.js";
import { type Test, t } from "../../tap.js";

/** What is said of options of `open`. */
function saidOf(options: object): string[] {
  const said: string[] = [];
  warnOfOptions("open", options, OPEN_RULES, (entry: LogEntry) => said.push(entry.says));
  return said;
}

/** Process warnings that `work` causes. */
async function warnings(t: Test, work: () => unknown): Promise<string[]> {
  const warned = t.capture(process, "emitWarning", () => undefined);
  await work();
  return warned().map(({ args }) => String(args[0]));
}

t.test("one warning names all of them, with the nearest name or what is allowed", async (t) => {
  t.same(saidOf({ data: "./shop", hosts: "processes", chaos: false, settings: { retainedOutcomes: 9 } }), []);
  t.same(saidOf({ data: undefined, replica: undefined, log: null }), [], "absent ones");
  t.same(saidOf({ replica: 1, hosts: "process" }), [
    'open: unknown option replica (did you mean replicas?); hosts must be "threads" or "processes", not "process"',
  ]);
  t.same(saidOf({ settings: { retainedOutcome: 1, inquireAfterMs: "1s" }, trace: "yes" }), [
    "open: unknown option settings.retainedOutcome (did you mean settings.retainedOutcomes?); " +
      'settings.inquireAfterMs must be a number of at least 0, not "1s"; trace must be true or false, not "yes"',
  ]);
  t.match(saidOf({ settings: 3 }), [/settings must be an object, not 3/]);
  t.match(saidOf(Object.assign({}, [..."./shop"])), [/the options must be an object, not a string/]);
  t.match(saidOf({ constructor: 1, unlike: 1 }), [
    /unknown option constructor .*unknown option unlike \(expected one of: data, /s,
  ]);
});

t.test("the program goes on, and hears it in its log, or once as a process warning", async (t) => {
  const log: LogEntry[] = [];
  const misspelt = { temporary: true, replicas: 1, traces: true };
  const asked = { ...misspelt, log: (entry: LogEntry) => void log.push(entry) };
  const said = await warnings(t, async () => {
    await (await open(asked)).close();
    await (await open(misspelt)).close();
    const cluster = await open(misspelt);
    t.match(await cluster.put("a", 1), { outcome: "committed" });
    await cluster.close();
  });
  t.match(
    log.filter(({ event }) => event === "wrong-option"),
    [{ level: "warn", says: /^open: .*did you mean trace\?/ }],
  );
  t.match(said, [/^open: unknown option traces \(did you mean trace\?\)$/]);
});

t.test("so do the writes of a transaction function", async (t) => {
  await using cluster = await open({ temporary: true, replicas: 1 });
  const said = await warnings(t, async () => {
    const ended = await cluster.transaction((t) => {
      Reflect.apply(t.add, t, ["hits", 1, { expiresAt: 1000 }]);
      Reflect.apply(t.del, t, ["old", { exsted: true }]);
    }, GENEROUS);
    t.match(ended, { outcome: "committed" });
  });
  t.same(said, [
    "t.add: unknown option expiresAt (expected one of: ttlMs)",
    "t.del: unknown option exsted (did you mean existed?)",
  ]);
});

t.test("so do connect, join and the stores", async (t) => {
  const db = { exec: async () => [], transaction: async () => undefined };
  const said = await warnings(t, async () => {
    await t.rejects(connect("nowhere", { tokn: "secret" } as object), { code: "invalid" });
    await t.rejects(join({}, { abort: "throw" } as object), { code: "invalid" });
    pglite(db, { decide: true } as object);
    t.throws(() => postgres({} as never, { decides: "yes" } as object), { code: "invalid" });
  });
  t.match(said, [
    /^connect: unknown option tokn \(did you mean token\?\)$/,
    /^join: unknown option abort \(did you mean aborts\?\)$/,
    /^pglite: unknown option decide \(did you mean decides\?\)$/,
    /^postgres: decides must be true or false, not "yes"$/,
  ]);
});

t.test("so do files and collections, inside of a function and outside", async (t) => {
  const shop = await open({ temporary: true, replicas: 1, aborts: "throw" });
  t.teardown(() => shop.close());
  const said = await warnings(t, async () => {
    await shop.files.release(await shop.files.stage("1 x tea", { digset: "00" } as object));
    await shop.files.write("invoice.txt", "1 x tea");
    await shop.put("orders/1", "tea");
    await shop.collection("orders").scan({ limits: 1 } as object);
    const { entries } = await shop.transaction(async (own) => {
      await own.files.write("copy.txt", "1 x tea", { types: "text/plain" } as object);
      await (await own.files.read("invoice.txt", { rang: { end: 1 } } as object)).close();
      return own.collection("orders").scan({ revers: true } as object);
    });
    t.match(entries, [{ id: "1", value: "tea" }], "the calls go on");
  });
  t.same(said, [
    "files.stage: unknown option digset (did you mean digest?)",
    "collection.scan: unknown option limits (did you mean limit?)",
    "t.files.write: unknown option types (did you mean type?)",
    "t.files.read: unknown option rang (did you mean range?)",
    "collection.scan: unknown option revers (did you mean reverse?)",
  ]);
});
