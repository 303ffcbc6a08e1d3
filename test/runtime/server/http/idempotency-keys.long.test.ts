/** At most one request under an idempotency key commits, and a retry runs as long as none has committed. */

import { execFile } from "node:child_process";
import { randomBytes, randomUUID } from "node:crypto";
import { join as joinPath } from "node:path";
import { promisify } from "node:util";
import Database from "libsql";
import { until } from "../../../../cli/terminal/polling.js";
import { LIMITS } from "../../../../runtime/api/limits.js";
import { deferred } from "../../../../runtime/async/deferred.js";
import { type EtcdUrl, type ReturningCluster, sqlite } from "../../../../runtime/client.js";
import { idAt, newId } from "../../../../runtime/encoding/ids.js";
import { addToken } from "../../../../runtime/server/access/token-desk.js";
import { killHard } from "../../../crash/kill-hard.js";
import { connect, GENEROUS, isHeld, join, open, serve, settled } from "../../../fixture.js";
import { CLIENTS } from "../../../http/clients.js";
import { skipOnWindows } from "../../../requirements.js";
import { gateSample } from "../../../sample.js";
import { EtcdServer, NO_ETCD } from "../../../servers/etcd-server.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { contains, type Test, t } from "../../../tap.js";

type App = Pick<ReturningCluster, "put" | "get" | "del" | "transaction" | "files" | "queue">;
type Headers = Record<string, string>;

const LARGE = randomBytes(200_000);
const DAY_MS = 86_400_000;
const RETAINED = 20;

/** A request of each kind that takes the header. */
const KINDS: Record<string, (name: string) => [method: string, path: string, body?: string]> = {
  put: (name) => ["PUT", `/v1/keys/${name}`, "1"],
  existed: (name) => ["DELETE", `/v1/keys/${name}?existed=true`],
  file: (name) => ["PUT", `/v1/files/${name}`, "text"],
  job: (name) => ["POST", "/v1/jobs/kinds", JSON.stringify({ data: name })],
};

function clientOf(send: (request: Request) => Promise<Response>, url = "http://127.0.0.1", always: Headers = {}) {
  const ask = async (key: string, method: string, path: string, body: string | Buffer | null = null, more = {}) => {
    const headers = { "idempotency-key": key, ...always, ...more };
    const response = await send(new Request(url + path, { method, headers, body }));
    return { status: response.status, body: JSON.parse(await response.text()) };
  };
  const pay = (key: string, account: string, more = {}) => {
    const body = { operations: [{ op: "add", key: account, delta: 10 }], ...GENEROUS, ...more };
    return ask(key, "POST", "/v1/transactions", JSON.stringify(body));
  };
  return { ask, pay };
}

async function served(t: Test, options: Parameters<typeof open>[0]) {
  const cluster = await open({ replicas: 1, ...options });
  const serving = await serve(cluster);
  const close = (): Promise<void> => serving.close().then(() => cluster.close());
  t.teardown(close);
  return { cluster, close, url: serving.url, ...clientOf(fetch, serving.url) };
}

/** Commits until the cluster has dropped the outcomes of all earlier transactions. */
async function forgetOutcomes(cluster: ReturningCluster, idOf: () => string = newId): Promise<void> {
  const id = idOf();
  await cluster.put("filler", 0, { id });
  await until("the cluster has dropped its outcomes", async () => {
    for (let count = 0; count < RETAINED; count += 1) await cluster.put("filler", count, { id: idOf() });
    return (await cluster.outcome(id)).outcome === "expired";
  });
}

const ENGINES: Record<string, (t: Test) => Promise<{ app: App } & ReturnType<typeof clientOf>>> = {
  async "a cluster, with a token for some prefixes"(t) {
    const data = temporaryFolder(t);
    const app = await open({ data, replicas: 1 });
    const { secret } = await addToken(data, { name: "shop", role: "client", prefixes: ["shop/"] });
    const serving = await serve(app);
    t.teardown(() => serving.close().then(() => app.close()));
    return { app, ...clientOf(fetch, serving.url, { authorization: `Bearer ${secret}` }) };
  },
  async "a client of a cluster"(t) {
    const app = await connect((await served(t, { temporary: true })).url as `http://${string}`);
    t.teardown(() => app.close());
    return { app, ...clientOf(app.dashboard({ authorize: () => true })) };
  },
  async SQLite(t) {
    const file = joinPath(temporaryFolder(t), "shop.db");
    const app = await join({ shop: sqlite(() => new Database(file)) });
    t.teardown(() => app.close());
    return { app: app as unknown as App, ...clientOf(app.dashboard({ authorize: () => true })) };
  },
  async etcd(t) {
    const server = await EtcdServer.start();
    const app = await connect(server.url() as EtcdUrl);
    t.teardown(() => app.close().then(() => server.stop()));
    return { app: app as unknown as App, ...clientOf(app.dashboard({ authorize: () => true })) };
  },
};

for (const [name, start] of gateSample(Object.entries(ENGINES))) {
  t.test(`a retry after an abort commits once in ${name}`, { skip: name === "etcd" && NO_ETCD }, async (t) => {
    const { app, ask, pay } = await start(t);
    for (const key of ["payment-7", idAt(Date.now() - 2 * DAY_MS)]) {
      const [account, flag] = [`shop/paid/${key}`, `shop/open/${key}`];
      const retry = () => pay(key, account, { checks: [{ key: flag, is: "exists" }] });
      t.match(await retry(), { status: 409, body: { error: { code: "check-failed" } } });
      await app.put(flag, true);
      const replies = await Promise.all([retry(), retry(), retry()]);
      await app.del(flag);
      const { value, version: txn } = await app.get(account);
      t.match([...replies, await retry()], Array(4).fill({ status: 200, body: { txn } }));
      t.equal(value, 10);
      t.match(await ask(key, "GET", `/v1/transactions/${key}`), { body: { outcome: "committed", txn } });
      t.match(await pay(key, account), { status: 422, body: { error: { code: "id-reused" } } });
    }

    const remove = () => ask("removal", "DELETE", "/v1/files/shop/draft");
    t.match(await remove(), { status: 404 });
    await app.files.write("shop/draft", "one");
    t.match(await remove(), { status: 200 });
    await app.files.write("shop/draft", "two");
    t.match(await remove(), { status: 200 });

    const upload = (key: string, body: Buffer, headers = {}) => ask(key, "PUT", "/v1/files/shop/draft", body, headers);
    for (const key of ["plain", "conditional"]) {
      t.match(await upload(key, LARGE, { "if-none-match": "*" }), { status: 412 });
      const headers = key === "plain" ? {} : { "if-match": `"${(await app.files.stat("shop/draft")).digest}"` };
      const content = Buffer.concat([LARGE, Buffer.from(key)]);
      const { body } = await upload(key, content, headers);
      t.match(await upload(key, content, headers), { status: 200, body: { txn: body.txn } }, key);
      t.match(await upload(key, LARGE, headers), { body: { error: { code: "id-reused" } } }, key);
      t.match(await app.files.stat("shop/draft"), { size: content.length, version: body.txn });
    }

    if (name.includes("token")) return;
    await app.put("shop/old", 1);
    const old = idAt(Date.now() - 2 * DAY_MS);
    for (const _ of ["first", "repeated"])
      t.match(await ask(old, "DELETE", "/v1/keys/shop/old?existed=true"), { status: 200, body: { existed: true } });

    const send = (job: object) => ask("checkout", "POST", "/v1/jobs/mails", JSON.stringify(job));
    t.match(await send({ data: { to: "ann", copies: 1 } }), { status: 200, body: { id: "checkout" } });
    t.match(await send({ data: { copies: 1, to: "ann" } }), { status: 200, body: { id: "checkout" } });
    for (const other of [{ data: { to: "bob" } }, { data: { to: "ann", copies: 1 }, group: "eu" }])
      t.match(await send(other), { status: 422, body: { error: { code: "id-reused" } } });
    t.match(await send({ data: "other", id: "checkout" }), { status: 200 }, "an id in the body only deduplicates");
    t.match(await app.queue("mails").counts(), { waiting: 1 });
    t.match(await app.transaction(() => "ran", { id: "checkout" }), { value: "ran" }, "a handler can use the job's id");
    t.match(await app.put("shop/mailed", 1, { id: "checkout" }), { outcome: "committed" });
    t.match(await send({ data: { to: "ann", copies: 1 } }), { status: 200, body: { id: "checkout" } });

    for (const [first, ofFirst] of Object.entries(KINDS))
      for (const [second, ofSecond] of Object.entries(KINDS)) {
        if (first === second) continue;
        const [key, racing] = [`${first}-${second}`, `${first}-with-${second}`];
        t.match(await ask(key, ...ofFirst(key)), { status: 200 }, key);
        t.match(await ask(key, ...ofSecond(key)), { status: 422, body: { error: { message: contains(key) } } }, key);
        const replies = await Promise.all([ask(racing, ...ofFirst(racing)), ask(racing, ...ofSecond(racing))]);
        t.same(replies.map(({ status }) => status).sort(), [200, 422], racing);
      }
  });
}

t.test("a key outlives an outage, the outcomes of the cluster and a restart", async (t) => {
  const options = { data: temporaryFolder(t), replicas: 2, chaos: true, settings: { retainedOutcomes: RETAINED } };
  const { cluster, pay, close } = await served(t, options);
  const [early, late] = [newId(), newId()];
  for (const key of [early, "early"]) t.match(await pay(key, key, { protocol: "3pc" }), { status: 200 });
  await forgetOutcomes(cluster);
  await cluster.crash("n2", { restart: false });
  await until("n2 is down", () => isHeld(cluster, "n2"));
  t.match(await pay("failed", "failed"), { status: 503, body: { outcome: "aborted" } });
  t.match(await pay("early", "early", { protocol: "2pc" }), { status: 200 }, "under the other protocol");
  await cluster.restart("n2");
  await forgetOutcomes(cluster);
  await close();

  const again = await served(t, options);
  const keys = ["failed", "early", early, late];
  for (const key of [...keys, ...keys]) t.match(await again.pay(key, key), { status: 200 }, key);
  t.match(await again.cluster.read(keys), Array(4).fill({ value: 10 }));
  await again.cluster.crash("c1", { restart: false });
  await until("c1 is down", () => isHeld(again.cluster, "c1"));
  t.match(await again.pay("alone", "alone", { protocol: "3pc" }), { status: 200 }, "three phases need no coordinator");
});

/** A server on which each of these tokens has a client. */
async function withTokens(t: Test, options: Parameters<typeof open>[0] & { data: string }, names: string[]) {
  const { cluster, url } = await served(t, options);
  const clients = [];
  for (const name of names) {
    const { secret } = await addToken(options.data, { name, role: "client" });
    clients.push(clientOf(fetch, url, { authorization: `Bearer ${secret}` }));
  }
  return { cluster, clients };
}

t.test("the keys of different tokens do not meet", async (t) => {
  const { cluster, clients } = await withTokens(t, { data: temporaryFolder(t) }, ["shop", "market"]);
  const jobs = new Set();
  for (const { ask, pay } of clients) {
    t.match(await ask("", "GET", "/v1/transactions/order-1"), { status: 404 });
    for (const _ of ["first", "repeated"]) t.match(await pay("order-1", "paid"), { status: 200 });
    t.match(await ask("", "GET", "/v1/transactions/order-1"), { body: { outcome: "committed" } });
    await cluster.put("draft", 1);
    for (const _ of ["first", "repeated"]) {
      t.match(await ask("draft-1", "DELETE", "/v1/keys/draft?existed=true"), { body: { existed: true } });
      jobs.add((await ask("invoice-1", "POST", "/v1/jobs/invoices", '{"data":1}')).body.id);
    }
    t.equal((await cluster.get("draft")).value, undefined);
  }
  t.equal((await cluster.get("paid")).value, 20);
  t.same(new Set((await cluster.queue("invoices").list()).map(({ id }) => id)), jobs);
  t.equal(jobs.size, 2);
  for (const id of jobs) t.match(await cluster.transaction(() => 7, { id: String(id) }), { value: 7 });
});

for (const replicas of gateSample([1, 2])) {
  t.test(`a key that was an id, as in 0.11.0, is used for every token with ${replicas} replicas`, async (t) => {
    const options = { data: temporaryFolder(t), replicas, settings: { retainedOutcomes: RETAINED } };
    const { cluster, clients } = await withTokens(t, options, ["shop"]);
    const [{ ask, pay }] = clients as [ReturnType<typeof clientOf>];
    const commit = (id: string, how = {}) => cluster.transact([{ op: "add", key: id, delta: 10 }], { id, ...how });
    await commit("dropped");
    await forgetOutcomes(cluster, randomUUID);
    t.match(await cluster.outcome("dropped"), { outcome: "expired", wasUsed: true });
    const known = ["known", "three", newId()];
    for (const key of known) await commit(key, key === "three" ? { protocol: "3pc" } : {});
    await cluster.put("aborted", 1, { id: "aborted", checks: [{ key: "aborted", is: "exists" }] });
    for (const key of known) t.match(await pay(key, key), { status: 200, body: { txn: key } }, key);
    t.match(await pay("known", "other"), { status: 422 });
    t.match(await ask("known", "DELETE", "/v1/keys/known?existed=true"), { status: 422 });
    t.match(await pay("dropped", "dropped"), { status: 504, body: { error: { code: "expired" } } });
    for (const key of ["aborted", "fresh"]) t.match(await pay(key, key), { status: 200 }, key);
    t.match(await cluster.read([...known, "dropped", "aborted", "fresh"]), Array(6).fill({ value: 10 }));

    await cluster.del("fresh", { id: "deleted", existed: true });
    await cluster.put("fresh", 1);
    t.match(await ask("deleted", "DELETE", "/v1/keys/fresh?existed=true"), { status: 200, body: { existed: true } });
    t.equal((await cluster.get("fresh")).value, 1);

    const mails = cluster.queue("mails");
    await mails.send(1, { id: "done" });
    await mails.drain(() => undefined, { keepMs: 0 });
    await mails.send(1, { id: "waiting" });
    t.match(await ask("waiting", "POST", "/v1/jobs/mails", '{"data":2}'), { status: 422 });
    for (const id of ["done", "waiting"])
      t.match(await ask(id, "POST", "/v1/jobs/mails", '{"data":1}'), { status: 200, body: { id } });
    t.match(await mails.counts(), { waiting: 1 });
  });
}

t.test("a key stays known while the coordinator is down, and after tokens are introduced", async (t) => {
  const options = { data: temporaryFolder(t), replicas: 2, chaos: true, protocol: "3pc" } as const;
  const before = await served(t, options);
  const remove = (ask: typeof before.ask) => ask("removal", "DELETE", "/v1/keys/draft?existed=true");
  await before.cluster.put("draft", 1);
  await remove(before.ask);
  await before.close();

  const { cluster, clients } = await withTokens(t, options, ["shop"]);
  const [{ ask, pay }] = clients as [ReturnType<typeof clientOf>];
  await cluster.put("draft", 2);
  t.match(await remove(ask), { status: 200, body: { existed: true } });
  t.equal((await cluster.get("draft")).value, 2);

  await cluster.put("paid", 1, { id: "order", checks: [{ key: "paid", is: "exists" }] });
  await cluster.files.write("page", "one");
  const headers = { "if-match": `"${(await cluster.files.stat("page")).digest}"` };
  const upload = () => ask("upload", "PUT", "/v1/files/page", "two", headers);
  t.match([await pay("order", "paid"), await upload()], [{ status: 200 }, { status: 200 }]);
  await settled(cluster);
  await cluster.crash("c1", { restart: false });
  await until("c1 is down", () => isHeld(cluster, "c1"));
  t.match(await upload(), { status: 200 });
  for (const key of ["order", "upload"])
    t.match(await ask("", "GET", `/v1/transactions/${key}`), { body: { outcome: "committed" } }, key);
});

t.test("a transaction at its limits has room for the record", async (t) => {
  const { cluster, pay } = await served(t, { temporary: true });
  const operations = (length: number) => Array.from({ length }, (_, n) => ({ op: "add", key: `n/${n}`, delta: 1 }));
  const checks = Array.from({ length: LIMITS.checks }, (_, n) => ({ key: `closed/${n}`, is: "absent" }));
  const full = { operations: operations(LIMITS.operations), checks };
  await cluster.put("closed/0", true);
  t.match(await pay("load", "", full), { status: 409 });
  await cluster.del("closed/0");
  for (const _ of ["first", "repeated"]) t.match(await pay("load", "", full), { status: 200 });
  t.equal((await cluster.get("n/0")).value, 1);
  t.match(await pay("more", "", { operations: operations(LIMITS.operations + 1) }), { status: 413 });
});

t.test("a veto is final for its request, and the key is undecided while a retry waits for a lock", async (t) => {
  const { cluster, pay } = await served(t, { temporary: true });
  const [locked, released] = [deferred(), deferred()];
  let votes = 0;
  await cluster.validate("n1", async () => {
    if (++votes !== 2) return votes > 2;
    locked.resolve();
    return released.promise.then(() => true);
  });
  t.match(await pay("order", "paid"), { body: { error: { code: "vetoed" } } });
  const holder = cluster.put("paid", 1);
  await locked.promise;
  const retry = pay("order", "paid");
  await until("the key is undecided", async () => (await cluster.outcome("order")).outcome === "undecided");
  released.resolve();
  t.match(await Promise.all([holder, retry]), [{ outcome: "committed" }, { status: 200 }]);
  t.equal((await cluster.get("paid")).value, 11);
});

t.test("a key whose use cannot be looked up in time is unknown", { skip: skipOnWindows("SIGSTOP") }, async (t) => {
  const { cluster, pay } = await served(t, { temporary: true, replicas: 2, hosts: "processes", chaos: true });
  await cluster.pause("c1");
  // A plain lookup waits for its own deadline, which is longer.
  const lookup = cluster.outcome("order-7").then(String, String);
  const reply = await Promise.race([pay("order-7", "paid", { deadlineMs: 1500 }), lookup]);
  t.match(reply, { status: 504, body: { outcome: "unknown", txn: "order-7" } });
});

t.test("curl commits each request once while replicas are killed", { skip: CLIENTS.curl.skip }, async (t) => {
  const { cluster, url } = await served(t, { temporary: true, replicas: 2, hosts: "processes" });
  const keys: string[] = [];
  let rivals = 0;
  let isKilling = true;
  const pay = (key: string): Promise<unknown> => {
    const operations = ["total", `paid/${key}`].map((account) => ({ op: "add", key: account, delta: 1 }));
    const request = ["-H", `Idempotency-Key: ${key}`, "-d", JSON.stringify({ operations }), `${url}/v1/transactions`];
    // These are curl's ordinary retries: after 503 and 504, but not after 409.
    return promisify(execFile)("curl", ["-sS", "--fail-with-body", "--retry", "60", "--retry-delay", "1", ...request]);
  };
  const client = async (number: number): Promise<void> => {
    for (let count = 0; isKilling; count += 1) {
      const key = number % 2 ? newId() : `payment-${number}-${count}`;
      keys.push(key);
      await Promise.all([pay(key), pay(key)]);
    }
  };
  const rival = async (): Promise<void> => {
    while (isKilling) {
      const { outcome } = await cluster.update<number>("total", (total = 0) => total + 1);
      if (outcome === "committed") rivals += 1;
    }
  };
  const kill = async (): Promise<void> => {
    for (const node of ["n1", "n2", "n1"]) {
      const count = keys.length;
      await until("the clients make progress", () => keys.length > count + 4);
      await killHard(await cluster.status(), node);
      await until(`${node} is back`, async () => (await cluster.put("probe", 1)).outcome === "committed");
    }
  };
  const killing = kill().finally(() => {
    isKilling = false;
  });
  await Promise.all([killing, rival(), ...[0, 1, 2, 3].map(client)]);
  await settled(cluster);
  t.match(await cluster.read(keys.map((key) => `paid/${key}`)), Array(keys.length).fill({ value: 1 }));
  t.equal((await cluster.get("total")).value, keys.length + rivals);
});
