/** At most one request under an idempotency key commits, and a retry runs as long as none has committed. */

import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join as joinPath } from "node:path";
import { promisify } from "node:util";
import Database from "libsql";
import { until } from "../../../../cli/terminal/polling.js";
import { deferred } from "../../../../runtime/async/deferred.js";
import { type EtcdUrl, type ReturningCluster, sqlite } from "../../../../runtime/client.js";
import { idAt, newId } from "../../../../runtime/encoding/ids.js";
import { addToken } from "../../../../runtime/server/access/token-desk.js";
import { killHard } from "../../../crash/kill-hard.js";
import { connect, GENEROUS, isHeld, join, open, serve, settled } from "../../../fixture.js";
import { CLIENTS } from "../../../http/clients.js";
import { EtcdServer, NO_ETCD } from "../../../servers/etcd-server.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { type Test, t } from "../../../tap.js";

type App = Pick<ReturningCluster, "put" | "get" | "del" | "outcome" | "files" | "queue">;
type Headers = Record<string, string>;

const LARGE = randomBytes(200_000);
const DAY_MS = 86_400_000;
const RETAINED = 20;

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
async function forgetOutcomes(cluster: ReturningCluster): Promise<void> {
  const id = newId();
  await cluster.put("filler", 0, { id });
  await until("the cluster has dropped its outcomes", async () => {
    for (let count = 0; count < RETAINED; count += 1) await cluster.put("filler", count, { id: newId() });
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

for (const [name, start] of Object.entries(ENGINES)) {
  t.test(`a retry after an abort commits once in ${name}`, { skip: name === "etcd" && NO_ETCD }, async (t) => {
    const { app, ask, pay } = await start(t);
    for (const key of ["payment-7", idAt(Date.now() - 2 * DAY_MS)]) {
      const [account, flag] = [`shop/paid/${key}`, `shop/open/${key}`];
      const retry = () => pay(key, account, { checks: [{ key: flag, is: "exists" }] });
      t.match(await retry(), { status: 409, body: { txn: key, error: { code: "check-failed" } } });
      await app.put(flag, true);
      const replies = await Promise.all([retry(), retry(), retry()]);
      await app.del(flag);
      const { value, version: txn } = await app.get(account);
      t.match([...replies, await retry()], Array(4).fill({ status: 200, body: { txn } }));
      t.equal(value, 10);
      t.match(await app.outcome(key), { outcome: "committed", txn });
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
  });
}

t.test("a key outlives an outage, the outcomes of the cluster and a restart", async (t) => {
  const options = { data: temporaryFolder(t), replicas: 2, chaos: true, settings: { retainedOutcomes: RETAINED } };
  const { cluster, pay, close } = await served(t, options);
  const [early, late] = [newId(), newId()];
  t.match(await pay(early, early), { status: 200, body: { txn: early } });
  t.match(await pay("early", "early"), { status: 200, body: { txn: "early" } });
  await cluster.crash("n2", { restart: false });
  await until("n2 is down", () => isHeld(cluster, "n2"));
  t.match(await pay("failed", "failed"), { status: 503, body: { outcome: "aborted" } });
  t.match(await cluster.outcome("failed"), { outcome: "aborted" });
  await cluster.restart("n2");
  await forgetOutcomes(cluster);
  for (const key of ["failed", late]) t.match(await pay(key, key), { status: 200 }, key);
  await forgetOutcomes(cluster);
  await close();

  const again = await served(t, options);
  for (const key of ["failed", early, late]) t.match(await again.pay(key, key), { status: 200 }, key);
  t.match(await again.pay("early", "early"), { status: 504, body: { error: { code: "expired" } } });
  t.match(await again.cluster.read(["failed", "early", early, late]), Array(4).fill({ value: 10 }));
});

t.test("a key that 0.8.0 has committed does not run again", async (t) => {
  const options = { data: temporaryFolder(t), settings: { retainedOutcomes: RETAINED } };
  const before = await served(t, options);
  // That release makes the key the id of the request, and its folder lacks this file.
  const commit = (id: string) => before.cluster.transact([{ op: "add", key: id, delta: 10 }], { id });
  rmSync(joinPath(options.data, "keys-since"));
  const dropped = ["dropped", newId()];
  for (const key of dropped) await commit(key);
  await forgetOutcomes(before.cluster);
  const known = ["known", newId()];
  for (const key of known) await commit(key);
  await before.close();

  const { cluster, pay, close } = await served(t, options);
  for (const key of known) t.match(await pay(key, key), { status: 200, body: { txn: key } });
  for (const key of dropped) t.match(await pay(key, key), { status: 504, body: { error: { code: "expired" } } });
  const event = newId();
  await forgetOutcomes(cluster);
  t.match(await pay(event, event), { status: 504 }, "a fast clock may have made this ULID before the upgrade");
  await close();

  const file = joinPath(options.data, "keys-since");
  writeFileSync(file, String(Number(readFileSync(file, "utf8")) - 3_600_000));
  const later = await served(t, options);
  t.match(await later.pay(event, event), { status: 200 }, "a ULID from an hour after the upgrade is opaque");
  t.match(await later.cluster.read([...dropped, ...known, event]), Array(5).fill({ value: 10 }));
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
