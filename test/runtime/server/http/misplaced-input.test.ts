/** No route that changes something ignores a parameter or a field. */

import { open, serve } from "../../../fixture.js";
import { t } from "../../../tap.js";

type Operation = { parameters?: { name: string; schema?: { const?: string; enum?: string[] } }[] };

const cluster = await open({ temporary: true, replicas: 1, chaos: true });
const serving = await serve(cluster, { port: 0, chaos: true });
t.teardown(() => serving.close().then(cluster.close));

/** Their bodies are values or files, which can have any field. */
const TAKES_ANY_BODY = /^(put \/v1\/(keys|files)|post \/v1\/contents)/;

async function send(method: string, path: string, body?: string, more: Record<string, string> = {}) {
  const headers = { "content-type": "application/json", ...more };
  const response = await fetch(serving.url + path, { method: method.toUpperCase(), headers, body: body ?? null });
  return { status: response.status, text: await response.text() };
}

t.test("each route refuses an unknown parameter and an unknown field", async (t) => {
  const { paths } = JSON.parse((await send("get", "/v1/openapi.json")).text) as {
    paths: Record<string, Record<string, Operation>>;
  };
  const routes = Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, { parameters = [] }]) => ({ path, method, parameters })),
  );
  const writes = routes.filter(({ method, path }) => !["get", "head"].includes(method) && path !== "/v1/snapshot");
  t.ok(writes.length > 40, `${writes.length} routes`);
  for (const { method, path, parameters } of writes) {
    const word = parameters.find(({ name }) => name === "x-ayes")?.schema;
    const headers = word ? { "x-ayes": String(word.const ?? word.enum?.[0]) } : {};
    const [name, target] = [`${method} ${path}`, path.replace(/\{\w+\}/, "n1")];
    t.match(await send(method, `${target}?stray=1`, "{}", headers), { status: 400, text: /stray/ }, name);
    if (TAKES_ANY_BODY.test(name)) continue;
    const body = JSON.stringify({ ...(path.endsWith("validator") && { rule: "always" }), stray: 1 });
    t.match(await send(method, target, body, headers), { status: 400, text: /stray|takes no body/ }, name);
  }
});

t.test("a pause takes an empty body, and no other", async (t) => {
  const isPaused = async () => (await send("get", "/v1/queues")).text.includes("pausedAt");
  await cluster.send("mails", 1);
  t.match(await send("put", "/v1/pauses/mails", '{"paused":false}'), { status: 400 });
  t.equal(await isPaused(), false);
  for (const body of [undefined, "{}", " { }\n", "null"])
    for (const method of ["put", "delete"]) t.match(await send(method, "/v1/pauses/mails", body), { status: 200 });
});

t.test("a mounted dashboard refuses the same", async (t) => {
  const request = new Request("http://localhost/v1/pauses/mails", { method: "PUT", body: '{"paused":false}' });
  t.equal((await cluster.dashboard({ authorize: () => true })(request)).status, 400);
});

t.test("a key is not changed by a request with a condition or a flag that would be ignored", async (t) => {
  await cluster.put("kept", 1);
  t.match(await send("put", "/v1/keys/kept", "2", { "if-none-match": "*" }), { status: 400, text: /with checks/ });
  t.match(await send("delete", "/v1/keys/kept", undefined, { "if-match": '"1"' }), { status: 400 });
  t.match(await send("delete", "/v1/keys/kept?existed=yes"), { status: 400 });
  t.equal((await cluster.get("kept")).value, 1);
  const order = JSON.stringify({ order: "forget", nodes: ["n1"] });
  t.match(await send("post", "/v1/doubt/t1", order, { "x-ayes": "doubt" }), { status: 400, text: /nodes/ });
});
