/** Uploads whose jobs are rows of SQLite, with transaction functions and with the application's synchronous transactions. */

import { sqlite } from "../../../../runtime/client.js";
import { join } from "../../../fixture.js";
import { NO_SQLITE, openSqlite } from "../../../servers/sqlite-file.js";
import { t } from "../../../tap.js";
import { checkEngine } from "./cases.js";
import { inSqlite, png, Scene } from "./scene.js";

t.test("transaction functions", { skip: NO_SQLITE }, async (t) => {
  const { app, file } = await inSqlite(t);
  await using other = await join({ db: sqlite(() => openSqlite(file)) });
  await checkEngine(t, app, other);
});

t.test("a synchronous transaction has its answer before the call returns", { skip: NO_SQLITE }, async (t) => {
  const { app, file } = await inSqlite(t);
  const scene = new Scene(app);
  const { uploads } = scene;
  const [old, key, empty] = [await scene.kept(), await scene.write(), (await uploads.reserve(png)).key];
  const transaction = openSqlite(file);
  transaction.exec("pragma busy_timeout = 60000");
  for (const end of ["rollback", "commit"]) {
    transaction.exec("begin");
    void uploads.keep(key, { transaction });
    void uploads.delete(old, { transaction });
    for (const refused of [key, old, empty])
      t.throws(() => uploads.keep(refused, { transaction }), { code: "not-found" });
    transaction.exec(end);
  }
  t.throws(() => uploads.delete(key, { transaction }), { code: "invalid", message: /not an open transaction/ });
  t.same(await scene.survivors(), [key]);
});
