/** What etcd, or something before it, says in trouble is never taken for a proof that nothing was written. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { poll, until } from "../../../../cli/terminal/polling.js";
import type { EtcdUrl } from "../../../../runtime/client.js";
import { EtcdClient } from "../../../../runtime/network/etcd/client.js";
import { connect, givenUpWhen } from "../../../fixture.js";
import { withGrowingDeadline } from "../../../limits.js";
import { EtcdProxy, TROUBLES } from "../../../servers/etcd-proxy.js";
import { EtcdServer, NO_ETCD } from "../../../servers/etcd-server.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { type Test, t } from "../../../tap.js";

async function linked(t: Test, options?: Parameters<typeof EtcdServer.start>[1]) {
  const server = await EtcdServer.start(1, options);
  const { proxy, url } = await EtcdProxy.before(server.url());
  const shop = await connect(url);
  t.teardown(async () => {
    await shop.close();
    proxy.close();
    await server.stop();
  });
  return { server, proxy, shop };
}

/** Runs a write of `sum` until its deadline, while each of its commits meets the fault. A second commit shows that the first was answered. */
function troubled<T>(
  proxy: EtcdProxy,
  fault: ReturnType<EtcdProxy["fault"]>,
  write: (deadlineMs: number) => Promise<T>,
): Promise<T> {
  return withGrowingDeadline(2000, async (deadlineMs) => {
    let commits = 0;
    proxy.fault = ({ steps }) => {
      if (!steps.includes("put data/sum")) return undefined;
      commits += 1;
      return fault;
    };
    const result = await write(deadlineMs);
    proxy.fault = () => undefined;
    return commits > 1 ? result : undefined;
  });
}

t.test("answers that are not etcd's own", { skip: NO_ETCD }, async (t) => {
  const { proxy, shop } = await linked(t);
  for (const trouble of TROUBLES.filter((trouble) => trouble !== "silence")) {
    let count = 0;
    proxy.fault = ({ steps }) => {
      if (!steps.includes("put data/sum")) return undefined;
      count += 1;
      return count < 3 ? { trouble, isLate: count === 2 } : undefined;
    };
    const before = Number((await shop.get("sum")).value ?? 0);
    t.match(await shop.transact([{ op: "add", key: "sum", delta: 1 }]), { outcome: "committed" }, trouble);
    t.equal((await shop.get("sum")).value, before + 1, "asked for until etcd answers, and done once");
    t.equal(count, 3);
  }
  const lost = await troubled(proxy, { trouble: "504", isLate: true }, (deadlineMs) =>
    shop.put("sum", "lost", { deadlineMs }),
  );
  t.match(lost, { outcome: "unknown", why: { detail: /status 504.*proxy/ } });
  t.match(await shop.outcome("txn" in lost ? lost.txn : ""), { outcome: "committed" });
  proxy.fault = ({ steps }) => (steps.includes("put data/sum") ? { trouble: "busy", isLate: false } : undefined);
  // A request that is still on its way at the deadline has an unknown outcome.
  const busy = await poll(
    () => shop.put("sum", 0, { deadlineMs: 1000 }),
    ({ outcome }) => outcome !== "unknown",
  );
  t.match(busy, { outcome: "aborted", why: { code: "overloaded" } });
  const refused = await troubled(proxy, { trouble: "503", isLate: false }, (deadlineMs) =>
    shop.put("sum", "refused", { deadlineMs }),
  );
  t.match(refused, { outcome: "unknown" });
  t.match(await shop.outcome("txn" in refused ? refused.txn : ""), { outcome: "aborted" });
  t.equal((await shop.get("sum")).value, "lost");
});

t.test("an id that is sent again after a lost answer", { skip: NO_ETCD }, async (t) => {
  const { server, proxy, shop } = await linked(t);
  const other = await connect(server.url());
  t.teardown(() => other.close());
  const order = { op: "add", key: "sum", delta: 1 } as const;
  const checks = [{ key: "sum", is: "absent" } as const];
  proxy.fault = ({ steps }) => (steps.includes("put data/sum") ? { trouble: "cut", isLate: true } : undefined);
  const lost = await givenUpWhen(
    async () => (await other.get("sum")).value === 1,
    (options) => shop.transact([order], { id: "order 1", checks, ...options }),
  );
  t.match(lost, { outcome: "unknown" });
  proxy.fault = () => undefined;
  for (const store of [shop, other]) {
    const again = await store.transact([order], { id: "order 1", checks });
    t.match(again, { outcome: "committed" }, "though its own commit has made the check fail");
  }
  t.match(await other.transact([order], { id: "order 2", checks }), { outcome: "aborted" });
  const repeated = { outcome: "aborted", why: { code: "repeated" } };
  t.match(await shop.transact([order], { id: "order 2" }), repeated, "an abort stays one, too");
  t.equal((await shop.get("sum")).value, 1);
});

for (const hours of [0, 2]) {
  t.test(`a program that sleeps ${hours} hours after a lost answer`, { skip: NO_ETCD }, async (t) => {
    const { server, proxy, shop } = await linked(t);
    const client = server.client();
    t.teardown(() => client.close());
    let hasArrived = false;
    // Nothing comes back once the sum has arrived, for longer than this program counts as alive.
    proxy.fault = ({ steps }) => {
      hasArrived ||= steps.includes("put data/sum");
      return hasArrived ? { trouble: "cut", isLate: steps.includes("put data/sum") } : undefined;
    };
    const adding = shop.transact([{ op: "add", key: "sum", delta: 1 }], { deadlineMs: 60_000 });
    await until("others take it for dead", async () => {
      const { found } = await client.transact({ do: [{ get: "programs/", end: "programs0" }] });
      return hasArrived && found[0]?.entries.length === 0;
    });
    const clock = Date.now;
    t.teardown(() => Object.assign(Date, { now: clock }));
    Date.now = () => clock() + hours * 3_600_000;
    if (hours > 0) await client.transact({ do: [{ remove: "decisions/", end: "decisions0" }] });
    proxy.fault = () => undefined;
    const outcome = hours === 0 ? "committed" : "unknown";
    t.match(await adding, { outcome }, "it hears what has become of it, as long as that is known");
    t.equal((await shop.get("sum")).value, 1, "and does not do it again");
  });
}

t.test("a write that goes over the quota is done, and told as this, too", { skip: NO_ETCD }, async (t) => {
  const { proxy, shop } = await linked(t);
  for (const isLate of [false, true]) {
    proxy.fault = ({ steps }) => (steps.includes("put data/sum") ? { trouble: "full", isLate } : undefined);
    const result = await shop.put("sum", `${isLate}`);
    t.match(result, isLate ? { outcome: "committed" } : { outcome: "aborted", why: { code: "disk-full" } });
    t.equal((await shop.get("sum")).value, isLate ? "true" : undefined);
  }
});

t.test("a token that is too old", { skip: NO_ETCD }, async (t) => {
  const key = join(temporaryFolder(t), "key");
  writeFileSync(key, "a secret of this test");
  const { server, shop: stranger } = await linked(t, {
    settings: { "auth-token": `jwt,sign-method=HS256,priv-key=${key},ttl=10m` },
  });
  const client = server.client();
  const ask = (what: string, body: object) => client.gateway.ask(`/v3/auth/${what}`, body, { isRepeatable: true });
  await ask("user/add", { name: "root", password: "pw" });
  await ask("user/grant", { user: "root", role: "root" });
  const shop = await connect(server.url().replace("//", "//root:pw@") as EtcdUrl);
  t.teardown(() => Promise.all([shop.close(), client.close()]));
  t.match(await shop.put("tea", 0), { outcome: "committed" }, "without users, a password is not asked for");
  await ask("enable", {});
  t.match(await shop.put("tea", 1), { outcome: "committed" }, "from now on it is");
  await t.rejects(stranger.put("tea", 2), { code: "unauthenticated" });
  const root = new EtcdClient(server.url().replace("//", "//root:pw@"));
  t.teardown(() => root.close());
  const addRole = (name: string) => root.gateway.ask("/v3/auth/role/add", { name }, { isRepeatable: true });
  const { position } = await shop.changes();
  await addRole("a");
  t.match(await shop.changes({ since: position, deadlineMs: 1 }), { events: [] }, "a watch gets a new one");
  await addRole("b");
  t.match(await shop.put("tea", 3), { outcome: "committed" });
});
