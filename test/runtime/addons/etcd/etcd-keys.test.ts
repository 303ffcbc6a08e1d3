/** Keys in etcd: the calls of a cluster mean the same there. */

import { Readable } from "node:stream";
import { exportedFrom } from "../../../../cli/commands/export/of-store.js";
import { Importer, type Target } from "../../../../cli/commands/import/importer.js";
import { objectsIn } from "../../../../cli/commands/import/objects.js";
import { until } from "../../../../cli/terminal/polling.js";
import { openEtcdEngine } from "../../../../runtime/addons/etcd/engine.js";
import type { EtcdUrl, ReturningStore, Transaction } from "../../../../runtime/client.js";
import { EngineStore } from "../../../../runtime/transactions/store.js";
import { runAyes } from "../../../cli/ayes.js";
import { connect, open } from "../../../fixture.js";
import { EtcdProxy, type EtcdRequest } from "../../../servers/etcd-proxy.js";
import { EtcdServer, NO_ETCD } from "../../../servers/etcd-server.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";
import { DecidingStore, PlainStore } from "../../participants/memory-participant.js";

t.test("keys in etcd", { skip: NO_ETCD }, async (t) => {
  const server = await EtcdServer.start();
  const url = server.url() as EtcdUrl;
  const shop = await connect(url);
  t.teardown(async () => {
    await shop.close();
    await server.stop();
  });

  t.test("limits and files", async (t) => {
    const many = Array.from(
      { length: 128 },
      (_, index) => ({ op: "put", key: `many/${index}`, value: index }) as const,
    );
    await t.rejects(shop.transact(many), { code: "too-large" });
    t.match(await shop.transact(many.slice(1)), { outcome: "committed" });
    const large = [{ op: "put", key: "large", value: "x".repeat(1_000_000) } as const];
    t.match(await shop.transact(large), { outcome: "committed" });
    await t.rejects(shop.transact([...large, { ...large[0], key: "2" } as never]), { code: "too-large" });
    const writeFiles = (count: number): Promise<unknown> =>
      shop.transaction(async ({ files }) => {
        for (let index = 0; index < count; index += 1) await files.write(`site/${index}`, Buffer.alloc(70_000, index));
      });
    t.match([await writeFiles(20), await writeFiles(20)], [{ outcome: "committed" }, { outcome: "committed" }]);
    await t.rejects(writeFiles(30), { code: "too-large", message: /a file up to six times/ });
  });

  t.test("beside a store that decides there is no room for keys", async (t) => {
    const stores = { orders: new DecidingStore("of-orders"), stock: new PlainStore() };
    await using shop = await connect(server.url("deciding") as EtcdUrl, { aborts: "throw", stores });
    const sell = (more: (t: Pick<Transaction, "put">) => void) =>
      shop.transaction(async (tx) => {
        (await tx.join("stock")).set("1", -1);
        (await tx.join("orders")).set("1", "tea");
        more(tx);
      });
    await t.rejects(
      sell((tx) => tx.put("sold", 1)),
      { code: "invalid", message: /"orders" cannot prepare transactions, so it cannot commit together with keys/ },
    );
    t.equal(stores.stock.promises.size + stores.stock.committed.size, 0);
    await sell(() => undefined);
    t.same([stores.orders.committed.size, stores.stock.committed.size], [1, 1]);
  });

  t.test("a request that arrives late has no effect", async (t) => {
    const { proxy, url } = await EtcdProxy.before(server.url("late"));
    t.teardown(() => proxy.close());
    const late = await connect(url);
    let held: EtcdRequest | undefined;
    proxy.fault = (request) => {
      if (held || !request.steps.some((step) => step.startsWith("put decisions/"))) return undefined;
      held = request;
      return { trouble: "cut", isLate: false };
    };
    const deliverHeld = async () => JSON.parse(await proxy.deliver(held as EtcdRequest));
    t.match(await late.put("late", 1), { outcome: "committed" }, "it was sent again");
    await late.put("late", 2);
    t.match(await late.put("other", 2), { outcome: "committed" });
    const decisions = async () => (await client.transact({ do: [{ get: "decisions/", end: "decisions0" }] })).found[0];
    const client = server.client("late");
    t.teardown(() => client.close());
    await until("what was answered is forgotten", async () => (await decisions())?.entries.length === 1);
    t.match(await deliverHeld(), { succeeded: undefined });
    await late.close();
    t.same((await decisions())?.entries, [], "its outcome goes with its program");
    t.match(await deliverHeld(), { succeeded: undefined });
    const after = await connect(server.url("late") as EtcdUrl);
    t.teardown(() => after.close());
    t.equal((await after.get("late")).value, 2);
  });

  t.test("the shell reads and writes them", async (t) => {
    const settings = { AYES_URL: url };
    const type = (...words: string[]) => runAyes(temporaryFolder(t), words, settings);
    t.match(await type("tx", "put", "typed", "1,", "add", "sum of typed", "2"), { code: 0, out: /^committed/ });
    t.match(await type("get", "typed"), { code: 0, out: "1\n" });
    t.match(await type("scan", "sum of"), { code: 0, out: /sum of typed.*2/ });
    t.match(await type("locks"), { code: 2, err: /this operation is not available with etcd/ });
  });

  t.test("data moves there and back", async (t) => {
    await using cluster = await open({ temporary: true, replicas: 1 });
    const engine = await openEtcdEngine(server.url("moved"), {});
    const target = new EngineStore(engine);
    t.teardown(() => target.close());
    const operations = Array.from(
      { length: 150 },
      (_, number) => ({ op: "put", key: ["n", number], value: number }) as const,
    );
    await cluster.transact([...operations, { op: "put", key: "bytes", value: Buffer.from("b"), ttlMs: 3_600_000 }]);
    const { exported } = await import("../../../../cli/commands/export/exporter.js");
    const { readBackup } = await import("../../../../runtime/cluster/maintenance/backup/backup-format.js");
    const move = (lines: AsyncIterable<string>, to: Target) => new Importer(to, 0).run(objectsIn(Readable.from(lines)));
    t.match(await move(exported(readBackup(cluster.backup())), target), { keys: 151 });
    // A cluster is a store, too.
    const lastIn = async (store: ReturningStore) => (await store.get(["n", 149])).value;
    t.same(await lastIn(target), 149);
    await cluster.transact([
      ...operations.map(({ key }) => ({ op: "del", key }) as const),
      { op: "del", key: "bytes" },
    ]);
    t.match(await move(exportedFrom(engine.capabilities.export), cluster), { keys: 151 });
    t.same(await lastIn(cluster), 149);
    t.same((await cluster.get("bytes")).value, new Uint8Array(Buffer.from("b")));
  });
});
