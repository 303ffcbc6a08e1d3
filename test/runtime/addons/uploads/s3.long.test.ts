/** Uploads in real buckets of MinIO and SeaweedFS. */

import { createHash, randomBytes } from "node:crypto";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import {
  CreateMultipartUploadCommand,
  GetObjectCommand,
  HeadObjectCommand,
  PutObjectCommand,
  S3Client,
} from "@aws-sdk/client-s3";
import { getSignedUrl } from "@aws-sdk/s3-request-presigner";
import { until } from "../../../../cli/terminal/polling.js";
import { type ReturningStore, s3, type Uploads } from "../../../../runtime/client.js";
import { sample } from "../../../sample.js";
import { FaultProxy } from "../../../servers/fault-proxy.js";
import { configOf, NO_S3, S3_KINDS, S3Server } from "../../../servers/s3-servers.js";
import { NO_SQLITE, openSqlite } from "../../../servers/sqlite-file.js";
import { contains, type Test, t } from "../../../tap.js";
import { takeWarning } from "../jobs/warnings.js";
import { expire, gated, inSqlite, jobsOf, NOT_KEPT, png } from "./scene.js";

const PART = 8 * 2 ** 20;
const LARGE = randomBytes(2 * PART + 1);
const digest = (bytes: Uint8Array = Buffer.alloc(0)): string => createHash("md5").update(bytes).digest("hex");

type Setting = {
  server: S3Server;
  proxy: FaultProxy;
  app: ReturningStore;
  file: string;
  Bucket: string;
  uploads: Uploads;
};

const CASES: Record<string, (t: Test, setting: Setting) => Promise<void>> = {
  async "files of all sizes keep their bytes, type and parameters"(t, { server, app, Bucket }) {
    const parameters = { CacheControl: "immutable", ChecksumAlgorithm: "SHA256" };
    for (const options of [{ bucket: Bucket }, { bucket: Bucket, parameters }]) {
      const uploads = app.uploads("sizes", s3(server.client, options));
      for (const size of "parameters" in options ? [1, PART + 1] : [0, PART, LARGE.length]) {
        const bytes = LARGE.subarray(0, size);
        const source = [bytes.subarray(0, 1000), bytes.subarray(1000)];
        const written = await uploads.write((id) => `grün & 100%/${id}+?.png`, source, { type: "image/png" });
        await uploads.keep(written.key);
        const stored = await server.client.send(new GetObjectCommand({ Bucket, Key: written.key }));
        t.same(
          [written.size, digest(await stored.Body?.transformToByteArray()), stored.ContentType, stored.CacheControl],
          [size, digest(bytes), "image/png", options.parameters?.CacheControl],
        );
        await uploads.delete(written.key);
      }
      await uploads.sweep();
    }
    t.same(await server.keys(Bucket), []);
  },

  async "a deletion spares the next file of its key, and deletes an unchanged file"(
    t,
    { server, app, Bucket, uploads },
  ) {
    const put = (Key: string, Body: string) => server.client.send(new PutObjectCommand({ Bucket, Key, Body }));
    const queue = app.queue(`ayes-uploads.${uploads.name}`);
    await queue.pause();
    for (const key of ["rewritten", "unchanged"]) await put(key, "old");
    await app.transaction((transaction) => uploads.replace(["rewritten", "unchanged"], [], { transaction }));
    await uploads.delete("new");
    for (const key of ["rewritten", "new"]) await put(key, "new");
    await queue.resume();
    await uploads.sweep();
    t.same([await server.keys(Bucket), (await queue.counts()).waiting], [["new", "rewritten"], 0]);
  },

  async "a file has parameters of its own, and a Blob its type"(t, { server, Bucket, uploads }) {
    for (const size of [1, PART + 1]) {
      const blob = new Blob([LARGE.subarray(0, size)], { type: "image/gif" });
      const { key } = await uploads.write(png, blob, { parameters: { ContentDisposition: "attachment" } });
      const head = await server.client.send(new HeadObjectCommand({ Bucket, Key: key }));
      t.match(head, { ContentType: "image/gif", ContentDisposition: "attachment", ContentLength: size });
    }
    await t.rejects(uploads.write(png, "", { parameters: { Key: "other" } }), { code: "invalid" });
    const { key } = await uploads.reserve(png, { maxBytes: 1 });
    await server.client.send(new PutObjectCommand({ Bucket, Key: key, Body: "12" }));
    await t.rejects(uploads.keep(key), { code: "too-large" });
  },

  async "a deletion goes to the endpoint of its call, or to the newest client with its id"(
    t,
    { server, proxy, app, Bucket },
  ) {
    proxy.rule = ({ cut }) => ({ request: cut });
    for (const id of [undefined, "shared"]) {
      const over = (url: string) => app.uploads("pictures", s3(new S3Client(configOf(url)), { bucket: Bucket, id }));
      const [broken, working] = [over(proxy.url), over(server.endpoint)];
      await server.client.send(new PutObjectCommand({ Bucket, Key: "a.png", Body: "" }));
      await (id ? broken : working).delete("a.png");
      await broken.sweep();
      t.same(await server.keys(Bucket), []);
    }
  },

  async "a write reads at most two parts ahead of the server"(t, { proxy, uploads }) {
    let [received, lead] = [0, 0];
    proxy.rule = () => ({
      request(chunk, forward) {
        received += chunk.length;
        forward(chunk);
      },
    });
    function* large(): Generator<Uint8Array> {
      for (let read = 0; read < 4 * PART; read += PART / 8) {
        lead = Math.max(lead, read - received);
        yield LARGE.subarray(0, PART / 8);
      }
    }
    t.equal((await uploads.write(png, large())).size, 4 * PART);
    t.ok(lead <= 2 * PART, `the source was ${lead} bytes ahead`);
  },

  async "tiny chunks take little more memory than their bytes"(t, { server, Bucket, uploads }) {
    setFlagsFromString("--expose-gc");
    const [bytes, heap] = [LARGE.subarray(0, 50_000), [] as number[]];
    function* trickle(): Generator<Uint8Array> {
      for (let start = 0; start < bytes.length; start += 1) {
        if (start === 10_000 || start === bytes.length - 1) {
          runInNewContext("gc")();
          heap.push(process.memoryUsage().heapUsed);
        }
        yield bytes.subarray(start, start + 1);
      }
    }
    const { key } = await uploads.write(png, trickle());
    const grown = Number(heap[1]) - Number(heap[0]);
    t.ok(grown < 2_000_000, `40,000 chunks have taken ${grown} bytes`);
    const stored = await server.client.send(new GetObjectCommand({ Bucket, Key: key }));
    t.equal(digest(await stored.Body?.transformToByteArray()), digest(bytes));
  },

  async "a reserved key is kept only once its signed URL was used"(t, { server, app, Bucket, uploads, file }) {
    const [{ key }, { key: late }] = [await uploads.reserve(png), await uploads.reserve(png)];
    const signer = new S3Client({ ...configOf(server.endpoint), requestChecksumCalculation: "WHEN_REQUIRED" });
    const upload = async (Key: string): Promise<void> => {
      const url = await getSignedUrl(signer, new PutObjectCommand({ Bucket, Key }));
      t.equal((await fetch(url, { method: "PUT", body: "picture" })).status, 200);
    };
    await t.rejects(uploads.keep(key), NOT_KEPT);
    await upload(key);
    const [transaction, written] = [openSqlite(file), await uploads.write(png, "")];
    transaction.exec("pragma busy_timeout = 60000; begin immediate");
    t.throws(() => uploads.keep(key, { transaction }), { code: "invalid", message: /synchronous/ });
    void uploads.keep(written.key, { transaction });
    transaction.exec("commit");
    await uploads.keep(key);
    await expire(app, uploads, "not-kept");
    await upload(late);
    await t.rejects(uploads.keep(late), NOT_KEPT);
    await expire(app, uploads, "repeated");
    t.same(await server.keys(Bucket), [key, written.key].sort());
  },

  async "a key cannot lead to another folder or bucket"(t, { server, Bucket, uploads }) {
    await server.client.send(new PutObjectCommand({ Bucket, Key: "a.png", Body: "" }));
    for (const bad of ["../probe/probe", "a/./b", "..\\probe\\probe", "mine/..\\a.png", "a.png/", "a.png\\", "/"])
      await t.rejects(uploads.delete(bad), { code: "invalid" }, bad);
    for (const foreign of ["/b.png", "c\\b..png"]) await uploads.delete(foreign);
    await uploads.sweep();
    t.same([await server.keys(Bucket), await server.keys("probe")], [["a.png"], ["probe"]]);
  },

  async "a multipart upload declares the checksum that its parts have"(t, { proxy, app, Bucket }) {
    for (const requestChecksumCalculation of ["WHEN_SUPPORTED", "WHEN_REQUIRED"] as const) {
      const seen = new Set<string>();
      proxy.rule = () => ({
        request(chunk, forward) {
          for (const text of ["x-amz-checksum-algorithm: CRC32", "x-amz-checksum-crc32: "])
            if (chunk.includes(text)) seen.add(text);
          forward(chunk);
        },
      });
      const client = new S3Client({ ...configOf(proxy.url), requestChecksumCalculation });
      await app.uploads("sums", s3(client, { bucket: Bucket })).write(png, LARGE.subarray(0, PART + 1));
      t.equal(seen.size, requestChecksumCalculation === "WHEN_SUPPORTED" ? 2 : 0);
    }
  },

  async "the clean-up aborts the multipart uploads of its key, and no others"(t, { server, proxy, app, Bucket }) {
    // S3 lists the uploads of all keys with the prefix, but the servers of these tests may list only those of the key itself.
    const [client, longer] = [new S3Client(configOf(proxy.url)), [] as object[]];
    client.middlewareStack.add((next, { commandName }) => async (request) => {
      const response = await next(request);
      const output = response.output as { Uploads?: object[] };
      if (commandName === "ListMultipartUploadsCommand") output.Uploads = [...(output.Uploads ?? []), ...longer];
      return response;
    });
    const uploads = app.uploads("listed", s3(client, { bucket: Bucket }));
    const [{ source, reached }, controller] = [gated(LARGE.subarray(0, PART + 1)), new AbortController()];
    let key = "";
    const writing = uploads.write((id) => (key = png(id)), source, { signal: controller.signal });
    await reached;
    t.equal(await server.unfinished(Bucket, key), 1);
    longer.push(await server.client.send(new CreateMultipartUploadCommand({ Bucket, Key: `${key}.foreign` })));
    controller.abort();
    await t.rejects(writing, { code: "cancelled" });
    await expire(app, uploads);
    t.equal(await server.unfinished(Bucket, `${key}.foreign`), 1);
    t.ok((await server.unfinished(Bucket, key)) <= Number(await listsPrefixes(server, Bucket, key)));
  },

  async "a lost response leaves no upload next to a kept file"(t, { server, proxy, Bucket, uploads }) {
    let isLost = false;
    proxy.rule = ({ cut }) => ({
      response(chunk, forward) {
        if (isLost || !chunk.includes("InitiateMultipartUploadResult")) return forward(chunk);
        isLost = true;
        cut();
      },
    });
    const { key } = await uploads.write(png, LARGE.subarray(0, PART + 1));
    await uploads.keep(key);
    t.same([isLost, await server.unfinished(Bucket, key), await server.keys(Bucket)], [true, 0, [key]]);
  },

  async "an outage fails writes and keeps, and only delays a deletion"(t, { server, proxy, app, Bucket, uploads }) {
    await server.client.send(new PutObjectCommand({ Bucket, Key: "foreign.png", Body: "old" }));
    const { key } = await uploads.write(png, "new");
    proxy.rule = ({ cut }) => ({ request: cut });
    proxy.cut();
    await t.rejects(uploads.keep(key), { code: "store-away", message: contains(Bucket) });
    await t.rejects(uploads.write(png, ""), { code: "store-away" });
    await uploads.delete("foreign.png");
    await takeWarning(`cannot delete the file "foreign.png" in bucket "${Bucket}"`);
    proxy.rule = () => ({});
    await uploads.keep(key);
    await until("no deletion is left", async () => {
      await expire(app, uploads);
      return (await jobsOf(app, uploads)).length === 0;
    });
    t.same(await server.keys(Bucket), [key]);
  },

  async "close hands back a deletion that hangs"(t, { proxy, app, uploads, file }) {
    let isReached = false;
    proxy.rule = () => ({ request: () => (isReached = true) });
    await uploads.delete("hangs.png");
    await until("the deletion has begun", () => isReached);
    await app.close();
    t.match(openSqlite(file).prepare("select state, attempt from ayes_jobs").all(), [{ state: "waiting", attempt: 0 }]);
  },
};

/** Whether the server would also list the upload of a longer key. */
async function listsPrefixes(server: S3Server, bucket: string, key: string): Promise<boolean> {
  return (await server.unfinished(bucket, `${key}.`)) > 0;
}

for (const kind of sample(S3_KINDS)) {
  t.test(kind, { skip: NO_S3 || NO_SQLITE }, async (t) => {
    const server = await S3Server.start(kind);
    t.teardown(() => server.stop());
    for (const [name, run] of Object.entries(CASES)) {
      await t.test(name, async (t) => {
        const [proxy, Bucket, { app, file }] = [
          await FaultProxy.to(server.port),
          await server.bucket(),
          await inSqlite(t),
        ];
        t.teardown(() => proxy.close());
        const uploads = app.uploads("pictures", s3(new S3Client(configOf(proxy.url)), { bucket: Bucket }));
        await run(t, { server, proxy, app, file, Bucket, uploads });
      });
    }
    if (kind === "MinIO") await t.test("encryption, and requests that are refused", (t) => checkRefusals(t, server));
  });
}

async function checkRefusals(t: Test, server: S3Server): Promise<void> {
  const [{ app }, bucket] = [await inSqlite(t), await server.bucket()];
  const uploads = app.uploads("secret", s3(server.client, { bucket, parameters: { ServerSideEncryption: "AES256" } }));
  for (const size of [1, PART + 1]) {
    const { key } = await uploads.write(png, LARGE.subarray(0, size));
    const head = await server.client.send(new HeadObjectCommand({ Bucket: bucket, Key: key }));
    t.equal(head.ServerSideEncryption, "AES256");
  }
  const credentials = { accessKeyId: "nobody", secretAccessKey: "has-no-rights" };
  const denied = app.uploads("denied", s3(new S3Client({ ...configOf(server.endpoint), credentials }), { bucket }));
  await t.rejects(denied.keep((await denied.reserve(png)).key), NOT_KEPT, "403 can stand for a missing object");
  await t.rejects(denied.write(png, ""), { code: "store-refused" });
  await app.uploads("misspelled", s3(server.client, { bucket: "missing" })).delete("a.png");
  await takeWarning('cannot delete the file "a.png" in bucket "missing"');
  t.throws(() => s3(server.client, { bucket, parameters: { Key: "a" } }), { code: "invalid" });
  t.throws(() => s3({} as S3Client, { bucket }), { code: "invalid" });
}
