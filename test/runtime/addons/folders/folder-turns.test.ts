/** Transactions on an attached folder take turns at the commit, and conflict only if they share a file. */

import { readdirSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../../../cli/terminal/polling.js";
import type { TransactionFolder } from "../../../../runtime/api/folders.js";
import { deferred } from "../../../../runtime/async/deferred.js";
import { NO_RESENDS, open } from "../../../fixture.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { type Test, t } from "../../../tap.js";

type Use = (folder: TransactionFolder) => Promise<unknown>;

const cluster = await open({ temporary: true, replicas: 1, hosts: "processes", chaos: true, settings: NO_RESENDS });
t.teardown(() => cluster.close());

async function attach(t: Test, name: string): Promise<string> {
  const dir = temporaryFolder(t);
  await cluster.folders.attach(name, dir);
  return dir;
}

t.test("transactions on different files all commit at their first attempt", async (t) => {
  const dirs = [await attach(t, "left"), await attach(t, "right")];
  const USERS = 12;
  let staged = 0;
  const upload = (user: number) =>
    cluster.transaction(async (t) => {
      // Half of them name the folders in the other order, and every third one only reads.
      for (const name of user % 2 === 0 ? ["left", "right"] : ["right", "left"]) {
        const folder = t.folder(name);
        await (user % 3 === 0 ? folder.list("other/") : folder.write(`photos/${user}.jpg`, "bytes"));
      }
      staged += 1;
      await until("all have staged their files", () => staged >= USERS);
    });
  const results = await Promise.all(Array.from({ length: USERS }, (_, user) => upload(user)));
  t.match(results, Array(USERS).fill({ outcome: "committed", attempts: 1 }));
  for (const dir of dirs) t.equal(readdirSync(join(dir, "photos")).length, 8);
});

t.test("a commit in between causes a retry exactly if it touches what the transaction has used", async (t) => {
  await attach(t, "site");
  const commit = (use: Use) => cluster.transaction((t) => use(t.folder("site")));
  const write =
    (path: string, text = "new"): Use =>
    (folder) =>
      folder.write(path, text);
  await commit((folder) => Promise.all(["same", "kept/a", "gone/a"].map((path) => folder.write(path, "old"))));
  const cases: [name: string, use: Use, between: Use[], attempts: number][] = [
    ["a file is changed and changed back", (folder) => folder.read("same"), [write("same"), write("same", "old")], 2],
    ["the second of two commits writes it", (folder) => folder.exists("late"), [write("early"), write("late")], 2],
    ["a file is added to a list", (folder) => folder.list("kept/"), [write("kept/b")], 2],
    ["a listed file is replaced", (folder) => folder.list("kept/"), [write("kept/a")], 1],
    ["a file is added next to it", (folder) => folder.read("kept/a"), [write("kept/c")], 1],
    ["a file takes the place of its folder", (folder) => folder.exists("up/a").catch(() => false), [write("up")], 2],
    [
      "a folder that it could not read goes",
      (folder) => folder.read("gone").catch(() => false),
      [(folder) => folder.delete("gone/a")],
      2,
    ],
  ];
  for (const [name, use, between, attempts] of cases) {
    const [used, changed] = [deferred(), deferred()];
    const result = cluster.transaction(async (t) => {
      await use(t.folder("site"));
      used.resolve();
      await changed.promise;
    });
    await used.promise;
    for (const other of between) await commit(other);
    changed.resolve();
    t.match(await result, { outcome: "committed", attempts }, name);
  }
});

t.test("behind a stalled commit, a transaction gives up once, and the queue goes on", async (t) => {
  const dir = await attach(t, "stalled");
  const cancel = new AbortController();
  const [first, others] = [deferred(), deferred()];
  let staged = 0;
  const upload = (name: string, start: Promise<void>, options = {}) =>
    cluster.transaction(async (t) => {
      await t.folder("stalled").write(name, "bytes");
      staged += 1;
      await start;
    }, options);
  const stalled = upload("stalled", first.promise);
  const cancelled = upload("cancelled", others.promise, { signal: cancel.signal });
  const patient = upload("patient", others.promise);
  await until("all have staged their files", () => staged === 3);
  // Its function waits until the queue is blocked, which a slow machine may not manage within this deadline.
  const late = upload("late", others.promise, { deadlineMs: 2000 });
  let hasEnded = false;
  void late.then(() => (hasEnded = true));
  await until("the last one has staged its file", () => staged === 4 || hasEnded);
  await cluster.pause("n1");
  first.resolve();
  await until("the first one commits", async () => (await cluster.folders.list()).at(-1)?.state === "busy");
  others.resolve();
  t.match(await late, { outcome: "aborted", attempts: 1, why: { code: /^(overloaded|abandoned)$/ } });
  cancel.abort();
  t.match(await cancelled, { outcome: "aborted", attempts: 1, why: { code: "cancelled" } });
  await cluster.resume("n1");
  t.match(await Promise.all([stalled, patient]), Array(2).fill({ outcome: "committed", attempts: 1 }));
  t.same(readdirSync(dir).sort(), [".ayes", "patient", "stalled"]);
  t.same(readdirSync(join(dir, ".ayes", "staged")), []);
});
