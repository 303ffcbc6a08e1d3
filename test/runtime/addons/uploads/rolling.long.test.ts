/** Uploads next to processes of the last release, which share their tables. */

import { generous, join } from "../../../fixture.js";
import { SKIP, startSqlServer } from "../../../servers/sql-servers.js";
import { t } from "../../../tap.js";
import { NO_HISTORY, released } from "../../released.js";
import { expire, png, Scene } from "./scene.js";

t.test(
  "the last release and this one finish each other's files",
  { skip: NO_HISTORY || SKIP.PostgreSQL },
  async (t) => {
    const [old, database] = [await released(), await (await startSqlServer(t, "PostgreSQL")).database()];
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
