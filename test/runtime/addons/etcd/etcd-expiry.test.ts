/** Keys in etcd that expire are gone at their moment, though their leases end later. */

import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../../cli/terminal/polling.js";
import { openEtcdEngine } from "../../../../runtime/addons/etcd/engine.js";
import type { EtcdUrl } from "../../../../runtime/client.js";
import { EngineStore } from "../../../../runtime/transactions/store.js";
import { connect } from "../../../fixture.js";
import { timeLimit } from "../../../limits.js";
import { EtcdServer, NO_ETCD } from "../../../servers/etcd-server.js";
import { t } from "../../../tap.js";

t.test("what has expired", { skip: NO_ETCD }, async (t) => {
  const server = await EtcdServer.start();
  const engine = await openEtcdEngine(server.url(), {});
  const [shop, other] = [new EngineStore(engine), await connect(server.url() as EtcdUrl)];
  const raw = server.client();
  t.teardown(async () => {
    await Promise.all([shop.close(), other.close(), raw.close()]);
    await server.stop();
  });
  const put = (key: string, about: object) => ({ op: "put", key, value: 1, ...about }) as never;
  const session = { key: "s/1", is: "version", version: "" };

  /** Writes keys of which some expire at once, while their leases go on. Returns a check of their range, if it was read in time. */
  async function expired(): Promise<{ is: string; range: unknown; version: unknown } | undefined> {
    const expiresAt = Date.now() + 1000;
    const keys = Array.from({ length: 40 }, (_, index) => `s/${index + 1}`);
    const written = await shop.transact([...keys.map((key) => put(key, { expiresAt })), put("s/last", {})]);
    if (written.outcome !== "committed") throw new Error("it was not written");
    session.version = written.txn;
    const { range, version, entries } = await other.scan({ prefix: "s/" });
    await sleep(expiresAt - Date.now());
    // As a new leader does: the lease begins again.
    const { found } = await raw.transact({ do: [{ get: "data/s/1" }] });
    const [entry] = found[0]?.entries ?? [];
    if (entry?.lease !== undefined) {
      await raw.gateway.ask("/v3/lease/keepalive", { ID: entry.lease }, { isRepeatable: true });
    }
    return entries.length > keys.length ? { range, is: "rangeUnchanged", version } : undefined;
  }

  await shop.transact([put("s/1", {})]);
  // The reads prove something only while etcd still has the keys, and a slow machine can miss that time.
  const inTime = timeLimit("the reads have ended before the leases");
  while (inTime()) {
    const whole = await expired();
    if (!whole) continue;
    for (const store of [shop, other]) {
      t.equal((await store.get("s/1")).value, undefined);
      t.match(await store.scan({ prefix: "s/", limit: 1 }), { entries: [{ key: "s/last" }] }, "beyond all that has");
      t.match(await store.scan({ prefix: "s/", limit: 1, reverse: true }), { entries: [{ key: "s/last" }] });
      const refused = { outcome: "aborted", why: { code: "check-failed" } };
      for (const check of [session, { key: "s/1", is: "exists" }, whole]) {
        t.match(await store.transact([put("x", {})], { checks: [check as never] }), refused, check.is);
      }
    }
    const copied = [];
    for await (const { key } of engine.capabilities.export.entries()) copied.push(key);
    t.same(copied, ["s/last"]);
    if ((await raw.get("data/s/1")) !== undefined) break;
  }
  t.match(await shop.transact([put("x", {})], { checks: [{ key: "s/1", is: "absent" }] }), { outcome: "committed" });
  t.match(await other.transact([{ op: "add", key: "s/2", delta: 5 }]), { outcome: "committed" });
  t.equal((await shop.get("s/2")).value, 5, "a sum begins anew, and stays");
  await until("etcd has cleared up", async () => (await raw.get("data/s/1")) === undefined);
  t.match(await shop.transact([put("s/1", {})], { checks: [{ key: "s/1", is: "absent" }] }), { outcome: "committed" });
  t.equal((await shop.get("s/2")).value, 5);
});
