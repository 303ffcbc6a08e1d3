/** A deletion refuses a filter that it does not understand. So does any call with an argument that would have no effect. */

import { EventEmitter } from "node:events";
import { statSync } from "node:fs";
import { Readable } from "node:stream";
import { compileFunction } from "node:vm";
import { withDefaults } from "../../fixture.js";
import { contains, t } from "../../tap.js";

/** These programs are JavaScript, where no compiler finds the mistake. */
type Untyped = ReturnType<typeof JSON.parse>;

// The fixture's wrappers would hide who has made a call.
const app: Untyped = await withDefaults.open({ temporary: true, replicas: 1 });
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
  const refusal = { code: "invalid", message: /the options must be an object/ };
  const actions = ["retryAll", "runAll", "cancelAll", "removeAll"].map((name) => mails[name].bind(mails));
  for (const filter of [() => false, new Date(0), /ann/]) {
    for (const call of [...CLEARS, ...actions]) await t.rejects(call({}, filter), refusal);
    await t.rejects(app.clear({ all: true }, filter), refusal);
  }
  for (const action of actions) await t.rejects(action({}, "failed"), refusal);
  t.equal((await sessions.scan()).entries.length, 3);
  await t.rejects(mails.cancelAll({}, "the customer has left"), { code: "invalid" });
  t.match(await mails.counts(), { waiting: 1 });
});

const refusal = (message: string) => ({ code: "invalid", message: contains(message) });
const inFunction = (work: (t: Untyped) => unknown) => app.transaction(work);

t.test("options that are no object are refused, and nothing is written", async (t) => {
  await app.put("code", 0);
  const calls: [string, Promise<unknown>][] = [
    ["put: the options must be an object, not a number", app.put("code", 1, 500)],
    ["put: the options must be an object, not an instance of Date", sessions.put("eve/1", 1, new Date())],
    ["del: the options must be an object, not a boolean", app.del("code", true)],
    ["del: the options must be an object, not a number", app.del("code", 1)],
    ["t.put: the options must be an object, not a number", inFunction((t) => t.put("code", 2, 500))],
    ["files.write: the options must be an object, not a number", app.files.write("secret", "text", 0o600)],
  ];
  await Promise.all(calls.map(([message, call]) => t.rejects(call, refusal(message))));
  t.match(await app.read(["code", "sessions/eve/1"]), [{ value: 0 }, { value: undefined }]);
  await t.rejects(app.files.stat("secret"), { code: "not-found" });
  await inFunction((t) => t.put("other", 2, false));
});

t.test("a surplus argument is refused with the form of the call", async (t) => {
  const reports = app.queue("reports");
  const calls: Record<string, Promise<unknown>> = {
    "4 app.schedule(queue, pattern, options)": app.schedule("nightly", "0 6 * * *", {}, { timeZone: "Asia/Tokyo" }),
    "4 collection.get(id, options)": sessions.get("ann/1", undefined, null, "linearizable"),
    "3 files.stat(path, options)": app.files.stat("note", {}, true),
    "2 queue.get(id)": reports.get("monday", 5000),
    "2 t.get(key)": inFunction((t) => t.get("code", { read: "committed" })),
    "2 t.collection().del(id)": inFunction((t) => void t.collection("sessions").del("ann/1", { existed: true })),
    "2 t.files.exists(path)": inFunction((t) => t.files.exists("note", "other")),
  };
  await Promise.all(
    Object.entries(calls).map(([form, call]) => t.rejects(call, refusal(form.replace(" ", " is one too many for ")))),
  );
  t.same(await app.queue("nightly").schedules(), []);
  t.throws(() => sessions.key("ann", "1"), refusal("collection.key(id)"), "a call without a promise throws");
  await reports.send(1);
  await reports.drain((job: Untyped) => t.rejects(job.progress(1, 10), refusal("job.progress(value)")));
});

t.test("a call can be passed to map or forEach", async (t) => {
  const keys = IDS.map((id) => `sessions/${id}`);
  t.same(IDS.map(sessions.key), keys);
  t.same(Array.from(IDS, sessions.key), keys);
  new Set(IDS).forEach(sessions.key);
  new Map([["first", "ann/1"]]).forEach(sessions.key);
  new Uint8Array(2).forEach(sessions.key);
  new URLSearchParams({ first: "ann/1" }).forEach(sessions.key);
  // lodash's mapValues and forEach call it like this for an object.
  sessions.key("ann/1", "first", { first: "ann/1" });
  t.same(await Readable.from(IDS).map(sessions.key).toArray(), keys);
  await inFunction((t) => Promise.all([["a"], ["b"]].map(t.read)));
  const deletions = [
    () => Promise.all(keys.map(app.del)),
    () => Promise.all(Array.from(IDS, sessions.del)),
    () => inFunction((t) => keys.forEach(t.del)),
  ];
  for (const deletion of deletions) {
    await fill();
    await deletion();
    t.same(await Promise.all(IDS.map(sessions.get)).then((all) => all.filter(({ value }: Untyped) => value)), []);
  }
  t.same(await Promise.all([{ group: "ann" }, { group: "bob" }].map(app.queue("mails").removeAll)), [0, 0]);
  t.same(await inFunction((t) => Promise.all([{ prefix: "x" }, { prefix: "y" }].map(t.clear))), [0, 0]);
  await app.outcome("none", undefined);
  const likeStream = app.outcome("none", { signal: new AbortController().signal });
  await t.rejects(likeStream, refusal("app.outcome(txn)"), "the argument of a stream, but from the application");
});

t.test("a call can be passed as a listener, to then or to a library", async (t) => {
  const prints = app.queue("prints");
  const library = compileFunction("return task(event)", ["task", "event"], { filename: "/shop/node_modules/a/a.js" });
  new EventEmitter().on("error", prints.pause).emit("error", new Error("no paper"));
  t.equal(await prints.send(1).then(prints.isPaused), true);
  await library(prints.resume, new Date());
  const handler = (job: Untyped) => new EventEmitter().on("page", job.progress).emit("page", 1, 10);
  t.match(await prints.drain(handler), { done: 1 });
  await t.rejects(
    prints.pause({ group: "ann" }),
    refusal("queue.pause()"),
    "the application has written this argument",
  );
  const other: Untyped = await withDefaults.open({ temporary: true, replicas: 1 });
  for (const { close } of [other.work("prints", () => undefined), other]) {
    await t.rejects(close({ deadline: 5 }), refusal("did you mean deadlineMs?"));
    await t.rejects(library(close, { deadlineMs: -1 }), { code: "invalid" }, "a library can pass a deadline");
    await library(close, { name: "the suite that has ended" });
  }
  await t.rejects(other.get("a"), { code: "closed" });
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
