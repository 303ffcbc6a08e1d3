/** A standard header that asks for a guarantee gets it, or the write does not commit. */

import { createHash, randomBytes } from "node:crypto";
import { request } from "node:http";
import { join as joinPath } from "node:path";
import { gzipSync } from "node:zlib";
import Database from "libsql";
import { sqlite } from "../../../../runtime/client.js";
import { GENEROUS, join, open, serve } from "../../../fixture.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";

const cluster = await open({ temporary: true, replicas: 2, chaos: true });
const serving = await serve(cluster, { chaos: true });
const file = joinPath(temporaryFolder(t), "shop.db");
const database = await join({ shop: sqlite(() => new Database(file)) });
t.teardown(() => serving.close().then(() => Promise.all([cluster.close(), database.close()])));

type Headers = Record<string, string>;
type Body = string | Buffer | undefined;
const replyOf = async (response: Response) => ({ status: response.status, body: JSON.parse(await response.text()) });
const requestOf = (method: string, path: string, headers: Headers, body: Body) =>
  new Request(serving.url + path, { method, headers, body: body ?? null });
const toServer = async (method: string, path: string, headers: Headers = {}, body?: Body) =>
  replyOf(await fetch(requestOf(method, path, headers, body)));
const toDatabase: typeof toServer = async (method, path, headers = {}, body) =>
  replyOf(await database.dashboard({ authorize: () => true })(requestOf(method, path, headers, body)));
const PAYMENT = JSON.stringify({ operations: [{ op: "add", key: "paid", delta: 10 }] });
const LARGE = randomBytes(200_000);

for (const [name, app, ask] of [
  ["a cluster's server", cluster, toServer],
  ["the dashboard of a database", database as unknown as typeof cluster, toDatabase],
] as const) {
  t.test(`a repeated request with an idempotency key changes nothing in ${name}`, async (t) => {
    const sizeOf = async () => (await app.files.list({ prefix: "f" })).files[0]?.size;
    const ofKey = (key: string | string[]) => ({
      later: () => app.put(key, 7),
      see: async () => (await app.get(key)).value,
    });
    const ofFile = { later: () => app.files.write("f", "later"), see: sizeOf };
    const cases = [
      ["PUT", "/v1/keys/a?ttlMs=600000", "1", ofKey("a")],
      ["DELETE", "/v1/keys/a", undefined, ofKey("a")],
      ["PUT", '/v1/keys?key=["a"]', "1", ofKey(["a"])],
      ["DELETE", '/v1/keys?key=["a"]', undefined, ofKey(["a"])],
      ["PUT", "/v1/files/f", "small", ofFile],
      ["PUT", "/v1/files/f", LARGE, ofFile],
      ["DELETE", "/v1/files/f", undefined, ofFile],
      ["POST", "/v1/transactions", PAYMENT, ofKey("paid")],
      [
        "POST",
        "/v1/jobs/mails",
        '{"data":1}',
        { later: () => app.send("mails", 2), see: () => app.queue("mails").counts() },
      ],
    ] as const;
    await app.put("paid", 0);
    for (const [index, [method, path, body, { later, see }]] of cases.entries()) {
      const key = `key-${index}`;
      const first = await ask(method, path, { "idempotency-key": key }, body);
      t.match(
        first,
        { status: 200, body: path.includes("jobs") ? { id: key } : { outcome: "committed" } },
        `${method} ${path}`,
      );
      await later();
      const before = await see();
      t.match(await ask(method, path, { "idempotency-key": `"${key}"` }, body), {
        status: 200,
        body: { txn: first.body.txn },
      });
      t.same(await see(), before);
    }
    const reused = await ask("PUT", "/v1/keys/other", { "idempotency-key": "key-0" }, "2");
    t.match(reused, { status: 422, body: { error: { code: "id-reused" } } });
  });

  t.test(`a repeated conditional upload gets its first answer in ${name}`, async (t) => {
    const { body } = await ask("PUT", "/v1/files/draft", {}, "one");
    const headers = { "idempotency-key": "second-draft", "if-match": body.etag };
    const { txn } = (await ask("PUT", "/v1/files/draft", headers, LARGE)).body;
    t.match(await ask("PUT", "/v1/files/draft", headers, LARGE), { status: 200, body: { txn } });
    t.match(await ask("PUT", "/v1/files/draft", headers, "three"), { body: { error: { code: "id-reused" } } });
    t.match(await ask("PUT", "/v1/files/draft", { "if-match": body.etag }, LARGE), { status: 412 });
    const { size, digest } = await app.files.stat("draft");
    t.equal(size, LARGE.length);

    const remove = () => ask("DELETE", "/v1/files/draft", { "idempotency-key": "no-draft", "if-match": `"${digest}"` });
    for (const _ of ["first", "repeated"]) t.match(await remove(), { status: 200 });
    await app.files.write("draft", "later");
    t.match(await ask("PUT", "/v1/files/draft", headers, LARGE), { status: 200, body: { txn } }, "after a later write");
    t.match(await remove(), { status: 200 });
    t.match(await app.files.stat("draft"), { size: 5 });
  });

  t.test(`a body with another digest than declared is not stored in ${name}`, async (t) => {
    const hash = (algorithm: string, body: Body) => createHash(algorithm).update(body ?? "");
    const forms: ((body: Body) => Headers)[] = [
      (body) => ({ "content-digest": `sha-256=:${hash("sha256", body).digest("base64")}:` }),
      (body) => ({ "content-digest": `crc32c=:AAAAAA==:, sha-512=:${hash("sha512", body).digest("base64")}:` }),
      (body) => ({ "repr-digest": `sha-512=:${hash("sha512", body).digest("base64")}:` }),
      (body) => ({ digest: `SHA=${hash("sha1", body).digest("base64")}` }),
      (body) => ({ "content-md5": hash("md5", body).digest("base64") }),
      (body) => ({ "content-md5": hash("md5", body).digest("hex") }),
    ];
    const writes = [
      ["PUT", "/v1/keys/digested", "1"],
      ["POST", "/v1/transactions", PAYMENT],
      ["POST", "/v1/jobs/mails", '{"data":1}'],
      ["PUT", "/v1/files/small", "small"],
      ["PUT", "/v1/files/large", LARGE],
      ["POST", "/v1/contents", LARGE],
    ] as const;
    const state = async () => [(await app.scan({})).entries, await app.files.list(), await app.queue("mails").counts()];
    for (const form of forms)
      for (const [method, path, body] of writes) {
        const before = await state();
        const refused = { status: 400, body: { error: { message: /digest/ } } };
        t.match(await ask(method, path, form("other"), body), refused, `${path} ${Object.keys(form(""))}`);
        t.same(await state(), before);
        t.ok((await ask(method, path, form(body), body)).status < 300);
      }
  });
}

t.test("any form of an idempotency key works, and an id in the request wins", async (t) => {
  await cluster.put("paid", 0);
  const keys = ["x".repeat(255), "y".repeat(255), "caf\u00c3\u0089", '"a \\"b\\"";v=1', '"unclosed', "a\tb"];
  for (const key of [...keys, ...keys])
    t.match(await toServer("POST", "/v1/transactions", { "idempotency-key": key }, PAYMENT), { status: 200 }, key);
  t.equal((await cluster.get("paid")).value, 10 * keys.length);
  t.match(await cluster.outcome('a "b"'), { outcome: "committed" });
  for (const value of ["1", "2"])
    t.match(await toServer("PUT", "/v1/keys/a", { "idempotency-key": "" }, value), { status: 200 });
  t.match(await toServer("PUT", "/v1/keys/a?id=own", { "idempotency-key": "k" }, "1"), { body: { txn: "own" } });
  const retried = await toServer("POST", "/v1/retries", { "idempotency-key": "k" }, '{"queue":"mails"}');
  t.match(retried, { status: 200 }, "it does not select a job");
});

t.test("concurrent puts with idempotency keys all commit, as they do without the header", async (t) => {
  const put = (index: number) =>
    toServer(
      "PUT",
      `/v1/keys/hot?deadlineMs=${GENEROUS.deadlineMs}`,
      index % 3 ? { "idempotency-key": `rush-${index}` } : {},
      String(index),
    );
  const replies = await Promise.all(Array.from({ length: 60 }, (_, index) => put(index % 30)));
  t.same(new Set(replies.map(({ status }) => status)), new Set([200]));
  t.equal(new Set(replies.map(({ body }) => body.txn)).size, 40, "each of the 20 keys is one transaction");
});

t.test("every route that cannot check a precondition refuses it", async (t) => {
  const { paths } = (await toServer("GET", "/v1/openapi.json")).body;
  const writes = Object.keys(paths)
    .flatMap((path) => Object.keys(paths[path]).map((method) => ({ path, method })))
    .filter(({ method, path }) => method !== "get" && !/^\/v1\/(snapshot|files)/.test(path));
  t.ok(writes.length > 40);
  for (const { method, path } of writes) {
    const parameters: { name: string; schema: { enum: string[] } }[] = paths[path][method].parameters ?? [];
    const word = parameters.find(({ name }) => name === "x-ayes")?.schema.enum[0] ?? "1";
    const conditions: Headers[] = [{ "if-match": '"1"' }, { "if-unmodified-since": new Date(0).toUTCString() }];
    if (method !== "post" || !/^\/v1\/(contents|jobs)/.test(path)) conditions.push({ "if-none-match": "*" });
    for (const condition of conditions) {
      const headers = { "content-type": "application/json", "x-ayes": word, ...condition };
      const reply = await toServer(method.toUpperCase(), path.replace(/\{\w+\}/, "n1"), headers, "{}");
      t.match(reply, { status: 400, body: { error: { message: /the header if-/ } } }, `${method} ${path}`);
    }
  }
  t.match(await toServer("PUT", "/v1/schedules/reports", { "if-match": "*" }, '{"pattern":"0 3 * * *"}'), {
    status: 400,
  });
});

t.test("a precondition that holds whenever the write succeeds is accepted", async (t) => {
  t.match(await toServer("POST", "/v1/jobs/once", { "if-none-match": "*" }, '{"id":"1"}'), { status: 200 });
  t.match(await toServer("DELETE", "/v1/jobs/once?id=1", { "if-match": "*" }), { status: 200 });
  const tomorrow = new Date(Date.now() + 86_400_000).toUTCString();
  for (const headers of [{ "if-none-match": '"cached"' }, { "if-unmodified-since": tomorrow }])
    t.match(await toServer("POST", "/v1/transactions", headers, PAYMENT), { status: 200 });
});

t.test("a part of a value does not replace the value", async (t) => {
  const headers = (range: string) => ({ "content-type": "application/octet-stream", "content-range": range });
  t.match(await toServer("PUT", "/v1/keys/bytes", headers("bytes 0-3/4"), "abcd"), { status: 200 });
  for (const range of ["bytes 2-3/4", "bytes 0-1/4", "bytes 0-1/*"])
    t.match(await toServer("PUT", "/v1/keys/bytes", headers(range), "xy"), { status: 400 });
  t.equal(Buffer.from((await cluster.get<Uint8Array>("bytes")).value ?? []).toString(), "abcd");
});

t.test("a digest in a trailer counts, and a transfer coding is not stored", async (t) => {
  const put = (path: string, headers: Headers, body: Buffer, trailers: Headers = {}) =>
    new Promise((resolve, reject) => {
      const sent = request(serving.url + path, { method: "PUT", headers, agent: false }).on("error", reject);
      sent.on("response", (response) => resolve(response.resume().statusCode)).write(body);
      sent.addTrailers(trailers);
      sent.end();
    });
  const digest = (text: string) => ({
    "content-digest": `sha-256=:${createHash("sha256").update(text).digest("base64")}:`,
  });
  const bytes = { "content-type": "application/octet-stream" };
  for (const path of ["/v1/keys/trailed", "/v1/files/trailed"]) {
    const headers = { ...bytes, trailer: "Content-Digest" };
    t.equal(await put(path, headers, Buffer.from("1"), digest("2")), 400);
    t.equal(await put(path, { ...bytes, "transfer-encoding": "gzip, chunked" }, gzipSync("1")), 415);
    t.match(await toServer("GET", path), { status: 404 });
    t.equal(await put(path, headers, Buffer.from("1"), digest("1")), 200);
  }
});

t.test("a mounted dashboard ignores an offer to upgrade", async (t) => {
  const offer = { connection: "Upgrade, HTTP2-Settings", upgrade: "h2c", "http2-settings": "AAMAAABk" };
  t.match(await toDatabase("PUT", "/v1/keys/offered", offer, "7"), { status: 200 });
  t.equal((await database.get("offered")).value, 7);
});
