/** The client of etcd: the first writer of an entry wins, and errors say whether a request took effect. */

import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { setImmediate } from "node:timers/promises";
import { etcdAddress } from "../../../../runtime/network/etcd/address.js";
import { EtcdClient } from "../../../../runtime/network/etcd/client.js";
import { newAuthority, serverCertificate } from "../../../contract/certificates.js";
import { timeLimit } from "../../../limits.js";
import { EtcdServer, NO_ETCD } from "../../../servers/etcd-server.js";
import { t } from "../../../tap.js";

t.test("addresses", async (t) => {
  const address = etcdAddress("etcds://me:a%40b@10.0.0.1,10.0.0.2:99/shop");
  t.same(address.members.map(String), ["https://10.0.0.1:2379/", "https://10.0.0.2:99/"]);
  t.match(address, { prefix: "shop/", user: { name: "me", password: "a@b" } });
  t.equal(etcdAddress("etcd://[::1]:5").members[0]?.host, "[::1]:5");
  for (const wrong of ["etcd://", "etcd://a/b/c", "etcd://a,/x", "http://a", "etcd://a?b=1", "etcd://%:1"]) {
    t.throws(() => etcdAddress(wrong), { code: "invalid" }, wrong);
  }
  t.throws(() => etcdAddress("etcd://me:secret@10.0.0.1"), /^(?!.*secret).*etcds/, "a password stays on this computer");
});

t.test("the first writer of an entry wins, also when members are down", { skip: NO_ETCD }, async (t) => {
  const server = await EtcdServer.start(3);
  t.teardown(() => server.stop());
  const clients = [server.client(), server.client(), server.client()];
  t.teardown(() => clients.map((client) => client.close()));
  const all = await Promise.all(clients.map((client, index) => client.claim("a", `word ${index}`)));
  t.equal(new Set(all).size, 1, "all are told the same");
  await server.members[await server.leader()]?.kill();
  const later = await Promise.all(clients.map((client) => client.claim("a", "late", { withinMs: 60_000 })));
  t.same(later, all, "for ever, also after the leader has died");
  const others = server.members.filter((member) => member.isRunning);
  for (const member of others.slice(1)) await member.kill();
  await t.rejects(
    async () => clients[0]?.claim("b", "x", { withinMs: 2000 }),
    { code: "gateway-lost", definite: false },
    "without a quorum nobody knows",
  );
});

t.test("errors say whether a request took effect", async (t) => {
  const asked: string[] = [];
  const silent = createServer((request) => {
    asked.push(String(request.url));
    request.socket.destroy();
  });
  await new Promise<void>((resolve) => silent.listen(0, "127.0.0.1", resolve));
  const { port } = silent.address() as AddressInfo;
  const client = new EtcdClient(`etcd://127.0.0.1:${port}/test`);
  const put = { do: [{ put: "a", value: "1" }] };
  await t.rejects(client.transact(put, { isRepeatable: false }), { code: "gateway-lost", definite: false });
  t.equal(asked.length, 1, "what may have arrived is not sent twice");
  await t.rejects(client.transact(put, { isRepeatable: true, withinMs: 2000 }), { code: "gateway-lost" });
  t.ok(asked.length > 2, "unless a second arrival changes nothing");
  // Nobody listens there any more.
  await new Promise((resolve) => silent.close(resolve));
  await t.rejects(client.transact(put, { isRepeatable: false, withinMs: 200 }), {
    code: "unavailable",
    definite: true,
  });
});

t.test("a refusal stays definite if the process stalls in the backoff until the deadline", async (t) => {
  const busy = createServer((_, response) => {
    response.writeHead(429).end(JSON.stringify({ message: "etcdserver: too many requests", code: 8 }));
  });
  await new Promise<void>((resolve) => busy.listen(0, "127.0.0.1", resolve));
  const client = new EtcdClient(`etcd://127.0.0.1:${(busy.address() as AddressInfo).port}/test`);
  t.teardown(() => busy.close());
  t.teardown(() => client.close());
  const writing = client.transact({ do: [{ put: "a", value: "1" }] }, { isRepeatable: false, withinMs: 2000 });
  const inTime = timeLimit("the request is refused");
  while (client.gateway.breaks === 0 && inTime()) await setImmediate();
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2000);
  await t.rejects(writing, { code: "overloaded", definite: true });
  t.equal(client.gateway.breaks, 1, "it has not tried again");
});

t.test("limits and transactions", { skip: NO_ETCD }, async (t) => {
  const server = await EtcdServer.start();
  t.teardown(() => server.stop());
  const client = server.client();
  t.teardown(() => client.close());
  const many = Array.from({ length: 129 }, (_, index) => ({ put: String(index), value: "" }));
  await t.rejects(client.transact({ do: many }), { code: "too-large", definite: true });
  await client.transact({ do: many.slice(0, 128) });
  const { found, revision } = await client.transact({ do: [{ get: "1", end: "2", limit: 2 }] });
  t.match(found, [{ entries: [{ key: "1" }, { key: "10" }], more: true }]);
  const changed = { key: "1", end: "2", changed: revision };
  t.equal((await client.transact({ if: [changed], do: [{ remove: "1", end: "2" }] })).held, true);
  t.equal(await client.get("1"), undefined);
  t.equal(await client.get("2"), "");
});

t.test("TLS, users and tokens that have ended", { skip: NO_ETCD }, async (t) => {
  const authority = await newAuthority("test");
  const server = await EtcdServer.start(1, { certificate: await serverCertificate(["127.0.0.1"], authority) });
  t.teardown(() => server.stop());
  const ca = authority.certificate;
  const url = (user: string) => server.url().replace("etcd://", `etcds://${user}`);
  const stranger = new EtcdClient(url(""));
  await t.rejects(stranger.get("a"), { code: "unavailable", message: /certificate/ });
  const plain = new EtcdClient(url(""), { ca });
  const ask = (what: string, body: object) => plain.gateway.ask(`/v3/auth/${what}`, body, { isRepeatable: true });
  await ask("user/add", { name: "root", password: "pass:word" });
  await ask("user/grant", { user: "root", role: "root" });
  await ask("enable", {});
  const client = new EtcdClient(url("root:pass%3Aword@"), { ca });
  t.equal(await client.claim("a", "1"), "1");
  await server.members[0]?.restart();
  t.equal(await client.claim("a", "2"), "1", "with a new token, since the server has forgotten the old one");
  const refused = { code: "unauthenticated", next: /password of etcd in the URL/ };
  await t.rejects(new EtcdClient(url("root:wrong@"), { ca }).get("a"), refused);
  await t.rejects(plain.get("a"), refused);
});
