/** A refused file of a form does not stop the parser, so the request is answered and the other files arrive. */

import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import { createRequire } from "node:module";
import type { Readable } from "node:stream";
import busboy from "busboy";
import { PATIENCE_MS } from "../../../../cli/terminal/polling.js";
import { NO_LIBRARIES } from "../../../oldest/libraries.js";
import { NO_SQLITE } from "../../../servers/sqlite-file.js";
import { type Test, t } from "../../../tap.js";
import { inSqlite, png, Scene } from "./scene.js";

const LIMIT = { maxBytes: 1000 };

/** Resolves with the answer to a form that has files of these sizes. */
async function post(t: Test, listener: RequestListener, sizes: number[]): Promise<string> {
  const [server, body] = [createServer(listener), new FormData()];
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.teardown(() => server.close().closeAllConnections());
  for (const size of sizes) body.append("picture", new Blob([Buffer.alloc(size)]), "a.png");
  const request = { method: "POST", body, signal: AbortSignal.timeout(PATIENCE_MS) };
  return (await fetch(`http://127.0.0.1:${Object(server.address()).port}`, request)).text();
}

t.test("busboy", { skip: NO_SQLITE }, async (t) => {
  const scene = new Scene((await inSqlite(t)).app);
  const listener: RequestListener = (request, response) => {
    const [form, answers] = [busboy({ headers: request.headers }), [] as Promise<unknown>[]];
    form.on("file", (_field, file) => {
      const writing = scene.uploads.write(png, file, LIMIT);
      answers.push(writing.then(({ size }) => size).catch(({ code }) => code));
    });
    request.pipe(form).on("close", async () => response.end(String(await Promise.all(answers))));
  };
  t.equal(await post(t, listener, [1_000_000, 1000, 1001, 7]), "too-large,1000,too-large,7");
});

t.test("multer", { skip: NO_SQLITE || NO_LIBRARIES }, async (t) => {
  const scene = new Scene((await inSqlite(t)).app);
  const multer = createRequire(new URL("../../../../../test/examples/projects/package.json", import.meta.url))(
    "multer",
  );
  type Done = (error: unknown, stored?: object) => void;
  const storage = {
    _handleFile: (_request: unknown, { stream }: { stream: Readable }, done: Done) =>
      scene.uploads.write(png, stream, LIMIT).then((stored) => done(null, stored), done),
    _removeFile: (_request: unknown, { key }: { key?: string }, done: Done) =>
      scene.uploads.discard(key).then(() => done(null), done),
  };
  const listener: RequestListener = (request, response) =>
    multer({ storage }).array("picture")(request, response, (error?: { code: string }) =>
      response.end(error?.code ?? "stored"),
    );
  t.equal(await post(t, listener, [1_000_000, 7]), "too-large");
  t.equal(await post(t, listener, [1000, 7]), "stored");
});
