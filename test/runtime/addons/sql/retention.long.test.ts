/** A quiet database deletes its changes after a day, and a watch that was up to date continues afterwards. */

import { join as joinPath } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../../cli/terminal/polling.js";
import { type CustomParticipant, type Decider, sqlite } from "../../../../runtime/client.js";
import { join } from "../../../fixture.js";
import { gateSample } from "../../../sample.js";
import { SKIP, sampledKinds, startSqlServer } from "../../../servers/sql-servers.js";
import { NO_SQLITE, openSqlite } from "../../../servers/sqlite-file.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { type Test, t } from "../../../tap.js";

const HOUR_MS = 3_600_000;

type Database = { store(): CustomParticipant<unknown> | Decider<unknown>; query(text: string): Promise<unknown> };

async function checkRetention(t: Test, { store, query }: Database) {
  const age = (hours: number) => query(`update ayes_changes set made = made - ${hours * HOUR_MS}`);
  const has = async (txn: string) =>
    ((await query(`select 1 from ayes_changes where txn = '${txn}'`)) as unknown[]).length > 0;
  const before = await join({ db: store() }, { aborts: "throw" });
  const secret = await before.put("people/ann", "12 Secret Street");
  const deletion = await before.del("people/ann");
  await age(2);
  const recent = [await before.put("a", 1), await before.put("a", 2)];
  await age(23);
  t.ok(await has(recent[0]?.txn ?? ""));
  await before.close();

  await using app = await join({ db: store() }, { aborts: "throw" });
  await app.get("a");
  await until("the value is gone", async () => !(await has(secret.txn)));
  const { events } = await app.changes({ since: deletion.position });
  t.same(
    events.map(({ txn }) => txn),
    recent.map(({ txn }) => txn),
    "changes of the last day stay",
  );
  await t.rejects(app.changes({ since: secret.position }), { code: "watch-too-old" });

  await age(2);
  await until(
    "only the newest change is left",
    async () => ((await query("select 1 from ayes_changes")) as unknown[]).length === 1,
  );
  const { txn } = await app.put("a", 3);
  t.match(await app.changes({ since: recent[1]?.position }), { events: [{ txn }] });
}

t.test("SQLite", { skip: NO_SQLITE }, async (t) => {
  const file = joinPath(temporaryFolder(t), "shop.db");
  const admin = openSqlite(file);
  admin.exec("pragma busy_timeout = 10000");
  const query = async (text: string) => (text.startsWith("select") ? admin.prepare(text).all() : admin.exec(text));
  await checkRetention(t, { store: () => sqlite(() => openSqlite(file)), query });
});

for (const kind of gateSample(sampledKinds("MariaDB"), { first: 1, outerStride: 2 })) {
  t.test(kind, { skip: SKIP[kind] }, async (t) => checkRetention(t, await (await startSqlServer(t, kind)).database()));
}

t.test("old changes stay until an earlier writer has ended", { skip: SKIP.PostgreSQL }, async (t) => {
  const { store, query } = await (await startSqlServer(t, "PostgreSQL")).database();
  const count = async (rows: string) => ((await query(`select 1 from ${rows}`)) as unknown[]).length;
  await using app = await join({ db: store() }, { aborts: "throw" });
  for (const value of [-1, 0]) await app.put("a", value);
  await query(`create table released (at int);
    create function hold() returns trigger language plpgsql as $$ begin
      while new.txn = 'late' and not exists (select from public.released) loop perform pg_sleep(0.1); end loop;
      return new;
    end $$;
    create trigger hold after insert on ayes_changes for each row execute function hold()`);
  await using writer = await join({ db: store() }, { aborts: "throw" });
  const late = writer.put("late", 1, { id: "late" });
  await until("it has its number", async () => (await count("pg_stat_activity where wait_event = 'PgSleep'")) === 1);
  for (const value of [1, 2]) await app.put("a", value);
  const changes = await count("ayes_changes");
  await query(`update ayes_changes set made = made - ${25 * HOUR_MS}`);
  // A round of maintenance begins every five seconds.
  await sleep(7000);
  t.equal(await count("ayes_changes"), changes);
  await query("insert into released values (1)");
  await late;
  await until("the old changes are deleted afterwards", async () => (await count("ayes_changes")) < changes);
});
