/** The jobs, schedules, sagas and deletions that each release has left unfinished run to their ends. */

import { readFileSync } from "node:fs";
import { join as joinPath } from "node:path";
import { gunzipSync } from "node:zlib";
import { disk, type ReturningStore, sqlite } from "../../../runtime/client.js";
import { join, open } from "../../fixture.js";
import { SKIP, startSqlServer } from "../../servers/sql-servers.js";
import { NO_SQLITE, openSqlite } from "../../servers/sqlite-file.js";
import { temporaryFolder } from "../../storage/folder.js";
import { type Test, t } from "../../tap.js";
import { unpack } from "../golden.js";
import { FIXTURES, type Fixture, type Medium } from "./fixtures.js";
import { expectJobs } from "./plain-jobs.js";
import { expectSagas } from "./sagas.js";
import { expectUploads } from "./uploads.js";
import "../../runtime/addons/jobs/warnings.js";

async function expectAll(
  t: Test,
  app: ReturningStore,
  { version, medium, features }: Fixture,
  home = "",
): Promise<void> {
  await expectJobs(t, app);
  if (features.includes("sagas")) await expectSagas(t, app, features.includes("strict"));
  if (!features.includes("uploads")) return;
  const [folder, isCopy] = [joinPath(home, "files"), medium === "sqlite" && version !== "0.4.0"];
  await expectUploads(t, app, { folder, isCopy, open: () => app.uploads("pictures", disk(folder)) });
}

function fixturesIn(...media: Medium[]): [name: string, Fixture][] {
  const found = FIXTURES.filter(({ medium }) => media.includes(medium));
  return found.map((fixture) => [`${fixture.version} (${fixture.commit}) in ${fixture.medium}`, fixture]);
}

for (const [name, fixture] of fixturesIn("cluster", "sqlite"))
  t.test(name, { skip: fixture.medium === "sqlite" && NO_SQLITE }, async (t) => {
    const home = temporaryFolder(t);
    unpack(fixture.file, home);
    await using app = await (fixture.medium === "cluster"
      ? open({ data: joinPath(home, "data") })
      : join({ db: sqlite(() => openSqlite(joinPath(home, "app.db"))) }));
    await expectAll(t, app, fixture, home);
  });

t.test("PostgreSQL", { skip: SKIP.PostgreSQL }, async (t) => {
  const server = await startSqlServer(t, "PostgreSQL");
  for (const [name, fixture] of fixturesIn("postgres", "postgres-keys"))
    await t.test(name, async (t) => {
      const database = await server.database();
      await database.query(gunzipSync(readFileSync(fixture.file)).toString());
      await using app = await join({ db: database.store() });
      await expectAll(t, app, fixture);
    });
});
