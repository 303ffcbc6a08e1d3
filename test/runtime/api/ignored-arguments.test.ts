/** A deletion refuses a filter that it does not understand. Any other argument that has no effect gets a warning. */

import { EventEmitter } from "node:events";
import { statSync } from "node:fs";
import { Readable } from "node:stream";
import { compileFunction } from "node:vm";
import { open } from "../../fixture.js";
import { t } from "../../tap.js";

/** These programs are JavaScript, where no compiler finds the mistake. */
type Untyped = ReturnType<typeof JSON.parse>;

const warnings: string[] = [];
process.removeAllListeners("warning");
process.emitWarning = (warning) => void warnings.push(String(warning));

const app: Untyped = await open({ temporary: true, replicas: 1, aborts: "throw" });
t.teardown(() => app.close());
const sessions = app.collection("sessions");
const IDS = ["ann/1", "bob/1", "cy/1"];
const fill = () => app.transact(IDS.map((id) => ({ op: "put", key: sessions.key(id), value: true })));
const CLEARS = [
  (...given: unknown[]) => sessions.clear(...given),
  (...given: unknown[]) => app.transaction((t: Untyped) => t.collection("sessions").clear(...given)),
];

t.test("a filter that is not understood deletes nothing", async (t) => {
  await fill();
  const range = { start: "a", end: "z" };
  const open = [{ prefix: "ann/" }, { user: "ann" }, { start: "a", upTo: "b" }, { limit: 2, prefix: null }];
  const closed = [{ prefix: "ann/" }, { where: () => false }, { limt: 1 }].map((more) => ({ ...range, ...more }));
  for (const clear of CLEARS) {
    for (const query of [...open, ...closed, "ann/", 7, ["ann/1"], /ann/, () => false, Promise.resolve(range)])
      await t.rejects(clear(query), { code: "invalid", message: /Nothing was deleted/ });
    await t.rejects(clear({}, { limit: 1 }), { code: "invalid" });
  }
  await t.rejects(app.clear({ prefix: "sessions/", after: "sessions/b" }), { code: "invalid" });
  await t.rejects(
    app.transaction((t: Untyped) => t.clear({ all: true }, { limit: 1 })),
    { code: "invalid" },
  );
  t.equal((await sessions.scan()).entries.length, 3);
});

t.test("a bound that is undefined, or a surplus field, deletes nothing", async (t) => {
  const unset = [{ end: undefined }, { start: "b", end: undefined }, { start: undefined }, { after: undefined }];
  const surplus = [{ prefix: "" }, { prefix: undefined }, { end: "c", dryRun: true }, { all: false }];
  for (const clear of CLEARS) {
    await fill();
    for (const query of [...unset, ...surplus])
      await t.rejects(clear(query), { code: "invalid", message: /Nothing was deleted/ });
    t.same([await clear({ end: "b", limit: undefined }), await clear()], [1, 2]);
  }
});

t.test("all: true deletes all keys", async (t) => {
  await Promise.all([fill(), app.put(["a", 1], 1)]);
  t.equal(await app.transaction((t: Untyped) => t.clear({ all: true, limit: 1, reverse: true })), 1);
  t.equal(await app.clear({ start: "", end: "" }), 0);
  t.equal(await app.clear({ all: true }), 3);
});

t.test("a filter in place of the options changes nothing", async (t) => {
  const mails = app.queue("mails");
  await Promise.all([fill(), mails.send(null)]);
  const refusal = { code: "invalid", message: /second argument/ };
  const actions = ["retryAll", "runAll", "cancelAll", "removeAll"].map((name) => mails[name].bind(mails));
  for (const filter of [() => false, new Date(0), /ann/]) {
    for (const call of [...CLEARS, ...actions]) await t.rejects(call({}, filter), refusal);
    await t.rejects(app.clear({ all: true }, filter), refusal);
  }
  for (const action of actions) await t.rejects(action({}, "failed"), refusal);
  t.equal((await sessions.scan()).entries.length, 3);
  t.equal(await mails.cancelAll({}, "the customer has left"), 1);
});

t.test("an ignored argument gets a warning", async (t) => {
  warnings.length = 0;
  await app.put("code", 1, 500);
  await app.put("code", 1, 600);
  await sessions.put("ann/1", 1, new Date());
  await app.del("code", true);
  await app.transaction(async (t: Untyped) => {
    t.put("code", 2, 500);
    t.put("other", 2, false);
    await t.collection("sessions").update("ann/1", () => 2, { ttlMs: 500 });
  });
  await app.files.write("note", "text", 0o600);
  t.same(warnings, [
    "put: the options must be an object, not a number",
    "put: the options must be an object, not an instance of Date",
    "del: the options must be an object, not a boolean",
    "t.put: the options must be an object, not a number",
    "t.collection().update: unknown option ttlMs (this call has no options, and ignores it)",
    "files.write: the options must be an object, not a number",
  ]);
});

t.test("a surplus argument gets a warning with the form of the call", async (t) => {
  warnings.length = 0;
  const reports = app.queue("reports");
  await app.schedule("nightly", "0 6 * * *", {}, { timeZone: "Asia/Tokyo" });
  await sessions.get("ann/1", undefined, null, "linearizable");
  await app.files.stat("note", {}, true);
  await reports.get("monday", 5000);
  await reports.send(1);
  await reports.drain((job: Untyped) => job.progress(1, 10));
  await app.transaction(async (t: Untyped) => {
    await t.get("code", { read: "committed" });
    t.collection("sessions").del("ann/1", { existed: true });
    await t.files.exists("note", "other");
  });
  t.same(
    warnings.map((says) =>
      /^argument (\d) of this call is ignored, because its form is (.*)/.exec(says)?.slice(1).join(" "),
    ),
    [
      "4 app.schedule(queue, pattern, options)",
      "4 collection.get(id, options)",
      "3 files.stat(path, options)",
      "2 queue.get(id)",
      "2 job.progress(value)",
      "2 t.get(key)",
      "2 t.collection().del(id)",
      "2 t.files.exists(path)",
    ],
  );
});

t.test("a call that is passed to map or forEach gets no warning", async (t) => {
  warnings.length = 0;
  t.same(
    IDS.map(sessions.key),
    IDS.map((id) => `sessions/${id}`),
  );
  Array.from(IDS, sessions.key);
  new Set(IDS).forEach(sessions.key);
  new Map([["first", "ann/1"]]).forEach(sessions.key);
  new Uint8Array(2).forEach(sessions.key);
  new URLSearchParams({ first: "ann/1" }).forEach(sessions.key);
  // lodash's mapValues and forEach call it like this for an object.
  sessions.key("ann/1", "first", { first: "ann/1" });
  await Readable.from(IDS).map(sessions.key).toArray();
  await Readable.from(IDS).forEach(sessions.key);
  await app.transaction((t: Untyped) => Promise.all([["a"], ["b"]].map(t.read)));
  await app.outcome("none", undefined);
  t.same(warnings, []);
  await app.outcome("none", { signal: new AbortController().signal });
  t.match(warnings, [/app\.outcome\(txn\)/], "the same argument as that of a stream, but from the application");
});

t.test("a call that is passed as a listener, to then or to a library gets no warning", async (t) => {
  warnings.length = 0;
  const prints = app.queue("prints");
  new EventEmitter().on("error", prints.pause).emit("error", new Error("no paper"));
  t.equal(await prints.send(1).then(prints.isPaused), true);
  const filename = "/shop/node_modules/scheduler/index.js";
  await compileFunction("return task(new Date())", ["task"], { filename })(prints.resume);
  await prints.drain((job: Untyped) => new EventEmitter().on("page", job.progress).emit("page", 1, 10));
  t.same(warnings, []);
  await prints.pause({ group: "ann" });
  t.match(warnings, [/queue\.pause\(\)/], "the application has written this argument");
});

t.test("a transaction function can destructure its argument", async (t) => {
  await app.transaction(async ({ get, put, add, collection, files: { write } }: Untyped) => {
    put("copy", (await get("other")).value);
    add("copy", 1);
    const { put: putSession } = collection("sessions");
    putSession("dan/1", 4);
    await write("copy", "text");
  });
  t.match(await app.read(["copy", "sessions/dan/1"]), [{ value: 3 }, { value: 4 }]);
  await t.rejects(
    app.transaction(({ abort }: Untyped) => abort("no")),
    { code: "declined" },
  );
});

t.test("null in place of the options causes no TypeError", async (t) => {
  await app.put("plain", 1, null);
  await app.del("plain", null);
  await app.files.write("plain", "text", null);
  await app.files.release(await app.files.stage("text", null));
  t.equal(await (await app.files.read("plain", null)).text(), "text");
  await app.scanAll({}, null).next();
  await app.transaction(async (t: Untyped) => t.files.write("plain", await t.files.read("plain", null), null));
  await t.rejects(sessions.scan(null), { code: "invalid" });
  await t.rejects(app.files.release(null), { code: "invalid" });
  await t.rejects(app.nodes.add("n1", null), { code: "invalid" });
  await t.rejects(app.nodes.replace("n9", null), { code: "no-such-node" });
  for (const call of ["read", "clear"])
    await t.rejects(
      app.transaction((t: Untyped) => t[call](null)),
      { code: "invalid" },
    );
});

t.test("files.write names the option type, and takes the time of fs.stat", async (t) => {
  await t.rejects(app.files.write("a", "", { contentType: "text/plain" }), { code: "invalid", message: /\btype\b/ });
  const { mtimeMs, mtime } = statSync(new URL(import.meta.url));
  for (const [modifiedAt, stored] of [
    [mtimeMs, mtime.getTime()],
    [1000.25, 1000],
  ]) {
    await app.files.write("a", "", { modifiedAt });
    t.match(await app.files.stat("a"), { modifiedAt: stored });
  }
});
