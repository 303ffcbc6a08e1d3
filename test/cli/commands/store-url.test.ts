/** Commands on keys that a database keeps. */

import { existsSync, readdirSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Pool } from "pg";
import { withStore } from "../../../cli/terminal/engine.js";
import { postgres } from "../../../runtime/client.js";
import { join } from "../../fixture.js";
import { EtcdServer, NO_ETCD } from "../../servers/etcd-server.js";
import { NO_POSTGRES, PostgresServer } from "../../servers/postgres-server.js";
import { SKIP, sampledKinds, startSqlServer } from "../../servers/sql-servers.js";
import { installDriver } from "../../servers/sqlite-file.js";
import { temporaryFolder } from "../../storage/folder.js";
import { t } from "../../tap.js";
import { runAyes } from "../ayes.js";

t.test("a PostgreSQL is a place for keys", { skip: NO_POSTGRES }, async (t) => {
  const server = await PostgresServer.start({ max_prepared_transactions: 0 });
  const pool = new Pool(server.options);
  t.teardown(async () => {
    await pool.end();
    await server.stop();
  });
  const { host, user, database } = server.options;
  const settings = { AYES_URL: `postgres://${user}@${encodeURIComponent(host)}/${database}` };
  const type = (...words: string[]) => runAyes(temporaryFolder(t), words, settings);
  for (const command of ["export", "jobs", "get a", "scan", "keys", "watch"]) {
    t.match(
      await type(...command.split(" ")),
      { code: 2, out: /^$/, err: /holds no Ayes keys or jobs/ },
      `${command} makes no tables`,
    );
  }
  t.match(await type("doubt"), { code: 0 });
  t.same(
    (await pool.query("select relname from pg_class where relname like 'ayes%'")).rows,
    [],
    "reading creates nothing",
  );
  const empty = `${temporaryFolder(t)}/empty.jsonl`;
  writeFileSync(empty, "");
  await type("import", empty);
  t.match(await type("jobs"), { code: 0 }, "an import makes them");
  await using shop = await join({ orders: postgres(pool) });
  await shop.put(["sold", 7], "tea", { ttlMs: 3_600_000 });
  t.match(await type("get", '["sold",7]'), { code: 0, out: "tea\n" });
  t.match(await type("keys"), { code: 0, out: /sold/ });
  t.match(await type("doubt"), { code: 0 });
  const exported = { code: 0, out: /"key":\["sold",7\],"value":"tea","expiresAt":\d+/ };
  t.match(await type("export", settings.AYES_URL), exported);
  t.match(await type("export"), exported, "also from the place that the settings name");
});

for (const kind of sampledKinds("MariaDB")) {
  t.test(
    `a command that ends during the clean-up of jobs warns of nothing in ${kind}`,
    { skip: SKIP[kind] },
    async (t) => {
      const { url } = await (await startSqlServer(t, kind)).database();
      const warnings: string[] = [];
      const collect = ({ message }: Error) => warnings.push(message);
      process.on("warning", collect);
      t.teardown(() => void process.off("warning", collect));
      for (let waitMs = 0; waitMs < 10; waitMs++) {
        await withStore(url, async (store) => {
          const mails = store.queue("mails");
          await mails.send(null, { id: `mail-${waitMs}` });
          t.ok(await mails.cancel(`mail-${waitMs}`));
          await sleep(waitMs);
        });
      }
      await sleep(0);
      t.same(warnings, []);
    },
  );
}

t.test("a file of SQLite is opened by the driver of the project in this folder", async (t) => {
  const folder = temporaryFolder(t);
  const type = (...words: string[]) => runAyes(folder, words, { AYES_URL: "sqlite://shop.db" });
  installDriver(folder);
  for (const command of ["get a", "jobs", "doubt"]) await type(...command.split(" "));
  t.notOk(existsSync(`${folder}/shop.db`), "reading creates no file");
  t.match(await type("put", "a", "7"), { code: 0 });
  t.match(await type("get", "a"), { code: 0, out: "7\n" });
});

t.test("an import into the etcd that the settings name keeps to its limits", { skip: NO_ETCD }, async (t) => {
  const server = await EtcdServer.start();
  t.teardown(() => server.stop());
  const folder = temporaryFolder(t);
  const lines = Array.from({ length: 200 }, (_, value) => JSON.stringify({ key: ["seat", value], value }));
  writeFileSync(`${folder}/seats.jsonl`, lines.join("\n"));
  const imported = await runAyes(folder, ["import", "seats.jsonl"], { AYES_URL: server.url() });
  t.match(imported, { code: 0, out: /imported 200 keys/ });
});

t.test("a SQLite URL that is more than a path is refused", async (t) => {
  const folder = temporaryFolder(t);
  for (const path of ["//shop.db?mode=rwc", "shop.db#main", "my%20shop.db", "~/shop.db", "file:shop.db"])
    t.match(await runAyes(folder, ["put", "a", "1", "--url", `sqlite:${path}`]), { code: 2, err: /plain path/ }, path);
  t.same(readdirSync(folder), []);
  installDriver(folder);
  t.match(await runAyes(folder, ["put", "a", "1", "--url", "sqlite:100% my~shop.db"]), { code: 0 });
});
