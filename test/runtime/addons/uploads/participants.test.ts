/** A deletion whose row is in another participant than its job. */

import { until } from "../../../../cli/terminal/polling.js";
import { disk, sqlite } from "../../../../runtime/client.js";
import { join } from "../../../fixture.js";
import { NO_SQLITE, openSqlite } from "../../../servers/sqlite-file.js";
import { t } from "../../../tap.js";
import { PlainStore } from "../../participants/memory-participant.js";
import { takeWarning } from "../jobs/warnings.js";
import { gated, Scene, temporaryFolder } from "./scene.js";

t.test("the file stays until that participant has committed too", { skip: NO_SQLITE }, async (t) => {
  const [users, file] = [new PlainStore(), `${temporaryFolder()}/shop.db`];
  await using app = await join({ db: sqlite(() => openSqlite(file)), users });
  await using stranger = await join({ db: sqlite(() => openSqlite(file)) });
  const scene = new Scene(app);
  const key = await scene.kept();
  const { source, reached, release } = gated();
  users.trouble.set("end", async () => {
    for await (const _ of source);
  });
  await app.queue(scene.queue).pause();
  const deleting = app.transaction(async (transaction) => {
    await scene.uploads.delete(key, { transaction });
    (await transaction.join("users")).set("picture", "none");
  });
  await reached;
  await stranger.queue(scene.queue).resume();
  await stranger.uploads(scene.uploads.name, disk(scene.folder)).sweep();
  await stranger.close();
  await scene.expire();
  t.same([users.committed.size, scene.has(key)], [0, true]);
  await takeWarning('is waiting for "users" to commit');
  release();
  t.match(await deleting, { outcome: "committed" });
  await until("the file is deleted", async () => (await scene.survivors()).length === 0);
});
