/** With etcd: a commit that waits for a database which was removed, and the warning when etcd is down. */

import { doubtsText } from "../../../../cli/statements/families/doubt.js";
import { until } from "../../../../cli/terminal/polling.js";
import type { View } from "../../../../cli/terminal/view.js";
import { openEtcdEngine } from "../../../../runtime/addons/etcd/engine.js";
import { decisionOf } from "../../../../runtime/addons/etcd/key-layout.js";
import type { LogEntry } from "../../../../runtime/client.js";
import { committedText } from "../../../../runtime/participants/decision-rows.js";
import { EtcdServer, NO_ETCD } from "../../../servers/etcd-server.js";
import { contains, t } from "../../../tap.js";

/** The id of a transaction of the year 2024. */
const OLD = "01JDXK7C9P3Q0000000000000A";

t.test("the wait for a removed database can be ended", { skip: NO_ETCD }, async (t) => {
  const server = await EtcdServer.start();
  const shop = await openEtcdEngine(server.url(), {});
  const etcd = server.client();
  t.teardown(async () => {
    etcd.close();
    await shop.close();
    await server.stop();
  });
  await etcd.transact({ do: [{ put: decisionOf(OLD), value: committedText(["archive"]) }] });
  const doubts = await shop.doubt.list();
  const shown = (terminal: boolean): string =>
    JSON.stringify(doubtsText({ terminal, prefix: "ayes " } as View, doubts));
  t.match(shown(true), contains(`ayes doubt forget ${OLD}`), "a terminal shows the command");
  t.match(shown(false), /"remark":".*ayes doubt forget TXN --removed NAME"/, "and so does stderr beside a table");
  t.same(await shop.doubt.forget(OLD, { removed: ["archive"] }), { txn: OLD, nodes: doubts[0]?.waitingFor });
  t.same(await shop.doubt.list(), []);
  await t.rejects(shop.doubt.forget(OLD), { code: "contradicted" });
});

t.test("a lease that cannot be renewed is logged", { skip: NO_ETCD }, async (t) => {
  const server = await EtcdServer.start();
  const entries: LogEntry[] = [];
  const shop = await openEtcdEngine(server.url(), { log: (entry) => void entries.push(entry) });
  t.teardown(() => shop.close());
  await server.stop();
  await until("the outage is logged", () => entries.length > 0);
  t.match(entries, [{ level: "warn", event: "background-failed", says: /^the lease .* cannot be renewed: / }]);
});
