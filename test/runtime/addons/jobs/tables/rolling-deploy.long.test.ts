/** 0.11.0 and this checkout on one SQL database. */

import { generous, type Library, library } from "../../../../fixture.js";
import { gateSample } from "../../../../sample.js";
import { SKIP, sampledKinds, startSqlServer } from "../../../../servers/sql-servers.js";
import { t } from "../../../../tap.js";
import { NO_HISTORY, released } from "../../../released.js";
import { testRollingDeploy } from "../rolling-deploy.js";

for (const kind of gateSample(sampledKinds("MySQL"), { first: 1, outerStride: 2 }))
  t.test(kind, { skip: SKIP[kind] || NO_HISTORY }, async (t) => {
    const database = await (await startSqlServer(t, kind)).database();
    const joining = (release: Library) => () => generous(release.join)({ db: database.store({}, false, release) });
    await testRollingDeploy(t, { old: joining(await released()), current: joining(library) });
  });
