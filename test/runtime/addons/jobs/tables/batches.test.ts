/** A batch that fails in its second statement leaves no job, even if the application then commits. */

import { sqlite } from "../../../../../runtime/client.js";
import { join } from "../../../../fixture.js";
import { SKIP, startSqlServer } from "../../../../servers/sql-servers.js";
import { NO_SQLITE, openSqlite } from "../../../../servers/sqlite-file.js";
import { temporaryFolder } from "../../../../storage/folder.js";
import { t } from "../../../../tap.js";
import { appOn, begin, drained, numbers } from "./scene.js";

const FAILING = numbers(501).map((data) => ({ data, priority: data }));
const GOOD = [{ data: "b" }, { data: "c" }];

for (const kind of ["MariaDB", "MySQL"] as const) {
  t.test(kind, { skip: SKIP[kind] }, async (t) => {
    const database = await (await startSqlServer(t, kind)).database();
    const queue = (await appOn(t, database)).queue("mails");
    await queue.send("a");
    await database.query("alter table ayes_jobs add constraint refused check (priority < 500)");
    const transaction = await begin(t, database);
    await Promise.all([
      queue.sendMany(GOOD, { transaction }),
      t.rejects(queue.sendMany(FAILING, { transaction }), { message: /refused/ }),
      queue.send("d", { transaction }),
    ]);
    await transaction.query("commit");
    t.strictSame(await drained(queue), ["a", "b", "c", "d"]);
  });
}

t.test("SQLite", { skip: NO_SQLITE }, async (t) => {
  const file = `${temporaryFolder(t)}/shop.db`;
  await using app = await join({ db: sqlite(() => openSqlite(file)) });
  const queue = app.queue("mails");
  await queue.send("a");
  const transaction = openSqlite(file);
  transaction.exec(
    "create trigger refusing before insert on ayes_jobs when new.priority = 500 begin select raise(abort, 'refused'); end; begin",
  );
  t.throws(() => queue.sendMany(FAILING, { transaction }), { message: /refused/ });
  void queue.sendMany(GOOD, { transaction });
  transaction.exec("commit");
  transaction.close();
  t.strictSame(await drained(queue), ["a", "b", "c"]);
});
