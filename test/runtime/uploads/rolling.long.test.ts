/** Uploads next to a process of 0.3.0, which shares their tables. */

import { generous, join } from "../../fixture.js";
import { SKIP, startSqlServer } from "../../servers/sql-servers.js";
import { t } from "../../tap.js";
import { NO_HISTORY, released } from "../released.js";
import { hasten, Scene } from "./scene.js";

t.test("its workers leave the deletions alone", { skip: NO_HISTORY || SKIP.PostgreSQL }, async (t) => {
  const [old, database] = [await released("0.3.0"), await (await startSqlServer(t, "PostgreSQL")).database()];
  await using earlier = await generous(old.join)({ db: database.store({}, false, old) });
  const mails = earlier.queue("mails");
  await mails.send("creates the tables");
  await using first = await join({ db: database.store() });
  const before = new Scene(first);
  const [deleted, key] = [await before.kept(), await before.write(), await before.write()];
  await before.uploads.delete(deleted, { delayMs: 3_600_000 });
  await first.close();
  await hasten(earlier, before.uploads, "requested");
  t.same(await mails.drain(() => undefined, { skipDelays: true, keepMs: 0 }), { done: 1, failed: 0 });
  t.match(await earlier.queue(before.queue).counts(), { waiting: 5, ready: 1, running: 0 });
  t.match(await earlier.metrics(), /^ayes_jobs_waiting\{queue="ayes-uploads.set1"\} 5$/m);
  await using second = await join({ db: database.store() });
  const after = new Scene(second, before);
  await after.uploads.keep(key);
  t.same(await after.survivors(), [key]);
});
