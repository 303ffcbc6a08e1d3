/** The contract of `Store` also holds for the bundle that users get, in which the build has replaced timers and paths. */

import { join as joinPath } from "node:path";
import { connect, join, open, postgres, type ReturningStore, sqlite } from "ayes";
import { Pool } from "pg";
import { startAyes } from "../cli/ayes.js";
import { storeContract } from "../contract/store.js";
import { gateSample } from "../sample.js";
import { EtcdServer, NO_ETCD } from "../servers/etcd-server.js";
import { NO_POSTGRES, PostgresServer } from "../servers/postgres-server.js";
import { NO_SQLITE, openSqlite } from "../servers/sqlite-file.js";
import { temporaryFolder } from "../storage/folder.js";
import { type Test, t } from "../tap.js";

const RESULTS = { aborts: "return" } as const;

async function withTwoInstances(t: Test, part: number, start: () => Promise<ReturningStore>): Promise<void> {
  await using first = await start();
  await using second = await start();
  await storeContract(t, [first, second], (rules) => gateSample(rules, { stride: 4, first: part }));
}

t.match(import.meta.resolve("ayes"), /\/bundled\//, "the name of the package leads to the bundle");

t.test("an embedded cluster", async (t) => {
  await using cluster = await open({ temporary: true, replicas: 1, aborts: "return" });
  await storeContract(t, [cluster, cluster]);
});

t.test("clients of a server", async (t) => {
  const server = await startAyes(temporaryFolder(t), ["up", "--port", "0", "--replicas", "1"]);
  t.teardown(() => server.kill());
  await withTwoInstances(t, 0, () => connect(server.ready.replace("ready ", "").trim(), RESULTS));
});

t.test("etcd", { skip: NO_ETCD }, async (t) => {
  const server = await EtcdServer.start();
  t.teardown(() => server.stop());
  await withTwoInstances(t, 1, () => connect(server.url(), RESULTS));
});

t.test("PostgreSQL", { skip: NO_POSTGRES }, async (t) => {
  const server = await PostgresServer.start({ max_prepared_transactions: 0 });
  t.teardown(() => server.stop());
  await withTwoInstances(t, 2, () => {
    const pool = new Pool(server.options);
    t.teardown(() => pool.end());
    return join({ orders: postgres(pool) }, RESULTS);
  });
});

t.test("SQLite", { skip: NO_SQLITE }, async (t) => {
  const file = joinPath(temporaryFolder(t), "shop.db");
  await withTwoInstances(t, 3, () => join({ orders: sqlite(() => openSqlite(file)) }, RESULTS));
});
