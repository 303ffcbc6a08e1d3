/** Uploads next to processes of earlier releases, which share their tables. */

import { generous, join } from "../../fixture.js";
import { SKIP, startSqlServer } from "../../servers/sql-servers.js";
import { t } from "../../tap.js";
import { NO_HISTORY, released } from "../released.js";
import { expire, hasten, png, Scene } from "./scene.js";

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

for (const version of ["0.4.0", "0.5.0", "0.7.0", "0.8.0", "0.9.0"] as const)
  t.test(
    `${version} and this release finish each other's files`,
    { skip: NO_HISTORY || SKIP.PostgreSQL },
    async (t) => {
      const [old, database] = [await released(version), await (await startSqlServer(t, "PostgreSQL")).database()];
      for (const sweeper of ["earlier", "current"]) {
        await using earlier = await generous(old.join)({ db: database.store({}, false, old) });
        await using current = await join({ db: database.store() });
        const scene = new Scene(current);
        const [theirs, kept] = [earlier.uploads(scene.uploads.name, old.disk(scene.folder)), [] as string[]];
        for (const [writer, keeper] of [
          [theirs, scene.uploads],
          [scene.uploads, theirs],
        ] as const) {
          const write = async (): Promise<string> => (await writer.write(png, "")).key;
          const [key, deleted, discarded] = [await write(), await write(), await write(), await write()];
          for (const one of [key, deleted]) await keeper.keep(one);
          await writer.delete(deleted, { delayMs: 3_600_000 });
          t.ok(await scene.uploads.discard(discarded));
          kept.push(key);
        }
        await (sweeper === "earlier" ? current : earlier).close();
        await (sweeper === "earlier" ? expire(earlier, theirs) : scene.expire());
        t.same(scene.files(), kept.sort(), `the ${sweeper} release sweeps`);
      }
    },
  );
