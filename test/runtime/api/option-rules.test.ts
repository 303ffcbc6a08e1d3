/** A call refuses an option that it does not know, before it does anything. */

import { existsSync, readdirSync } from "node:fs";
import { OPEN_RULES } from "../../../runtime/api/cluster/open-options.js";
import { pglite, postgres } from "../../../runtime/client.js";
import { requireOptions } from "../../../runtime/validation/options.js";
import { connect, join, open } from "../../fixture.js";
import { contains, t } from "../../tap.js";

const refusal = (message: string) => ({ code: "invalid", message: contains(message) });

t.test("one error names all mistakes, with the nearest name or what is allowed", async (t) => {
  const check = (options: unknown) => () => requireOptions("open", options, OPEN_RULES);
  t.doesNotThrow(check({ data: "./shop", hosts: "processes", chaos: false, settings: { retainedOutcomes: 9 } }));
  t.doesNotThrow(check({ data: undefined, replica: undefined, log: null }), "absent options");
  const cases: [unknown, string][] = [
    [
      { replica: 1, hosts: "process" },
      'open: unknown option replica (did you mean replicas?); hosts must be "threads" or "processes", not "process"',
    ],
    [
      { settings: { retainedOutcome: 1, inquireAfterMs: "1s" }, trace: "yes" },
      "open: unknown option settings.retainedOutcome (did you mean settings.retainedOutcomes?); " +
        'settings.inquireAfterMs must be a number of at least 0, not "1s"; trace must be true or false, not "yes"',
    ],
    [{ settings: 3 }, "settings must be an object, not 3"],
    ["./shop", "the options must be an object, not a string"],
    [["./shop"], "the options must be an object, not an array"],
    [{ constructor: 1 }, "unknown option constructor (expected one of: data, "],
  ];
  for (const [options, message] of cases) t.throws(check(options), refusal(message));
});

t.test("open creates no folder", async (t) => {
  const [before, folder] = [process.cwd(), t.testdir()];
  process.chdir(folder);
  t.teardown(() => process.chdir(before));
  await t.rejects(open({ data: "shop", traces: true } as object), refusal("did you mean trace?"));
  await t.rejects(open({ data: "" }), refusal('data must be a non-empty path, not ""'));
  await t.rejects(open("shop" as never), refusal("the options must be an object"));
  t.same(existsSync(folder) ? readdirSync(folder) : [], []);
});

t.test("connect, join and the databases refuse", async (t) => {
  const db = { exec: async () => [], transaction: async () => undefined };
  await t.rejects(connect("nowhere", { tokn: "secret" } as object), refusal("connect: unknown option tokn"));
  await t.rejects(join({}, { abort: "throw" } as object), refusal("join: unknown option abort (did you mean aborts?)"));
  t.throws(() => pglite(db, { decide: true } as object), refusal("pglite: unknown option decide"));
  t.throws(() => postgres({} as never, { decides: "yes" } as object), refusal("decides must be true or false"));
});

t.test("keys, files and collections refuse, inside of a function and outside", async (t) => {
  await using shop = await open({ temporary: true, replicas: 1, aborts: "throw" });
  await shop.files.write("invoice.txt", "1 x tea");
  const calls: Record<string, () => Promise<unknown>> = {
    "files.stage: unknown option digset": () => shop.files.stage("1 x tea", { digset: "00" } as object),
    "collection.scan: unknown option prefix": () => shop.collection("orders").scan({ prefix: "ann" } as object),
    "t.del: unknown option exsted": () => shop.transaction((t) => Reflect.apply(t.del, t, ["old", { exsted: true }])),
    "t.files.write: unknown option types": () =>
      shop.transaction((t) => t.files.write("copy.txt", "1 x tea", { types: "text/plain" } as object)),
    "t.files.read: unknown option rang": () =>
      shop.transaction((t) => t.files.read("invoice.txt", { rang: { end: 1 } } as object)),
    "collection.scan: unknown option revers": () =>
      shop.transaction((t) => t.collection("orders").scan({ revers: true } as object)),
  };
  for (const [message, call] of Object.entries(calls)) await t.rejects(call(), refusal(message));
  await t.rejects(shop.files.stat("copy.txt"), { code: "not-found" });
});
