/** An etcd that was put back to an earlier state has its revisions a second time: what programs know of the first time is refused. */

import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { EtcdUrl } from "../../../../runtime/client.js";
import { connect } from "../../../fixture.js";
import { EtcdServer, NO_ETCD } from "../../../servers/etcd-server.js";
import { type Test, t } from "../../../tap.js";

/** Saves the state of etcd. Returns how to put it back, with the identity that it had, as a rollback of its disk does. */
async function saved({ members: [member] }: EtcdServer): Promise<() => Promise<void>> {
  if (!member) throw new Error("there is no member");
  const [data, copy] = [join(member.folder, "data"), join(member.folder, "copy")];
  await member.kill();
  cpSync(data, copy, { recursive: true });
  await member.restart();
  return async () => {
    await member.kill();
    rmSync(data, { recursive: true });
    cpSync(copy, data, { recursive: true });
    await member.restart();
  };
}

async function linked(t: Test) {
  const server = await EtcdServer.start();
  t.teardown(() => server.stop());
  const shop = await connect(server.url() as EtcdUrl);
  t.teardown(() => shop.close());
  const raw = server.client();
  t.teardown(() => raw.close());
  await shop.put("seat/1", "free");
  const restore = await saved(server);
  /** Has other programs write, for as long as it takes to reach this revision again. */
  const reach = async (position: string | undefined, value: string) => {
    for (let revision = 0; revision < Number(position?.split(".").at(-1));) {
      ({ revision } = await raw.transact({ do: [{ put: "data/seat/1", value: `other\n"${value}"` }] }));
    }
  };
  return { shop, restore, reach };
}

t.test("positions", { skip: NO_ETCD }, async (t) => {
  const { shop, restore, reach } = await linked(t);
  const watch = shop.watch();
  await watch.started;
  for (let number = 0; number < 10; number += 1) await shop.put("seat/2", number);
  const { position: read } = await shop.get("seat/2");
  const { position: latest } = await shop.changes();
  const { value } = await watch.next();
  await restore();
  await reach(latest, "sold");
  for (const since of [read, latest, value?.position]) {
    await t.rejects(shop.changes({ since: String(since), deadlineMs: 500 }), { code: "watch-too-old" }, since);
  }
  const { position } = await shop.changes();
  await shop.put("seat/2", "new");
  t.match(await shop.changes({ since: position }), { events: [{ changes: [{ value: "new" }] }] });
});

t.test("positions of the first release, which have no mark", { skip: NO_ETCD }, async (t) => {
  const { shop, restore } = await linked(t);
  for (let number = 0; number < 10; number += 1) await shop.put("seat/2", number);
  const { position } = await shop.changes();
  const [scope, , revision] = position.split(".");
  const { events } = await shop.changes({ since: `${scope}.${Number(revision) - 1}` });
  t.match(events, [{ changes: [{ value: 9 }] }]);
  await restore();
  await t.rejects(shop.changes({ since: `${scope}.${revision}` }), { code: "watch-too-old" });
  await t.rejects(shop.changes({ since: `${scope}.a.b.${revision}` }), { code: "invalid" });
});

t.test("versions of keys and ranges", { skip: NO_ETCD }, async (t) => {
  const { shop, restore, reach } = await linked(t);
  for (let number = 0; number < 10; number += 1) await shop.put("other", number);
  const { txn, position } = (await shop.put("seat/1", "mine")) as { txn: string; position: string };
  const { range, version } = await shop.scan({ prefix: "seat/" });
  await restore();
  await reach(position, "sold");
  const sell = (check: object) => shop.transact([{ op: "put", key: "bill", value: 1 }], { checks: [check as never] });
  const refused = { outcome: "aborted", why: { code: "check-failed" } };
  t.match(await sell({ key: "seat/1", is: "version", version: txn }), refused);
  t.match(await sell({ range, is: "rangeUnchanged", version }), refused);
  t.match(await shop.get("seat/1"), { value: "sold" });
});
