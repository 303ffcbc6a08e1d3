/** `ayes doubt forget --url` ends the wait of a commit for a database that was removed from a `join`. */

import { Pool } from "pg";
import { postgres } from "../../../../runtime/client.js";
import { openAsCluster } from "../../../../runtime/open-url.js";
import { committedText } from "../../../../runtime/participants/decision-rows.js";
import { join } from "../../../fixture.js";
import { NO_POSTGRES, PostgresServer } from "../../../servers/postgres-server.js";
import { contains, t } from "../../../tap.js";
import { PlainStore } from "../memory-participant.js";

/** The id of a transaction of the year 2024. */
const OLD = "01JDXK7C9P3Q0000000000000A";

t.test("the wait for a removed database can be ended", { skip: NO_POSTGRES }, async (t) => {
  const server = await PostgresServer.start();
  const pool = new Pool(server.options);
  const shop = await join({ orders: postgres(pool) });
  const url = `postgres://ayes@/postgres?host=${server.options.host}`;
  const shell = await openAsCluster(url, {});
  t.teardown(async () => {
    await shell.close();
    await shop.close();
    await pool.end();
    await server.stop();
  });
  await pool.query("insert into ayes_decisions values ($1, $2)", [OLD, committedText(["archive"])]);
  const [doubt] = await shop.doubt.list();
  t.match(doubt?.objections.commit, contains(`ayes doubt forget ${OLD}`));
  const refusal = { code: "contradicted", message: /"archive" may still be prepared.*--removed/ };
  await t.rejects(shell.doubt.forget(OLD), refusal, "a command lacks every database of the application");
  await t.rejects(shell.doubt.forget(OLD, { removed: ["billing"] }), refusal);
  t.same(await shell.doubt.forget(OLD, { removed: ["archive"] }), { txn: OLD, nodes: doubt?.waitingFor });
  t.same(await shop.doubt.list(), []);
  await t.rejects(shop.doubt.forget(OLD), { code: "contradicted" });

  const archive = new PlainStore();
  archive.trouble.set("end", () => Promise.reject(new Error("down")));
  const sender = await join({ orders: postgres(pool), archive }, { log: () => undefined });
  const { txn = "" } = await sender.transaction(async (t) => {
    (await t.join("archive")).set("order", 1);
    t.send("labels", null);
  });
  await sender.close();
  await using command = await openAsCluster(url, {});
  await command.doubt.forget(txn, { removed: ["archive"] });
  t.same(await shop.queue("labels").drain(() => undefined), { done: 1, failed: 0 }, "its job starts");
});
