/** Idle watches take no calls from their connection, and no work from a commit. The tests count work. */

import { Pool } from "pg";
import { until } from "../../../../cli/terminal/polling.js";
import type { AyesError } from "../../../../runtime/api/errors.js";
import { postgres } from "../../../../runtime/client.js";
import { RecentChanges } from "../../../../runtime/cluster/reads/change-stream.js";
import { worldOf } from "../../../../runtime/nodes/state/world.js";
import { MemoryStorage } from "../../../../storage/memory.js";
import { MemoryDisk } from "../../../../storage/memory-disk.js";
import { connect, GENEROUS, join, open, serve } from "../../../fixture.js";
import { NO_POSTGRES, PostgresServer } from "../../../servers/postgres-server.js";
import { t } from "../../../tap.js";

const cluster = await open({ temporary: true, replicas: 1 });
const serving = await serve(cluster);
t.teardown(async () => {
  await serving.close();
  await cluster.close();
});

/** How often a watch has searched the recent changes. */
let searches = 0;
const { after } = RecentChanges.prototype;
RecentChanges.prototype.after = function (...asked) {
  searches += 1;
  return after.apply(this, asked);
};

t.test("an idle watch that is behind catches up, and then does not wait at the replica", async (t) => {
  const { position: since } = await cluster.changes();
  for (let count = 0; count < 5; count += 1) await cluster.put("other", count);
  const pages = Array.from({ length: 40 }, () => cluster.changes({ ...GENEROUS, prefix: "late/", since, limit: 2 }));
  await until("all have reached the recent changes", () => searches >= pages.length);
  await cluster.put("late/a", 1);
  t.match(await Promise.all(pages), Array(40).fill({ events: [{ changes: [{ key: "late/a" }] }] }));
});

t.test("10,000 idle watches leave a connection its calls, and a commit wakes only its own", async (t) => {
  const link = await connect(serving.url);
  t.teardown(() => link.close());
  const { position: since } = await link.changes();
  const watch = (prefix: string) => link.changes({ ...GENEROUS, prefix, since });
  searches = 0;
  const pages = Array.from({ length: 10_000 }, (_, visitor) => watch(`inbox/${visitor}/`));
  for (const page of pages) page.catch(() => undefined);
  await t.rejects(watch("more/"), { code: "overloaded", message: /limit of 10000 watches/ });
  await until("all wait", () => searches >= pages.length);
  searches = 0;
  for (let count = 0; count < 10; count += 1) t.match(await link.put("inbox/none", count), { outcome: "committed" });
  t.match(await link.get("inbox/none"), { value: 9 });
  await link.transact([7, 77].map((visitor) => ({ op: "put", key: `inbox/${visitor}/mail`, value: 1 })));
  for (const visitor of [7, 77])
    t.match(await pages[visitor], { events: [{ changes: [{ key: `inbox/${visitor}/mail` }] }] });
  t.equal(searches, 2);
  t.match(await watch("inbox/7/"), { events: [Object] }, "there is room for a watch again");
});

t.test("watches that name a replica are limited, so that they cannot use up the requests to nodes", async (t) => {
  const { position: since } = await cluster.changes();
  const watch = () => cluster.changes({ ...GENEROUS, prefix: "named/", since, replica: "n1" });
  const pages = Array.from({ length: 1001 }, () =>
    watch().then(
      ({ events }) => events.length,
      ({ code }: AyesError) => code,
    ),
  );
  await cluster.put("named/a", 1);
  t.same(await Promise.all(pages), [...Array(1000).fill(1), "overloaded"]);
});

t.test("a replica reads the same changes once in a turn", async (t) => {
  const storage = new MemoryStorage(new MemoryDisk());
  const reads = t.capture(storage, "changes", storage.changes);
  const world = worldOf(0, storage, undefined);
  for (const since of [0, 0, 1, 0]) world.changes({ since, upTo: 2, limit: 10, bytes: 1000 });
  t.equal(reads.calls.length, 2);
});

t.test("the watches of a database share their queries", { skip: NO_POSTGRES }, async (t) => {
  const server = await PostgresServer.start();
  const pool = new Pool(server.options);
  const app = await join({ db: postgres(pool) });
  t.teardown(async () => {
    await app.close();
    await pool.end();
    await server.stop();
  });
  await app.put("first", 1);
  const { position: since } = await app.changes();
  let statements = 0;
  pool.on("acquire", () => statements++);
  const pages = Array.from({ length: 1000 }, () => app.changes({ ...GENEROUS, prefix: "inbox/", since }));
  await app.put("inbox/a", 1);
  t.match(await Promise.all(pages), Array(1000).fill({ events: [Object] }));
  t.ok(statements < 500, `${statements} statements`);
});
