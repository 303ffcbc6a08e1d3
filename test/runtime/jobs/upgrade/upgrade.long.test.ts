/** Earlier releases and this checkout on one SQL database. The jobs of e813e223 are keys, and new workers move them into the job table. */

import * as current from "../../../../runtime/client.js";
import { generous } from "../../../fixture.js";
import { SKIP, sampledKinds, startSqlServer } from "../../../servers/sql-servers.js";
import { NO_SQLITE, openSqlite } from "../../../servers/sqlite-file.js";
import { t } from "../../../tap.js";
import { NO_HISTORY, ROLLING, released } from "../../released.js";
import { testRollingDeploy, testUpgrades } from "../keys/upgrades.js";

const releasing = NO_HISTORY ? undefined : released();

for (const kind of sampledKinds("MySQL")) {
  t.test(kind, { skip: SKIP[kind] || NO_HISTORY }, async (t) => {
    const old = (await releasing) as typeof current;
    const server = await startSqlServer(t, kind);
    const nextTo = async (old: typeof current) => {
      const database = await server.database();
      const joining = (release: typeof current) => () =>
        generous(release.join)({ db: database.store({}, false, release) });
      return { old: joining(old), current: joining(current) };
    };
    for (const version of ROLLING)
      await t.test(`next to ${version}`, async (t) => testRollingDeploy(t, await nextTo(await released(version))));
    await testUpgrades(t, { ...(await nextTo(old)), sharesJobs: false });
  });
}

t.test("SQLite", { skip: NO_SQLITE || NO_HISTORY }, async (t) => {
  const old = (await releasing) as typeof current;
  const file = `${t.testdir()}/shop.db`;
  const joining = (release: typeof current) => () =>
    generous(release.join)({ db: release.sqlite(() => openSqlite(file)) });
  await testUpgrades(t, { old: joining(old), current: joining(current), sharesJobs: false });
});
