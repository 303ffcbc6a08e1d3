/** Writes to a folder: their sources and keys, what a failure leaves, and deletions that fail. It needs no server. */

import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, renameSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { createServer } from "node:http";
import { connect } from "node:net";
import { join } from "node:path";
import { Readable } from "node:stream";
import { until } from "../../../../cli/terminal/polling.js";
import { jobsIn } from "../../../../runtime/addons/jobs/jobs.js";
import { disk } from "../../../../runtime/client.js";
import { skipOnWindows } from "../../../requirements.js";
import { NO_SQLITE } from "../../../servers/sqlite-file.js";
import { contains, type Test, t } from "../../../tap.js";
import { takeWarning } from "../jobs/warnings.js";
import { gated, inSqlite, jobsOf, NOT_KEPT, png, Scene, temporaryFolder } from "./scene.js";

const INVALID = { code: "invalid" };

function test(name: string, run: (t: Test, scene: Scene) => Promise<void>, skip: string | false = false): void {
  t.test(name, { skip: NO_SQLITE || skip }, async (t) => run(t, new Scene((await inSqlite(t)).app)));
}

test("a write takes every kind of source, and its file appears as a whole", async (t, scene) => {
  const bytes = Buffer.from("grün");
  const sources = [
    "grün",
    bytes,
    [bytes],
    Readable.from([bytes]),
    new Blob([bytes]).stream(),
    new File([bytes], "a.txt"),
  ];
  for (const source of sources) {
    const { key, size } = await scene.uploads.write(png, source as string, { type: "" });
    t.same([size, readFileSync(join(scene.folder, key), "utf8")], [5, "grün"]);
  }
  const [{ source, reached, release }, keys] = [gated(), [] as string[]];
  const writing = scene.uploads.write((id) => keys[keys.push(id) - 1] as string, source);
  await reached;
  await t.rejects(scene.uploads.keep(String(keys[0])), NOT_KEPT);
  const jobs = (await jobsOf(scene.app, scene.uploads)).filter(({ data }) => data.key === keys[0]);
  const days = jobs.map(({ dueAt, sentAt }) => Math.round((Number(dueAt) - Number(sentAt)) / 86_400_000));
  t.same(days.sort(), [1, 2], "the deletions precede the bytes");
  release();
  t.same(await writing, { id: keys[0], key: keys[0], size: 11 });
  t.same(await scene.survivors(), []);
});

test("a write reads at most two chunks ahead of the disk", async (t, scene) => {
  const chunk = Buffer.alloc(2 ** 20);
  let lead = 0;
  function* large() {
    for (let read = 0; read < 8 * chunk.length; read += chunk.length) {
      const stored = scene.files().reduce((sum, name) => sum + statSync(join(scene.folder, name)).size, 0);
      lead = Math.max(lead, read - stored);
      yield chunk;
    }
  }
  t.equal((await scene.uploads.write(png, large())).size, 8 * chunk.length);
  t.ok(lead <= 2 * chunk.length, `the source was ${lead} bytes ahead`);
});

test(
  "write and keep flush the file and its folders",
  async (t, scene) => {
    const handle = await open(scene.folder);
    const handles: { sync(): Promise<void> } = Object.getPrototypeOf(handle);
    const [{ sync }, flushed] = [handles, [] as string[]];
    await handle.close();
    handles.sync = async function (this: typeof handle) {
      const kind = (await this.stat()).isFile() ? "file" : "folder";
      flushed.push(scene.files().some((name) => name.endsWith(".partial")) ? `partial ${kind}` : kind);
      return sync.call(this);
    };
    t.teardown(() => void Object.assign(handles, { sync }));
    const key = await scene.write();
    t.same(flushed.splice(0), ["partial file", "folder", "folder"]);
    await scene.uploads.keep(key);
    t.same(flushed.splice(0).sort(), ["file", "folder", "folder"]);
    await scene.uploads.delete(key).then(() => scene.uploads.sweep());
    t.same(flushed, ["folder"]);
  },
  skipOnWindows("flush of a folder that this test can observe"),
);

test(
  "no key leaves the folder, and a new key has its id",
  async (t, scene) => {
    const { uploads, folder } = scene;
    const outside = temporaryFolder();
    writeFileSync(join(outside, "secret"), "");
    symlinkSync(outside, join(folder, "link"));
    for (const start of ["../", "a/../../", "/", "./", "a//", "..\\", "a\0", "link/", "x".repeat(256)]) {
      await t.rejects(
        uploads.write((id) => start + id, ""),
        INVALID,
        JSON.stringify(start),
      );
      await t.rejects(uploads.delete(`${start}secret`), INVALID);
      await t.rejects(uploads.keep(`${start}secret`), NOT_KEPT);
    }
    for (const key of [".ayes-uploads", 7]) await t.rejects(uploads.delete(key as string), INVALID);
    await t.rejects(
      uploads.reserve(() => "avatar.png"),
      { code: "invalid", message: /made from the id/ },
    );
    await t.rejects(uploads.reserve(png, { expiresMs: 999 }), INVALID);
    const { key } = await uploads.reserve((id) => id);
    symlinkSync(join(outside, "secret"), join(folder, key));
    await t.rejects(uploads.keep(key), NOT_KEPT, "a link is not a file");
    await scene.expire();
    t.ok(existsSync(join(outside, "secret")));
  },
  skipOnWindows("symbolic links for ordinary users"),
);

test("a write that fails, is aborted or stalls leaves nothing", async (t, scene) => {
  const { uploads } = scene;
  const failure = new Error("the client has hung up");
  function* failing(): Generator<Uint8Array> {
    yield Buffer.from("half");
    throw failure;
  }
  t.equal(await uploads.write(png, failing()).catch((error: unknown) => error), failure);
  const [{ source, reached }, controller] = [gated(), new AbortController()];
  const aborted = uploads.write(png, source, { signal: controller.signal });
  await reached.then(() => controller.abort());
  await t.rejects(aborted, { code: "cancelled" });
  await t.rejects(uploads.write(png, "", { signal: controller.signal }), { code: "cancelled" });
  await uploads.sweep();
  t.same(scene.files(), []);
  await scene.app.queue(scene.queue).pause();
  await t.rejects(uploads.write(png, gated().source, { expiresMs: 1000 }), { code: "no-content", message: /nothing/ });
});

test("a write notices that its file was cleaned up while the process was frozen", async (t, scene) => {
  await scene.app.queue(scene.queue).pause();
  let key = "";
  async function* frozen(): AsyncGenerator<Uint8Array> {
    await scene.uploads.delete(key, { delayMs: 3_600_000 });
    // The fake clock shows the write the time that a freeze would have taken, without running its timers.
    const { now } = performance;
    performance.now = () => now.call(performance) + 40_000;
    yield Buffer.from("late");
  }
  const writing = scene.uploads.write((id) => (key = id), frozen(), { expiresMs: 60_000 });
  await t.rejects(writing, { code: "no-content", message: /deletion has begun/ });
  await scene.app.queue(scene.queue).resume();
  await scene.uploads.sweep();
  t.same(scene.files(), []);
});

test("a failing deletion is reported, retried for ever, and safe from operators", async (t, scene) => {
  const { app, uploads, folder } = scene;
  const queue = app.queue(scene.queue);
  const [key, provisional] = [await scene.kept(), await scene.write()];
  const [{ id } = { id: "" }] = await jobsOf(app, uploads);
  const refused: (() => Promise<unknown>)[] = [
    () => queue.cancel(id),
    () => queue.remove(id),
    () => queue.cancelAll(),
    () => queue.removeAll(),
    () => queue.runAll(),
    () => queue.send({ key }),
    () => queue.schedule("* * * * *"),
    () => queue.drain(() => undefined),
    () => jobsIn(app).sagas.operations.run(scene.queue, id),
    () => app.transaction((t) => t.cancel(scene.queue, id)),
  ];
  for (const call of refused)
    await t.rejects(call(), { code: "invalid", message: /belongs to app.uploads/ }, `${call}`);
  await uploads.keep(provisional);
  renameSync(folder, `${folder}-unmounted`);
  await uploads.delete(key);
  await until("more attempts have failed than a worker would make", async () => {
    await queue.runAll({ state: "retrying" });
    await uploads.sweep();
    return (await queue.list()).some(({ attempt, state }) => attempt > 20 || state === "failed");
  });
  await queue.pause();
  await uploads.sweep();
  t.match(await jobsOf(app, uploads), [
    { data: { key, reason: "requested" }, error: contains(".ayes-uploads is missing") },
  ]);
  t.match(await takeWarning(key), /will be retried.*cannot delete the file/);
  t.match(await app.metrics(), /^ayes_job_attempts_total\{queue="ayes-uploads.set\d+",outcome="retry"\} 2\d$/m);
  await queue.resume();
  renameSync(`${folder}-unmounted`, folder);
  t.same(await scene.survivors(), [provisional]);
});

test("a deletion that cannot succeed can be removed, with a warning", async (t, scene) => {
  const { app, uploads, folder, queue } = scene;
  const key = await scene.kept();
  mkdirSync(join(folder, "a-folder"));
  await uploads.delete("a-folder");
  const foreign = { queue, id: "by-sql", isNamed: true, replace: false, data: JSON.stringify({ key }), priority: 0 };
  await jobsIn(app).store.writer.send({ ...foreign, group: undefined, delayMs: undefined, at: undefined });
  await uploads.sweep();
  await app.queue(queue).pause();
  await uploads.sweep();
  const jobs = await jobsOf(app, uploads);
  t.equal(jobs.length, 2);
  for (const { id } of jobs) t.ok(await app.queue(queue).remove(id));
  t.match(await takeWarning('by hand: {"key":"a-folder"'), /was removed/);
  t.ok(scene.has(key), "a job of another sender deletes nothing");
});

test("names, nested calls and close", async (t, scene) => {
  const { app, uploads, folder } = scene;
  const key = await scene.write();
  await app.uploads(uploads.name, disk(folder)).keep(key);
  t.throws(() => app.uploads(uploads.name, disk(temporaryFolder())), { message: /cannot also use/ });
  for (const name of ["", "a b", "x".repeat(51)]) t.throws(() => app.uploads(name, disk(folder)), INVALID);
  t.throws(() => app.uploads("other", { label: "mine" }), INVALID);
  let ended: object = {};
  await app.transaction(async (transaction) => {
    ended = transaction;
    for (const call of [uploads.write(png, ""), uploads.reserve(png), uploads.delete(key), uploads.sweep()])
      await t.rejects(call as Promise<unknown>, { code: "invalid", message: /cannot be nested/ });
  });
  await t.rejects(uploads.delete(key, { transaction: ended }), { message: /already ended/ });
  const { source, reached } = gated();
  const stalled = t.rejects(uploads.write(png, source), { code: "closed" });
  await reached;
  await app.close();
  await stalled;
  for (const call of [uploads.write(png, ""), uploads.delete(key), uploads.sweep()])
    await t.rejects(call as Promise<unknown>, { code: "closed" });
  t.throws(() => app.uploads("late", disk(folder)), { code: "closed" });
  t.same(
    scene.files().filter((name) => !name.endsWith(".partial")),
    [key],
  );
});

test("ids come from the application's generator, unless they cannot be unique", async (t, { app, folder }) => {
  const reserve = (newId: () => string) => app.uploads("own", disk(folder), { newId }).reserve(png);
  for (const newId of [randomUUID, crypto.randomUUID]) {
    const { id, key } = await reserve(newId);
    t.match([id, key], [/^[\da-f-]{36}$/, png(id)]);
    for (const bad of [id, "17", 17])
      await t.rejects(
        reserve(() => bad as string),
        { code: "invalid", message: /newId/ },
      );
  }
});

test("a source is refused with its first byte above the limit", async (t, scene) => {
  let read = 0;
  function* long(): Generator<Uint8Array> {
    while (++read < 100) yield Buffer.from("x");
  }
  for (const source of [long(), "1234", new Blob(["1234"])])
    await t.rejects(scene.uploads.write(png, source, { maxBytes: 3 }), { code: "too-large" });
  const { key } = await scene.uploads.write(png, "123", { maxBytes: 3 });
  await scene.uploads.delete("").then(() => scene.uploads.sweep());
  t.same([read, scene.files()], [4, [key]]);
});

test("the connection of a request that is too large serves the next request", async (t, { uploads }) => {
  const server = createServer((request, response) =>
    uploads.write(png, request, { maxBytes: 3 }).then(
      () => response.end("stored"),
      ({ code }) => response.end(code),
    ),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.teardown(() => void server.close());
  const socket = connect(Object(server.address()).port, "127.0.0.1");
  const put = (bytes: number, connection: string): string =>
    `PUT / HTTP/1.1\r\nhost: shop\r\nconnection: ${connection}\r\ncontent-length: ${bytes}\r\n\r\n${"x".repeat(bytes)}`;
  socket.write(put(1_000_000, "keep-alive") + put(3, "close"));
  t.match((await socket.toArray()).join(""), /too-large.*stored/s);
});
