/** Decisions and keys in etcd while its members die, hang and lose answers, and while programs sleep. */

import { poll, until } from "../../../../cli/terminal/polling.js";
import type { AyesError, EtcdUrl, ReturningStore } from "../../../../runtime/client.js";
import { defaultDeadlines } from "../../../fixture.js";
import { EtcdServer, NO_ETCD } from "../../../servers/etcd-server.js";
import { FaultProxy } from "../../../servers/fault-proxy.js";
import { type Test, t } from "../../../tap.js";
import { PlainStore } from "../../participants/memory-participant.js";

/** Adds to one key from several sides, and requires that what was told is true. */
async function requireSums(
  t: Test,
  store: ReturningStore,
  key: string,
  meanwhile: () => Promise<unknown>,
): Promise<void> {
  let committed = 0;
  let isOver = false;
  const add = async () => {
    while (!isOver) {
      const result = await store.transact([{ op: "add", key, delta: 1 }], { deadlineMs: 60_000 });
      const { outcome } = result.outcome === "unknown" ? await store.outcome(result.txn) : result;
      if (outcome === "committed") committed += 1;
    }
  };
  const work = Promise.all([add(), add(), add()]);
  await until("some have committed", () => committed > 10);
  await meanwhile();
  const before = committed;
  await until("others have committed since", () => committed > before + 10);
  isOver = true;
  await work;
  t.equal((await store.get(key, { deadlineMs: 60_000 })).value, committed, "each sum was added once");
}

t.test("members die and hang", { skip: NO_ETCD }, async (t) => {
  const server = await EtcdServer.start(3);
  t.teardown(() => server.stop());
  const shop = await defaultDeadlines.connect(server.url() as EtcdUrl);
  t.teardown(() => shop.close());
  const watch = shop.watch({ prefix: "led" });
  const first = await watch.started;
  await requireSums(t, shop, "led", async () => server.members[await server.leader()]?.restart());
  await requireSums(t, shop, "hung", async () => {
    const hung = server.members[await server.leader()];
    hung?.pause();
    await shop.put("while it hangs", 1, { deadlineMs: 60_000 });
    hung?.resume();
  });
  await requireSums(t, shop, "alone", async () => {
    const [one, other] = server.members;
    await Promise.all([one?.kill(), other?.kill()]);
    // Until the last member has noticed that it has no leader, it takes writes, and their outcome is unknown.
    let key = 0;
    const claim = async () => {
      // A client that has met timeouts sends nothing for a while, which would hide what the member does.
      const client = server.client();
      const claiming = client.claim(`claim/${++key}`, "1", { withinMs: 2000 });
      return claiming.catch((error: AyesError) => error.code).finally(() => client.close());
    };
    t.equal(await poll(claim, (code) => code !== "gateway-lost"), "unavailable");
    const refused = await poll(
      () => shop.put(`without a quorum/${++key}`, 1, { deadlineMs: 2000 }),
      ({ outcome }) => outcome !== "unknown",
    );
    t.match(refused, { outcome: "aborted", why: { code: "unavailable" } });
    const patient = shop.put("patient", 1, { deadlineMs: 60_000 });
    await Promise.all([one?.restart(), other?.restart()]);
    t.match(await patient, { outcome: "committed" }, "a write with time left waits for the election");
    t.match(await shop.get(`without a quorum/${key}`, { deadlineMs: 60_000 }), { value: undefined });
  });
  const { value: sum } = await shop.get("led");
  for (let seen = 0; seen < Number(sum);) {
    const { value } = await watch.next();
    seen += 1;
    if (value.changes[0]?.value !== seen) t.fail(`the watch says ${value.changes[0]?.value} after ${seen - 1}`);
  }
  // The watch may have lost its stream with a member, and must open a new one before its position is compacted.
  await shop.put("led", "off");
  t.match((await watch.next()).value, { changes: [{ value: "off" }] });
  await shop.put("later", 1);
  const { revision } = await server.client().transact({ do: [{ get: "scope" }] });
  await server.client().gateway.ask("/v3/kv/compaction", { revision: String(revision) }, { isRepeatable: true });
  await shop.put("led", "on");
  t.match((await watch.next()).value, { changes: [{ value: "on" }] }, "a watch goes on over a compaction");
  await watch.return();
  // The first client still has the events in memory that it has just read.
  const later = await defaultDeadlines.connect(server.url());
  t.teardown(() => later.close());
  await t.rejects(later.watch({ since: first }).next(), { code: "watch-too-old" });
  const oldest = later.watch({ since: "begin", prefix: "led" });
  t.match((await oldest.next()).value, { changes: [{ value: "on" }] });
  await oldest.return();
});

t.test("an answer is lost", { skip: NO_ETCD }, async (t) => {
  const server = await EtcdServer.start();
  t.teardown(() => server.stop());
  const port = Number(/:(\d+)\//.exec(server.url())?.[1]);
  const proxy = await FaultProxy.to(port);
  t.teardown(() => proxy.close());
  const shop = await defaultDeadlines.connect(`etcd://127.0.0.1:${proxy.options.port}/test`);
  const other = await defaultDeadlines.connect(server.url() as EtcdUrl);
  t.teardown(() => Promise.all([shop.close(), other.close()]));
  await shop.put("sum", 1);
  const cut = proxy.mute();
  const adding = shop.put("sum", 2);
  await until("it has arrived", async () => (await other.get("sum")).value === 2);
  await other.put("sum", 3);
  cut();
  t.match(await adding, { outcome: "committed" });
  t.equal((await shop.get("sum")).value, 3, "it was asked for again, and not done again");
});

t.test("a program sleeps for longer than its lease", { skip: NO_ETCD }, async (t) => {
  const server = await EtcdServer.start();
  t.teardown(() => server.stop());
  const stores = { orders: new PlainStore(), stock: new PlainStore() };
  const { orders, stock } = stores;
  const open = () => defaultDeadlines.connect(server.url() as EtcdUrl, { stores });
  const shop = await open();
  t.teardown(() => shop.close());
  const client = server.client();
  t.teardown(() => client.close());
  let others: ReturningStore[] = [];
  stock.trouble.set("promise", async () => {
    stock.trouble.delete("promise");
    await until("the other store has promised", () => orders.promises.size === 1);
    // As when nothing was heard of it for some seconds.
    const { found } = await client.transact({ do: [{ get: "programs/", end: "programs0" }] });
    await client.gateway.ask("/v3/lease/revoke", { ID: found[0]?.entries[0]?.lease }, { isRepeatable: true });
    others = await Promise.all([open(), open()]);
    await until("others have ended what it has promised", () => orders.promises.size === 0);
  });
  const sell = (maxAttempts: number) => {
    return shop.transaction(
      async (t) => {
        (await t.join("orders")).set("1", "tea");
        (await t.join("stock")).set("1", -1);
        t.put("sold", 1);
      },
      { maxAttempts, deadlineMs: 60_000 },
    );
  };
  t.match(await sell(1), { outcome: "aborted", why: { code: "abandoned" } }, "it does not commit when it wakes");
  t.equal((await shop.get("sold")).value, undefined);
  t.equal(orders.committed.size + stock.committed.size, 0);
  t.match(await sell(9), { outcome: "committed" }, "and goes on under a new name");
  t.same([orders.committed.size, stock.committed.size, (await shop.get("sold")).value], [1, 1, 1]);
  t.same(await shop.doubt.list(), []);
  await Promise.all(others.map((other) => other.close()));
  await shop.close();
  const { found } = await client.transact({ do: [{ get: "programs/", end: "programs0" }] });
  t.same(found[0]?.entries, [], "nothing of a closed program is left");
});
