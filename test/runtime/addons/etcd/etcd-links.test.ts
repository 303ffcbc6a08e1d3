/** Requests to etcd on slow links and with silent members. Each proxy stands for a member, so no election takes part in a result. */

import { randomBytes } from "node:crypto";
import { until } from "../../../../cli/terminal/polling.js";
import { entriesOf } from "../../../../runtime/addons/etcd/export.js";
import { deferred } from "../../../../runtime/async/deferred.js";
import { EtcdClient } from "../../../../runtime/network/etcd/client.js";
import { membersAt } from "../../../../runtime/network/etcd/members.js";
import { connect, GENEROUS } from "../../../fixture.js";
import { repeatedAfterStalls } from "../../../limits.js";
import { EtcdProxy, type EtcdRequest } from "../../../servers/etcd-proxy.js";
import { EtcdServer, NO_ETCD } from "../../../servers/etcd-server.js";
import { FaultProxy, slowLink } from "../../../servers/fault-proxy.js";
import { type Test, t } from "../../../tap.js";

const REPEATED = { isRepeatable: true, withinMs: GENEROUS.deadlineMs };
const SILENCE = { trouble: "silence", isLate: false } as const;

async function proxied(t: Test, server: EtcdServer, prefix: string) {
  const found = await EtcdProxy.before(server.url(prefix));
  t.teardown(() => found.proxy.close());
  return found;
}

/** Two members. `silence` makes the member silent that gets the next request, and returns the requests that each member gets. */
async function twoMembers(t: Test, server: EtcdServer, prefix: string) {
  const proxies = [(await proxied(t, server, prefix)).proxy, (await proxied(t, server, prefix)).proxy];
  const silence = () => {
    const seen = { silent: [] as string[], other: [] as string[] };
    let silent: EtcdProxy | undefined;
    for (const proxy of proxies) {
      proxy.fault = ({ path }) => {
        silent ??= proxy;
        seen[proxy === silent ? "silent" : "other"].push(path);
        return proxy === silent ? SILENCE : undefined;
      };
    }
    return seen;
  };
  const hosts = proxies.map(({ options }) => `127.0.0.1:${options.port}`).join(",");
  return { url: `etcd://${hosts}/${prefix}` as const, silence };
}

t.test("etcd", { skip: NO_ETCD }, async (t) => {
  const server = await EtcdServer.start();
  t.teardown(() => server.stop());
  // These tests mostly wait.
  t.jobs = 8;

  t.test("after a request has timed out, the next request goes to another member", async (t) => {
    const { url, silence } = await twoMembers(t, server, "next");
    const client = new EtcdClient(url);
    t.teardown(() => client.close());
    const seen = silence();
    await t.rejects(client.transact({ do: [{ get: "a" }] }, { isRepeatable: false, withinMs: GENEROUS.deadlineMs }), {
      code: "unavailable",
    });
    await client.transact({ do: [{ get: "a" }] }, REPEATED);
    t.equal(seen.silent.length, 1);
  });

  t.test("a large request leaves a silent member", async (t) => {
    const { url, silence } = await twoMembers(t, server, "large");
    const client = new EtcdClient(url);
    t.teardown(() => client.close());
    silence();
    // The slowest link would need longer than the deadline for this request.
    const put = { put: "a", value: "x".repeat(1_000_000) };
    t.match(await client.transact({ do: [put] }, { isRepeatable: true, withinMs: 60_000 }), { held: true });
  });

  t.test("a large request leaves a connection that a firewall has dropped, although its member answers", async (t) => {
    const { proxy, url } = await proxied(t, server, "dropped");
    const client = new EtcdClient(url);
    t.teardown(() => client.close());
    let tries = 0;
    proxy.fault = ({ steps }) => (steps.includes("put a") && ++tries === 1 ? SILENCE : undefined);
    // The slowest link would need longer than the deadline for this request.
    const put = { put: "a", value: "x".repeat(1_000_000) };
    t.match(await client.transact({ do: [put] }, { isRepeatable: true, withinMs: 60_000 }), { held: true });
    t.ok(tries > 1);
  });

  t.test("a transfer is repeated even if its first try has outlasted the time for all tries", async (t) => {
    const once = async () => {
      const { url, silence } = await twoMembers(t, server, "transfer");
      const client = new EtcdClient(url);
      t.teardown(() => client.close());
      silence();
      const how = { isRepeatable: true, isTransfer: true, withinMs: 1900 };
      return client.transact({ do: [{ get: "a" }] }, how).then(({ held }) => held, String);
    };
    t.equal(await repeatedAfterStalls(once, (result) => result === true), true);
  });

  t.test("the heartbeat of an idle process leaves a silent member", async (t) => {
    const { url, silence } = await twoMembers(t, server, "idle");
    await using _app = await connect(url, { log: () => undefined });
    const seen = silence();
    await until("the other member gets a heartbeat", () => seen.other.includes("/v3/lease/keepalive"));
    t.same(seen.silent, ["/v3/lease/keepalive"]);
  });

  t.test("a write with an idempotency key commits after the lease of its process has expired", async (t) => {
    await using app = await connect(server.url("expired"));
    const client = server.client("expired");
    t.teardown(() => client.close());
    const { found } = await client.transact({ do: [{ get: "programs/", end: "programs0" }] }, REPEATED);
    await client.gateway.ask("/v3/lease/revoke", { ID: found[0]?.entries[0]?.lease }, REPEATED);
    t.match(await app.transact([{ op: "add", key: "paid", delta: 5 }], { id: "payment" }), { outcome: "committed" });
    t.equal((await app.get("paid")).value, 5);
  });

  // At this rate, the value takes more than seven seconds.
  const [value, bitsPerSecond] = ["x".repeat(220_000), 320_000];
  const slowUrl = async (t: Test, prefix: string) => {
    const proxy = await FaultProxy.to(Number(new URL(server.url()).port));
    proxy.rule = slowLink(bitsPerSecond);
    t.teardown(() => proxy.close());
    return `etcd://127.0.0.1:${proxy.options.port}/${prefix}` as const;
  };

  for (const action of [{ put: "up", value }, { get: "down" }]) {
    t.test(`a slow ${"put" in action ? "request" : "response"} is not given up while it moves`, async (t) => {
      const [near, far] = [server.client("slow"), new EtcdClient(await slowUrl(t, "slow"))];
      t.teardown(() => [near.close(), far.close()]);
      await near.transact({ do: [{ put: "down", value }] }, REPEATED);
      const once = () =>
        far.transact({ do: [action] }, { ...REPEATED, isRepeatable: false }).then(({ held }) => held, String);
      t.equal(await repeatedAfterStalls(once, (result) => result === true), true);
    });
  }

  t.test("a watch receives a change that takes longer than the check of its stream", async (t) => {
    await using near = await connect(server.url("watch"));
    await using far = await connect(await slowUrl(t, "watch"));
    const { position: since } = await near.changes();
    await near.put("report", value);
    const { events } = await far.changes({ since, ...GENEROUS });
    t.ok(events[0]?.changes[0]?.value === value);
  });

  t.test("a process has four chunks in flight, and keys do not wait for them", async (t) => {
    const { proxy, url } = await proxied(t, server, "chunks");
    await using app = await connect(url);
    const [chunks, headers, released] = [new Set<string>(), new Set<string>(), deferred<undefined>()];
    proxy.fault = ({ steps }) => {
      for (const step of steps) if (/^put .*content-header/.test(step)) headers.add(step);
      const chunk = steps.find((step) => /^put .*chunk\//.test(step));
      return chunk === undefined ? undefined : chunks.add(chunk) && released.promise;
    };
    const uploads = Array.from({ length: 7 }, (_, index) => app.files.write(`${index}`, randomBytes(70_000)));
    await until("all uploads have begun", () => headers.size === 7 && chunks.size >= 4);
    t.match(await app.put("tea", 1), { outcome: "committed" });
    t.equal((await app.get("tea")).value, 1);
    t.equal(chunks.size, 4);
    released.resolve(undefined);
    t.same(new Set((await Promise.all(uploads)).map(({ outcome }) => outcome)), new Set(["committed"]));
  });

  t.test("the pages of an export are shorter for large values", async (t) => {
    const { proxy, url } = await proxied(t, server, "export");
    await using app = await connect(server.url("export"));
    for (let index = 0; index < 8; index += 1) await app.put(`${index}`, "x".repeat(400_000));
    const limits: number[] = [];
    proxy.fault = ({ body }: EtcdRequest) => void limits.push(Number(/"limit":"(\d+)"/.exec(body)?.[1]));
    const [client, keys] = [new EtcdClient(url), [] as unknown[]];
    t.teardown(() => client.close());
    for await (const { key } of entriesOf(client)) keys.push(key);
    t.same(keys, [..."01234567"]);
    t.equal(Math.max(...limits), 3);
  });

  t.test("a member that refuses its status, or cannot log a user in, is not unreachable", async (t) => {
    const { proxy, url } = await proxied(t, server, "status");
    const ask = () => membersAt(url.replace("//", "//shop:secret@"), {});
    const members = () => repeatedAfterStalls(ask, ([member]) => member?.state !== "unreachable");
    proxy.fault = ({ path }) => (path === "/v3/auth/authenticate" ? SILENCE : undefined);
    t.match(await members(), [{ name: "m0", state: "leader", alarms: [], quotaBytes: 2 ** 31 }]);
    proxy.fault = ({ path }) => (path === "/v3/maintenance/status" ? { trouble: "denied", isLate: false } : undefined);
    t.match(await members(), [{ name: "m0", state: "running" }]);
  });
});
