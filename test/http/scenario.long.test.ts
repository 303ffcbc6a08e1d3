/** One scenario with the JDK's `HttpClient`, Python's `urllib` and curl, directly and through HAProxy and nginx. */

import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { until } from "../../cli/terminal/polling.js";
import { findOwnerTokenAt } from "../../runtime/network/owner-token.js";
import { addToken } from "../../runtime/server/access/token-desk.js";
import { connect, GENEROUS, open, serve, settled } from "../fixture.js";
import { gateSample } from "../sample.js";
import { temporaryFolder } from "../storage/folder.js";
import { type Test, t } from "../tap.js";
import { CLIENTS, type Client } from "./clients.js";
import { blockOf, PROXIES } from "./proxies.js";

const folder = temporaryFolder(t);
const cluster = await open({ temporary: true, replicas: 2 });
const serving = await serve(cluster);
t.teardown(() => serving.close().then(cluster.close));

const entrances: Record<string, string> = { "no proxy": serving.url };
for (const [name, { skip, start }] of Object.entries(PROXIES)) {
  if (skip) t.test(name, { skip }, () => undefined);
  else {
    const proxy = await start(serving.url);
    t.teardown(proxy.stop);
    entrances[name] = proxy.url;
  }
}

type Options = { query?: object; headers?: Record<string, string>; body?: unknown };
type Ask = ReturnType<typeof askWith>;
const output = join(folder, "output");
const CONTENT = randomBytes(3_000_000);
let token = "";

function askWith(client: Client, base: string) {
  return async (method: string, path: string, { query = {}, headers = {}, body }: Options = {}) => {
    const file = body === undefined ? undefined : join(folder, "body");
    if (file) writeFileSync(file, body instanceof Buffer ? body : JSON.stringify(body));
    writeFileSync(output, "");
    const status = await client.send({
      ...{ method, url: base + path, body: file, output },
      query: Object.fromEntries(Object.entries(query).map(([name, value]) => [name, String(value)])),
      headers: { authorization: `Bearer ${token}`, ...headers },
    });
    const bytes = readFileSync(output);
    return { status, body: bytes.subarray(0, 2).toString() === '{"' ? JSON.parse(bytes.toString()) : bytes };
  };
}

const STEPS: Record<string, (t: Test, ask: Ask, name: string) => Promise<void>> = {
  async "writes and reads keys"(t, ask, name) {
    for (const key of [name, `${name}//b`, `${name}/50% é+?#`, `${name}/%41`]) {
      const path = `/v1/keys/${key.split("/").map(encodeURIComponent).join("/")}`;
      t.match(await ask("PUT", path, { query: GENEROUS, body: { key } }), { status: 200 });
      t.same((await cluster.get(key)).value, { key });
      t.match(await ask("GET", path, { query: GENEROUS }), { status: 200, body: { key, value: { key } } });
    }
    t.match(await ask("DELETE", `/v1/keys/${name}`, { query: GENEROUS }), { status: 200 });
    t.match(await ask("GET", `/v1/keys/${name}`, { query: GENEROUS }), { status: 404 });
  },
  async "meets a conflict"(t, ask, name) {
    await cluster.validate("n2", { rule: "person" });
    const first = cluster.put(name, "first", { id: `${name}-first` });
    const isWaiting = async () => (await cluster.ballots("n2")).length > 0 && (await cluster.locks()).length > 0;
    await until("the first write has locked the key", isWaiting);
    const second = await ask("PUT", `/v1/keys/${name}`, { query: { ...GENEROUS, id: `${name}-second` }, body: 2 });
    t.match(second, { status: 409, body: { error: { code: "conflict" } } });
    await cluster.castVote(`${name}-first`, "n2", true);
    t.match(await first, { outcome: "committed" });
    // The rule changes last. Otherwise the second write could lock the key at n2, where the first has no lock before its vote.
    await cluster.validate("n2", { rule: "always" });
  },
  async "repeats a transaction"(t, ask, name) {
    await cluster.put(name, 0);
    const body = { ...GENEROUS, operations: [{ op: "add", key: name, delta: 10 }] };
    for (const _ of ["first", "repeated"])
      t.match(await ask("POST", "/v1/transactions", { headers: { "Idempotency-Key": name }, body }), { status: 200 });
    t.equal((await cluster.get(name)).value, 10);
  },
  async "pages through array keys"(t, ask, name) {
    const keys = [2, 10, "a b+c", "é", "z&y=x"].map((part) => [name, part]);
    await cluster.transact([...keys, [`${name}!`, 1]].map((key) => ({ op: "put", key, value: 1 })));
    const found = [];
    for (let query = { prefix: JSON.stringify([name]), limit: 2 }; query && found.length < 10;) {
      const { body } = await ask("GET", "/v1/scan", { query: { ...query, ...GENEROUS } });
      found.push(...body.entries.map(({ key }: { key: unknown }) => key));
      query = body.next;
    }
    t.same(found, (await cluster.keys({ prefix: [name] })).keys);
    t.equal(found.length, keys.length);
  },
  async "uploads and downloads a file"(t, ask, name) {
    t.match(await ask("PUT", `/v1/files/${name}`, { query: GENEROUS, body: CONTENT }), { status: 200 });
    const { status, body } = await ask("GET", `/v1/files/${name}`, { query: GENEROUS });
    t.same([status, CONTENT.equals(body)], [200, true]);
  },
  async "follows a watch"(t, ask, name) {
    const watching = ask("GET", "/v1/watch", { query: { prefix: JSON.stringify([name, "watched"]) } });
    await until("the watch has started", () => readFileSync(output, "utf8").includes("id: "));
    await cluster.put([name, "watched", 1], "é");
    const event = /^data: (.*)/m.exec(String((await watching).body))?.[1];
    t.match(JSON.parse(event ?? "{}"), { changes: [{ key: [name, "watched", 1], value: "é" }] });
  },
  async "works a job"(t, ask, name) {
    t.match(await ask("POST", `/v1/jobs/${name}`, { body: { id: "7", data: 20 } }), { status: 200 });
    const [job] = (await ask("POST", "/v1/tickets", { body: { queue: name, waitMs: 60_000 } })).body.jobs;
    t.match(await ask("POST", `/v1/tickets/${job.ticket}`, { body: { result: job.data + 1 } }), { status: 200 });
    t.match(await ask("GET", `/v1/results/${name}`, { query: { id: "7" } }), { status: 200, body: { result: 21 } });
  },
};

t.test("the manual's Python program prints what the page shows", { skip: CLIENTS.Python.skip }, async (t) => {
  const page = "docs/reference/http.md";
  const { stdout } = await promisify(execFile)("python3", ["-c", blockOf(page, "python", serving.url)]);
  t.equal(stdout, blockOf(page, "text", ""));
});

t.test("a proxy does not pass the owner's access on to its clients", async (t) => {
  for (const url of Object.values(entrances))
    t.equal((await fetch(`${url}/v1/session`)).status, url === serving.url ? 200 : 401, url);
});

t.test("the ETag of a download is good for if-match through each proxy", async (t) => {
  const owner = { authorization: `Bearer ${findOwnerTokenAt(new URL(serving.url))?.token}` };
  for (const entrance of Object.values(entrances)) {
    const url = `${entrance}/v1/files/page.html?deadlineMs=${GENEROUS.deadlineMs}`;
    const put = (headers = {}) =>
      fetch(url, {
        method: "PUT",
        body: entrance.repeat(10),
        headers: { "content-type": "text/html", ...owner, ...headers },
      });
    await put();
    const etag = (await fetch(url, { headers: owner })).headers.get("etag");
    t.equal((await put({ "if-match": etag })).status, 200, entrance);
  }
});

t.test("connect works through each proxy, and a stranger does not get in", async (t) => {
  token = (await addToken((await cluster.status()).data, { name: "app", role: "client" })).secret;
  for (const url of Object.values(entrances)) {
    await until("the server has read the token", async () => (await fetch(`${url}/v1/status`)).status === 401);
    const app = await connect(url, { token });
    t.match(await app.put("linked", url), { outcome: "committed" });
    await app.close();
  }
});

// In the gate, each step runs once with each client and once with each entrance.
for (const [clientPlace, [clientName, { skip, start }]] of Object.entries(CLIENTS).entries())
  t.test(clientName, { skip }, async (t) => {
    const client = start(folder);
    t.teardown(client.close);
    for (const [place, [entrance, url]] of Object.entries(entrances).entries())
      for (const [step, run] of gateSample(Object.entries(STEPS), { stride: 3, first: clientPlace + place }))
        await t.test(`${step} with ${entrance}`, async (t) => {
          await settled(cluster);
          await run(t, askWith(client, url), `${clientName}-${entrance.replace(" ", "-")}`);
        });
  });
