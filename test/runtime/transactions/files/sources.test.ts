/** The cases of sources that the generated programs in `test/differential` do not reach. */

import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { createReadStream, readFileSync, writeFileSync } from "node:fs";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { PassThrough, Readable, Stream } from "node:stream";
import { mock } from "node:test";
import { createGzip, gunzipSync } from "node:zlib";
import busboy from "busboy";
import { Minipass } from "minipass";
import streamx from "streamx";
import { entries } from "tar";
import { create, list, type ReadEntry } from "tar-7";
import { until } from "../../../../cli/terminal/polling.js";
import { UPLOAD_IDLE_MS } from "../../../../runtime/api/limits.js";
import { deferred } from "../../../../runtime/async/deferred.js";
import type { Transaction } from "../../../../runtime/client.js";
import { meanwhile, open } from "../../../fixture.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";

const LARGE = randomBytes(300_000);
const USED_UP = { code: "invalid", message: /already been read|seems to be used up/ };

const site = temporaryFolder(t);
const app = await open({ temporary: true, replicas: 1, aborts: "throw" });
t.teardown(() => app.close());
await app.folders.attach("site", site);

const stored = async (path: string) => Buffer.from(await (await app.files.read(path)).bytes());
const streamOf = (...texts: string[]) => Readable.from(texts.map((text) => Buffer.from(text)));

/** Runs the function twice, because a key that it has read changes during its first attempt. */
function retried(work: (t: Transaction, attempt: number) => Promise<unknown>): Promise<void> {
  let attempt = 0;
  return app.transaction(async (t) => {
    await t.get("rival");
    attempt += 1;
    if (attempt === 1) await meanwhile(() => app.put("rival", 1));
    await work(t, attempt);
    t.put("done", true);
  });
}

t.test("a used-up stream never replaces a file", async (t) => {
  const streams = {
    node: () => streamOf("new"),
    web: () => new Blob(["new"]).stream(),
    generator: () => streamOf("new")[Symbol.asyncIterator](),
    "an iterable over one iterator": () => {
      const iterator = [Buffer.from("new")].values();
      return { [Symbol.iterator]: () => iterator };
    },
  };
  for (const [name, make] of Object.entries(streams)) {
    const stream = make();
    await app.files.write("kept", stream);
    await t.rejects(app.files.write("kept", stream), USED_UP, name);
    await t.rejects(
      app.transaction((t) => t.folder("site").write("kept", stream)),
      USED_UP,
      name,
    );
    t.equal(String(await stored("kept")), "new", name);
  }
  for (const stream of [streams.node(), streams.web()]) {
    for await (const _ of stream);
    await t.rejects(app.files.write("kept", stream), USED_UP, "the application has read it");
  }
});

t.test("an iterable that starts anew can be written again", async (t) => {
  const twice = { [Symbol.iterator]: () => [Buffer.from("again")].values() };
  for (const path of ["first", "second"]) await app.files.write(path, twice);
  t.equal(String(await stored("second")), "again");
  let text = "";
  const changing = { [Symbol.iterator]: () => [Buffer.from(text)].values() };
  await retried(async (t) => {
    for (text of ["A", "B"]) await t.files.write(text, changing);
    for (text of ["C", "D"]) await t.folder("site").write(text, changing);
  });
  const files = [await stored("A"), await stored("B"), readFileSync(join(site, "C")), readFileSync(join(site, "D"))];
  t.equal(files.join(""), "ABCD");
});

t.test("a web stream is unlocked after its write", async (t) => {
  const stream = new Blob(["new"]).stream();
  await app.files.write("unlocked", stream);
  t.equal(stream.locked, false);
});

t.test("a refused call leaves its stream unread", async (t) => {
  const stream = streamOf("whole");
  await t.rejects(app.files.write("../outside", stream), { code: "invalid" });
  await t.rejects(app.files.write("unread", stream, { mode: -1 }), { code: "invalid" });
  await t.rejects(app.files.write("unread", stream, { deadlineMs: 0 }), { code: "invalid" });
  await t.rejects(app.files.write("unread", stream, { signal: AbortSignal.abort() }), { code: "cancelled" });
  await app.files.write("unread", stream);
  t.equal(String(await stored("unread")), "whole");
});

t.test("a stream that also feeds a listener loses no chunk", async (t) => {
  const stream = new PassThrough().end(LARGE);
  let heard = 0;
  await app.transaction((t) => {
    stream.on("data", (chunk) => {
      heard += chunk.length;
    });
    return t.folder("site").write("flowing", stream);
  });
  t.ok(readFileSync(join(site, "flowing")).equals(LARGE));
  t.equal(heard, LARGE.length);
});

t.test("the entries of a tar archive are stored whole, or refused", async (t) => {
  const dir = temporaryFolder(t);
  const [file, cut] = [join(dir, "whole.tar"), join(dir, "cut.tar")];
  for (const name of ["refused", "entry"]) writeFileSync(join(dir, name), LARGE);
  await create({ cwd: dir, file }, ["./refused", "entry"]);
  writeFileSync(cut, readFileSync(file).subarray(0, 1.5 * LARGE.length));
  const unpack = (options: { file: string; sync?: boolean }) =>
    app.transaction(async (t) => {
      const answers: Promise<string>[] = [];
      const write = (entry: ReadEntry) =>
        t.files.write(entry.path, entry).then(
          () => "ok",
          ({ message }) => message,
        );
      await list({ ...options, maxReadSize: 65_536, onReadEntry: (entry) => void answers.push(write(entry)) });
      return Promise.all(answers);
    });
  for (const sync of [false, true]) {
    t.match(await unpack({ file, sync }), [/segment "\."/, "ok"], "a refused entry does not hold up the archive");
    t.ok((await stored("entry")).equals(LARGE));
    await app.files.delete("entry");
  }
  t.match(await unpack({ file: cut }), [String, /has 300000 bytes, but delivered only/]);
  await t.rejects(app.files.stat("entry"), { code: "not-found" });

  // Since version 8, an entry has a web stream.
  for await (const entry of entries(createReadStream(file))) await app.files.write("body", entry.body);
  t.ok((await stored("body")).equals(LARGE));
});

t.test("a stream that loses its content without an error is refused", async (t) => {
  const form = busboy({ headers: { "content-type": "multipart/form-data; boundary=b" }, limits: { fileSize: 3 } });
  const announced = once(form, "file");
  form.end('--b\r\ncontent-disposition: form-data; name="f"; filename="f"\r\n\r\ntoo long\r\n--b--');
  await t.rejects(app.files.write("lost", (await announced)[1]), { code: "too-large" });
  const [web, minipass] = [new Blob(["new"]).stream(), new Minipass().end("new")];
  const writeAndThen = (stream: AsyncIterable<Uint8Array>, lose: () => unknown) =>
    app.transaction((t) => Promise.all([t.folder("site").write("lost", stream), lose()]));
  await t.rejects(
    writeAndThen(web, () => web.cancel()),
    USED_UP,
  );
  await t.rejects(
    writeAndThen(minipass, () => minipass.destroy()),
    { message: /destroyed/ },
  );
});

t.test("a cancelled write does not read the rest of a minipass stream", async (t) => {
  const [stream, controller] = [new Minipass(), new AbortController()];
  let written = 0;
  const pump = (): void => {
    while (++written < 1000 && stream.write(LARGE));
  };
  stream.on("drain", pump);
  const options = { signal: controller.signal, onProgress: () => controller.abort() };
  await t.rejects(app.files.write("cancelled", stream, options), { code: "cancelled" });
  t.ok(written < 10, `${written} chunks were produced`);
  const stalled = new Minipass();
  const writing = app.files.write("cancelled", stalled, { signal: AbortSignal.timeout(200) });
  await t.rejects(writing, { code: "cancelled" });
  t.ok(stalled.destroyed);
});

t.test("a stream of streamx that flows is stored whole, or refused", async (t) => {
  const write = (start: (stream: streamx.Readable) => unknown, then: typeof start = () => {}) =>
    app.transaction((t) => {
      const stream = streamx.Readable.from([LARGE, LARGE]);
      start(stream);
      return Promise.all([t.folder("site").write("streamx", stream as AsyncIterable<Buffer>), then(stream)]);
    });
  await write((stream) => stream.on("data", () => {}));
  t.equal(readFileSync(join(site, "streamx")).length, 2 * LARGE.length);
  await t.rejects(
    write(
      () => {},
      (stream) => stream.resume(),
    ),
    { message: /has 600000 bytes, but delivered only/ },
  );
});

/** Like a stream of readable-stream 2, which JSZip returns, it has no iterator. */
function withoutIterator(stream: Readable): Readable {
  return Object.defineProperty(stream, Symbol.asyncIterator, { value: undefined });
}

t.test("a stream without an iterator is stored whole, or refused", async (t) => {
  const stream = withoutIterator(Readable.from([LARGE, LARGE]).on("data", () => {}));
  await app.files.write("archive", stream);
  await t.rejects(app.files.write("archive", stream), USED_UP);
  const failing = withoutIterator(new PassThrough());
  const writing = app.files.write("archive", failing);
  failing.destroy(new Error("the archive is broken"));
  await t.rejects(writing, { message: /the archive is broken/ });
  await t.rejects(app.files.write("archive", new Stream() as Readable), { code: "invalid", next: /PassThrough/ });
  t.ok((await stored("archive")).equals(Buffer.concat([LARGE, LARGE])));
});

t.test("a retry refuses a pipe from a used-up stream, also under another path", async (t) => {
  const upload = streamOf("this ", "week");
  const writing = retried((t, attempt) => t.files.write(`report-${attempt}.gz`, upload.pipe(createGzip())));
  await t.rejects(writing, USED_UP);
  t.same((await app.files.list({ prefix: "report" })).files, []);
});

t.test("a retry refuses the rest of a stream whose beginning the first attempt took", async (t) => {
  const upload = new PassThrough();
  upload.write(LARGE);
  const writing = retried(async (t, attempt) => {
    const begun = deferred();
    const written = t.files.write("halved", upload.pipe(new PassThrough()), { onProgress: () => begun.resolve() });
    if (attempt === 2) upload.end(LARGE);
    await (attempt === 1 ? begun.promise.then(() => t.get("other")) : written);
  });
  await t.rejects(writing, USED_UP);
  await t.rejects(app.files.stat("halved"), { code: "not-found" });
});

t.test("a retry may write a new stream of another length", async (t) => {
  for (const [first, second] of [
    ["10", "9"],
    ["x".repeat(67), "x".repeat(55)],
    ["x".repeat(5000), "x".repeat(2000)],
  ]) {
    await retried((t, attempt) => t.files.write("shorter", streamOf((attempt === 1 ? first : second) as string)));
    t.equal(String(await stored("shorter")), second);
  }
  await retried((t, attempt) =>
    t.files.write("shorter", streamOf(attempt === 1 ? "first" : ""), { size: 10 - 5 * attempt }),
  );
  t.equal((await stored("shorter")).length, 0, "a declared size is believed");
  await app.files.write("original", LARGE);
  await app.transaction(async (t) => {
    const original = await t.files.read("original");
    await t.files.write("copy", original);
    if (original.size > 0) await meanwhile(() => app.files.write("original", ""));
  });
  t.equal((await stored("copy")).length, 0, "a file of the cluster may have become empty");
});

t.test("a retry commits its stream after the first one has failed or was abandoned", async (t) => {
  async function* exported(t: Transaction) {
    yield LARGE;
    // In the first attempt, this read finds the conflict.
    yield Buffer.from(String((await t.get("nothing")).value));
  }
  await retried((t) => t.files.write("export", exported(t)));
  t.equal((await stored("export")).length, LARGE.length + "undefined".length);
  await retried(async (t) => {
    const stream = new PassThrough();
    const writing = t.files.write("abandoned", stream);
    stream.write("head ");
    stream.end(String((await t.get("nothing")).value));
    await writing;
  });
  t.equal(String(await stored("abandoned")), "head undefined");
});

t.test("a stream from outside the function reaches every path that it is written to", async (t) => {
  const [packed, plain] = [streamOf("this ", "week").pipe(createGzip()), streamOf("plain")];
  await retried(async (t, attempt) => {
    await t.files.write(`outside-${attempt}.gz`, packed);
    for (const path of [`one-${attempt}`, "two"]) await t.folder("site").write(path, plain);
  });
  t.equal(String(gunzipSync(await stored("outside-2.gz"))), "this week");
  t.same(
    ["one-2", "two"].map((path) => readFileSync(join(site, path), "utf8")),
    ["plain", "plain"],
  );
});

t.test("a retry uploads an unchanged buffer once, and still checks what is declared", async (t) => {
  const uploads = new Set<number>();
  await retried((t, attempt) => t.files.write("once", LARGE, { onProgress: () => uploads.add(attempt) }));
  t.same([...uploads], [1]);
  const lying = app.transaction(async (t) => {
    await t.files.write("once", LARGE);
    await t.files.write("twice", LARGE, { size: 1 });
  });
  await t.rejects(lying, { code: "invalid", message: /declared size is 1/ });
});

t.test("a signal ends a stalled stream", async (t) => {
  for (const call of ["write", "stage"]) {
    const stream = new PassThrough();
    stream.write(LARGE);
    const cancel = new AbortController();
    const options = { signal: cancel.signal, onProgress: () => void setImmediate(() => cancel.abort()) };
    const ending = call === "write" ? app.files.write("stalled", stream, options) : app.files.stage(stream, options);
    await t.rejects(ending as Promise<unknown>, { code: "cancelled" }, call);
    if (!stream.closed) await new Promise((resolve) => stream.once("close", resolve));
  }
});

t.test("a server can still answer the request whose upload it has cancelled", async (t) => {
  const server = createServer(async (incoming, response) => {
    const cancel = new AbortController();
    const options = { signal: cancel.signal, onProgress: () => void setTimeout(() => cancel.abort(), 50) };
    response.end(await app.files.write("stalled", incoming, options).catch(({ code }) => code));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const upload = request({ host: "127.0.0.1", port: (server.address() as AddressInfo).port, method: "PUT" });
  upload.write(LARGE);
  const [response] = await once(upload, "response");
  t.equal((await response.toArray()).join(""), "cancelled");
  upload.destroy();
  server.close();
});

t.test("an upload that stalls for longer than the cluster keeps it fails by itself", async (t) => {
  const timers = mock.method(globalThis, "setTimeout");
  const writing = app.files.write("stalled", new PassThrough(), { size: LARGE.length });
  timers.mock.restore();
  const [expire] = timers.mock.calls.filter((call) => call.arguments[1] === UPLOAD_IDLE_MS);
  expire?.arguments[0]();
  await t.rejects(writing, { code: "no-content", message: /delivered nothing for 10 minutes/ });
});

t.test("a stalled write lets later writes of its file go ahead, and is then aborted", async (t) => {
  const stream = new PassThrough();
  const stalled = app.files.write("contested", stream);
  // On a busy machine, the first of these can run out of time.
  await until("a later write commits", () =>
    app.files.write("contested", "later", { deadlineMs: 2000 }).then(Boolean, () => false),
  );
  await t.rejects(stalled, { code: "conflict", message: /a later write of this process went ahead/ });
  t.equal(String(await stored("contested")), "later");
});

t.test("a write that was passed by a failing call still commits, and no rename takes its old content", async (t) => {
  await app.files.write("passed", "old");
  const stream = new PassThrough();
  const slow = app.files.write("passed", stream);
  const hurried = { deadlineMs: 1000 };
  await t.rejects(app.files.rename("passed", "final", hurried), { code: "conflict", message: /earlier writes/ });
  // This call goes ahead after half of its deadline. If it then timed out, it would count as having replaced the slow write.
  await t.rejects(app.files.copy("missing", "passed", { deadlineMs: 8000 }), {
    code: /^(not-found|conflict|abandoned|timeout)$/,
  });
  await t.rejects(app.files.copy("passed", "final", hurried), { code: "conflict", message: /earlier writes/ });
  stream.end("slow");
  await slow;
  t.equal(String(await stored("passed")), "slow");
});

t.test("closing rejects a write whose source has stalled, and ends the source", async (t) => {
  const stream = new PassThrough();
  const begun = deferred();
  stream.write(LARGE);
  const writing = app.files.write("stalled", stream, { onProgress: () => begun.resolve() });
  await begun.promise;
  await app.close();
  await t.rejects(writing, { code: "closed" });
  await until("the stream is destroyed", () => stream.destroyed);
});
