/** A client that swagger-typescript-api generates from the OpenAPI document works, and gets only responses that the document describes. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { transform } from "esbuild";
import { generateApi } from "swagger-typescript-api";
import { open, serve } from "../fixture.js";
import { Answers } from "../fuzz/http-answers.js";
import { temporaryFolder } from "../storage/folder.js";
import { t } from "../tap.js";

const cluster = await open({ temporary: true, replicas: 1 });
const serving = await serve(cluster);
t.teardown(() => serving.close().then(cluster.close));

const published = await (await fetch(`${serving.url}/v1/openapi.json`)).text();
const { files } = await generateApi({ spec: JSON.parse(published), output: false, silent: true });
const module = join(temporaryFolder(t), "client.mjs");
writeFileSync(module, (await transform(files[0]?.fileContent ?? "", { loader: "ts" })).code);
const { Api } = await import(pathToFileURL(module).href);

const answers = new Answers(JSON.parse(published));
const routes = Object.keys(JSON.parse(published).paths);

async function judgedFetch(url: string, init: RequestInit): Promise<Response> {
  const response = await fetch(url, init);
  const { pathname: path } = new URL(url);
  const route = routes.find((route) => new RegExp(`^${route.replace(/\{\w+\}/, ".+")}$`).test(path)) ?? "";
  const [type, text] = [response.headers.get("content-type") ?? "", await response.clone().text()];
  answers.judge({ route, method: init.method ?? "", path }, { status: response.status, type, text });
  return response;
}

const { v1: client } = new Api({ baseUrl: serving.url, customFetch: judgedFetch });
const GENEROUS = { deadlineMs: 60_000 };
/** The generated client rejects with the response, whose parsed body is in `error`. */
const failure = (call: Promise<unknown>) => call.catch(({ status, error }) => ({ status, ...error }));

t.test("keys", async (t) => {
  const { data: put } = await client.putKey("users/ann", { age: 31 }, GENEROUS);
  t.match((await client.readKey("users/ann", GENEROUS)).data, { value: { age: 31 }, version: put.txn });
  await client.putAnyKey({ key: '["accounts",5]', ...GENEROUS }, 70);
  const { data: page } = await client.scan({ prefix: '["accounts"]', ...GENEROUS });
  t.match(page.entries, [{ key: ["accounts", 5], value: 70 }]);
  t.match((await client.deleteKey("users/ann", { existed: true, ...GENEROUS })).data, { existed: true });
  t.match(await failure(client.readKey("users/ann", GENEROUS)), { status: 404, error: { code: "not-found" } });
});

t.test("transactions", async (t) => {
  const operations = [{ op: "add", key: "stock", delta: 5 }];
  t.match((await client.transact({ id: "t-1", operations, ...GENEROUS })).data, { outcome: "committed", txn: "t-1" });
  t.match((await client.readOutcome("t-1")).data, { outcome: "committed" });
  const refused = client.transact({ operations, checks: [{ key: "stock", is: "absent" }], ...GENEROUS });
  t.match(await failure(refused), { status: 409, outcome: "aborted", why: { code: "check-failed" } });
  const reused = client.transact({ id: "t-1", operations: [{ op: "del", key: "stock" }], ...GENEROUS });
  t.match(await failure(reused), { status: 422, error: { code: "id-reused" } });
  t.equal((await cluster.get("stock")).value, 5);
});

t.test("jobs", async (t) => {
  const once = { headers: { "idempotency-key": "mail-7" } };
  const { data: sent } = await client.sendJob("mails", { data: { order: 7 } }, once);
  t.match(await failure(client.sendJob("mails", { data: { order: 8 } }, once)), { status: 422 });
  const { data: claimed } = await client.takeJobs({ queue: "mails", limit: 5, waitMs: 60_000 });
  t.match(claimed.jobs, [{ id: sent.id, data: { order: 7 }, attempt: 1 }]);
  await client.finishJobWithResult(encodeURIComponent(claimed.jobs[0].ticket), { result: "sent" });
  t.same((await client.readJobResult("mails", { id: sent.id })).data, { id: sent.id, result: "sent" });
});
