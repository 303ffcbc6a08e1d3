/** The release e813e223 and this checkout on one SQL database: its jobs are keys, and new workers move them into the job table. */

import * as current from "../../../../runtime/client.js";
import { KINDS, SKIP, startSqlServer } from "../../../servers/sql-servers.js";
import { NO_SQLITE, openSqlite } from "../../../servers/sqlite-file.js";
import { t } from "../../../tap.js";
import { NO_HISTORY, released } from "../../released.js";
import { testUpgrades } from "../keys/upgrades.js";

const releasing = NO_HISTORY ? undefined : released();

for (const kind of KINDS) {
  t.test(kind, { skip: SKIP[kind] || NO_HISTORY }, async (t) => {
    const old = (await releasing) as typeof current;
    const database = await (await startSqlServer(t, kind)).database();
    const joining = (release: typeof current) => () => release.join({ db: database.store({}, false, release) });
    await testUpgrades(t, { old: joining(old), current: joining(current), sharesJobs: false });
  });
}

t.test("SQLite", { skip: NO_SQLITE || NO_HISTORY }, async (t) => {
  const old = (await releasing) as typeof current;
  const file = `${t.testdir()}/shop.db`;
  const joining = (release: typeof current) => () => release.join({ db: release.sqlite(() => openSqlite(file)) });
  await testUpgrades(t, { old: joining(old), current: joining(current), sharesJobs: false });
});
