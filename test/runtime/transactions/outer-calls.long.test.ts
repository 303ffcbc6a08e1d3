/** Calls that a transaction function makes through its store instead of `t`. */

import { setTimeout as sleep } from "node:timers/promises";
import { deferred } from "../../../runtime/async/deferred.js";
import type { ReturningStore, StoreTransaction } from "../../../runtime/client.js";
import { meanwhile, open } from "../../fixture.js";
import { contains, t } from "../../tap.js";
import { GATE_DATABASES } from "../addons/jobs/joined.js";
import { everywhere, type Shared } from "../addons/jobs/shops.js";

const REFUSED = { code: "invalid", message: /`t`.*t\.afterCommit.*app\.outside/ };

/** Each read gives a number that changes when another client adds the key or file `NAME/new`. */
const READS: Record<string, (app: ReturningStore, prefix: string) => Promise<number>> = {
  get: async (app, prefix) => Number((await app.get(`${prefix}new`)).value !== undefined),
  read: async (app, prefix) => (await app.read([`${prefix}new`])).filter(({ value }) => value).length,
  scan: async (app, prefix) => (await app.scan({ prefix })).entries.length,
  scanAll: async (app, prefix) => Number(!(await app.scanAll({ prefix })[Symbol.asyncIterator]().next()).done),
  keys: async (app, prefix) => (await app.keys(prefix)).length,
  "page of keys": async (app, prefix) => (await app.keys({ prefix })).keys.length,
  "collection.get": async (app, prefix) => Number((await app.collection(prefix).get("new")).value !== undefined),
  "collection.scan": async (app, prefix) => (await app.collection(prefix).scan()).entries.length,
  "files.list": async (app, prefix) => (await app.files.list({ prefix })).files.length,
  "files.stat": (app, prefix) => app.files.stat(`${prefix}new`).then(({ size }) => size, zeroIfAbsent),
  "files.read": (app, prefix) => app.files.read(`${prefix}new`).then((file) => file.text().then(Number), zeroIfAbsent),
};

function zeroIfAbsent(error: { code: string }): number {
  if (error.code !== "not-found") throw error;
  return 0;
}

const add = (app: ReturningStore, prefix: string) =>
  app.transact([
    { op: "put", key: `${prefix}new`, value: 1 },
    { op: "writeFile", path: `${prefix}new`, content: "1" },
  ]);

const outerCalls: Shared = async (t, [app, other]) => {
  await t.test("a write is refused, and writes nothing", async (t) => {
    await Promise.all([app.put("kept/1", 1), app.files.write("kept", "1")]);
    const kept = app.collection("kept");
    const writes = [
      () => app.put("kept/1", 2),
      () => app.del("kept/1"),
      () => app.transact([{ op: "add", key: "kept/1", delta: 1 }]),
      () => app.update("kept/1", () => 2),
      () => app.clear({ prefix: "kept/" }),
      () => kept.put(1, 2),
      () => kept.del(1),
      () => kept.update(1, () => 2),
      () => kept.clear(),
      () => app.files.write("kept", "2"),
      () => app.files.delete("kept"),
      () => app.files.rename("kept", "moved"),
      () => app.files.copy("kept", "moved"),
      () => app.send("mails", null),
    ];
    for (const write of writes) await t.rejects(app.transaction<unknown>(write), REFUSED, String(write));
    await t.rejects(
      app.update("a", () => app.put("kept/1", 2).then(() => 1)),
      REFUSED,
    );
    t.match(await app.get("kept/1"), { value: 1 });
    t.equal(await (await app.files.read("kept")).text(), "1");
    await t.rejects(app.files.stat("moved"), { code: "not-found" });
  });

  await t.test("work that outlives the function can write, and so can another store", async (t) => {
    const later = deferred<unknown>();
    const ended = deferred();
    await app.transaction(async (own) => {
      await other.put("free/other", 1);
      own.put("free/own", (await other.get<number>("free/own")).value ?? 1);
      own.afterCommit(() => app.put("free/after", 1));
      void ended.promise.then(() => later.resolve(app.put("free/later", 1)));
    });
    ended.resolve();
    await later.promise;
    t.same(await app.keys("free/"), ["free/after", "free/later", "free/other", "free/own"]);
  });

  await t.test("outside() leaves the function, and the errors name the call and that way out", async (t) => {
    const result = await app.transaction(async (own) => {
      own.put("audit/last", "draft");
      t.match(await app.outside(() => app.get("audit/last")), { value: undefined });
      await app.outside(async () => {
        await sleep(1);
        await app.put("audit/last", "tried");
        await app.transaction((inner) => inner.add("audit/count", 1));
      });
      const named = (call: string) => ({ code: "invalid", message: new RegExp(`${call}\\(\\).*app\\.outside`) });
      await t.rejects(app.put("audit/last", "inside"), named("app.put"));
      await t.rejects(app.collection("audit").get("last"), named("collection.get"));
      await t.rejects(app.queue("mails").pause(), named("queue.pause"));
      await t.rejects(app.send("mails", null), named("app.send"));
      own.abort("no stock");
    });
    t.match(result, { outcome: "aborted", attempts: 1, why: { code: "declined" } });
    t.match(await app.read(["audit/last", "audit/count"]), [{ value: "tried" }, { value: 1 }]);
    const promise = Promise.resolve();
    t.equal(
      app.outside(() => promise),
      promise,
    );
    t.throws(() => app.outside(promise as never), { code: "invalid" });
    const overtaken = await app.transaction(
      async (own) => {
        await app.get("audit/flag");
        await other.put("audit/flag", 1);
        own.put("audit/last", "late");
      },
      { maxAttempts: 1 },
    );
    t.match(overtaken, { outcome: "aborted", why: { next: /app\.get\(\).*app\.outside/ } });
  });

  await t.test("a worker that a function starts is not part of it", async (t) => {
    const queue = app.queue("lazy");
    await queue.send(null);
    const handled = deferred<unknown>();
    let worker: ReturnType<typeof queue.work> | undefined;
    await app.transaction(async () => {
      worker ??= queue.work(() => handled.resolve(app.put("lazy", 1).catch((error) => error)));
      await handled.promise;
    });
    await worker?.close();
    t.match(await handled.promise, { outcome: "committed" });
  });

  await t.test("a function is retried if what it has read has changed", async (t) => {
    for (const [name, read] of Object.entries(READS)) {
      for (const writes of [true, false]) {
        const prefix = `${name} ${writes}/`;
        let runs = 0;
        const result = await app.transaction(async (own) => {
          const seen = await read(app, prefix);
          if (++runs === 1) await add(other, prefix);
          if (writes) own.put("copy", seen);
          return seen;
        });
        t.match(result, { outcome: "committed", attempts: 2, value: 1 }, prefix);
      }
    }
  });

  await t.test("a read of what the function has written is refused", async (t) => {
    for (const [name, read] of Object.entries(READS)) {
      const after = (prefix: string) => async (own: StoreTransaction) => {
        if (name.startsWith("files")) await own.files.write(`${prefix}new`, "1");
        else own.put(`${prefix}new`, 1);
        return read(app, "written/");
      };
      await t.rejects(app.transaction(after("written/")), { code: "invalid", message: contains("`t`") }, name);
      t.match(await app.transaction(after("written-next/")), { outcome: "committed", attempts: 1, value: 0 }, name);
    }
  });

  await t.test("a read that names its consistency stays outside, and so do the reads of queues", async (t) => {
    const result = await app.transaction(async (own) => {
      own.put("outside", 2);
      const { value } = await app.get("outside", { read: "committed" });
      await app.collection("out").scanAll({}, { read: "linearizable" })[Symbol.asyncIterator]().next();
      await Promise.all([app.queue("mails").counts(), app.queue("mails").isPaused()]);
      await meanwhile(() =>
        Promise.all([
          other.put("outside", 1),
          other.put("out/1", 1),
          other.send("mails", null),
          other.queue("mails").pause(),
        ]),
      );
      return value;
    });
    t.match(result, { outcome: "committed", attempts: 1, value: undefined });
  });

  await t.test("a key that has changed between two reads and back fails the attempt", async (t) => {
    let runs = 0;
    const result = await app.transaction(async (own) => {
      runs += 1;
      const before = await own.get("flicker");
      if (runs === 1) await other.put("flicker", 1);
      const after = await app.get("flicker");
      if (runs === 1) await other.del("flicker");
      return before.value === after.value;
    });
    t.match(result, { outcome: "committed", attempts: 2, value: true });
  });
};

everywhere(t, "calls next to t", outerCalls, GATE_DATABASES);

t.test("the calls that only a cluster has", async (t) => {
  await using app = await open({ temporary: true, replicas: 1, aborts: "throw" });
  await t.rejects(
    app.transaction(() => app.constrain("stock/", { min: 0 })),
    REFUSED,
  );
  const book = () =>
    app.transaction(async (own) => {
      const taken = await app.count("seats/");
      await sleep(5);
      if (taken < 3) own.put(`seats/${Math.random()}`, true);
    });
  await Promise.all(Array.from({ length: 8 }, book));
  t.equal(await app.count("seats/"), 3, "a count is checked");
  const named = app.transaction((own) => {
    own.put("a", 1);
    return app.get("a", { replica: "n1" });
  });
  t.match(await named, { value: undefined });
});

t.test("a function that reads more than a commit can check is refused", async (t) => {
  await using app = await open({ temporary: true, replicas: 1, aborts: "throw" });
  const keys = Array.from({ length: 1000 }, (_, number) => `k/${number}`);
  await app.transaction(async (own) => {
    await Promise.all([app.read(keys), app.read(keys)]);
    own.put("a", 1);
  });
  await t.rejects(
    app.transaction(() => Promise.all([app.read(keys), app.get("one more")])),
    { code: "too-large", message: /app\.outside/ },
  );
});
