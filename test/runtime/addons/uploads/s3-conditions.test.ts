/** The conditions of deletions and of large uploads, against a server that answers as AWS does. */

import { once } from "node:events";
import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { S3Client } from "@aws-sdk/client-s3";
import { s3 } from "../../../../runtime/client.js";
import { configOf } from "../../../servers/s3-servers.js";
import { NO_SQLITE } from "../../../servers/sqlite-file.js";
import { type Test, t } from "../../../tap.js";
import { takeWarning } from "../jobs/warnings.js";
import { inSqlite, png } from "./scene.js";

const LARGE = Buffer.alloc(8 * 2 ** 20 + 1);
type Answer = [status: number, headers?: Record<string, string>, body?: string];

async function bucket(t: Test, answer: (request: IncomingMessage) => Answer, parameters = {}) {
  const server = createServer(async (request, response) => {
    await request.toArray();
    const [status, headers, body] = answer(request);
    response.writeHead(status, { connection: "close", ...headers }).end(body);
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const { app } = await inSqlite(t);
  t.teardown(() => server.close());
  const client = new S3Client(configOf(`http://127.0.0.1:${(server.address() as AddressInfo).port}`));
  return { app, uploads: app.uploads("pictures", s3(client, { bucket: "shop", parameters })) };
}

t.test("a deletion of a file that S3 does not describe fails", { skip: NO_SQLITE }, async (t) => {
  const { app, uploads } = await bucket(t, ({ method, url }) => {
    if (method === "HEAD") return [403];
    return url?.includes("missing") ? [404, {}, "<Error><Code>NoSuchKey</Code></Error>"] : [412];
  });
  await uploads.replace(["hidden.png", "missing.png"], []);
  await uploads.sweep();
  await takeWarning('cannot delete the file "hidden.png"');
  const { waiting, running } = await app.queue("ayes-uploads.pictures").counts();
  t.equal(waiting + running, 1, "only the deletion of the missing file is done");
});

t.test("a file is the same after its bucket has got versioning", { skip: NO_SQLITE }, async (t) => {
  const [head, deleted] = [{ etag: '"a"', "last-modified": new Date(0).toUTCString() }, [] as unknown[]];
  const { app, uploads } = await bucket(t, ({ method, headers }) => {
    if (method === "DELETE") deleted.push(headers["if-match"]);
    return [method === "DELETE" ? 204 : 200, head];
  });
  await app.queue("ayes-uploads.pictures").pause();
  await uploads.delete("a.png");
  Object.assign(head, { "x-amz-version-id": "null" });
  await app.queue("ayes-uploads.pictures").resume();
  await uploads.sweep();
  t.same(deleted, ['"a"']);
});

t.test(
  "a large upload obeys its conditions, and refuses a digest that S3 would not check",
  { skip: NO_SQLITE },
  async (t) => {
    const conditions: unknown[] = [];
    const answer = ({ method, url, headers }: IncomingMessage): Answer => {
      if (method === "POST" && url?.includes("uploadId")) conditions.push(headers["if-none-match"]);
      return [200, { etag: '"a"' }, method === "PUT" ? "" : '<Result><UploadId>1</UploadId><ETag>"a"</ETag></Result>'];
    };
    const { uploads } = await bucket(t, answer, { IfNoneMatch: "*" });
    await uploads.write(png, LARGE, { parameters: { ContentMD5: undefined } });
    for (const name of ["ContentMD5", "ChecksumSHA256"]) {
      const parameters = { [name]: "AAAA" };
      await uploads.write(png, "small", { parameters });
      await t.rejects(uploads.write(png, LARGE, { parameters }), { code: "invalid", message: new RegExp(name) });
    }
    t.same(conditions, ["*"]);
  },
);
