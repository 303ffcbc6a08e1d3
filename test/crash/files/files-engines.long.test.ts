/** A process that writes files to a database or to etcd is killed. Each file is old or new, and the collector removes what is left. */

import { setTimeout as sleep } from "node:timers/promises";
import { timeLimit } from "../../limits.js";
import { nextRandom } from "../../random.js";
import { collect } from "../../runtime/engines/files/collecting.js";
import { PLACES, startPlace } from "../../runtime/engines/files/places.js";
import { gateSample, rounds, sample } from "../../sample.js";
import { sampledKinds } from "../../servers/sql-servers.js";
import { temporaryFolder } from "../../storage/folder.js";
import { t } from "../../tap.js";
import { FileKiller } from "./file-killer.js";
import { storedViolations } from "./file-load.js";

const kinds = [...sampledKinds("MariaDB"), ...sample(["SQLite", "etcd"] as const)];

for (const kind of gateSample(kinds, { outerStride: 2 })) {
  t.test(kind, { skip: PLACES[kind] }, async (t) => {
    const place = await startPlace(t, kind);
    const killer = new FileKiller({ data: place.url, hosts: "threads", files: 21, temporary: temporaryFolder(t) });
    const inTime = timeLimit("some versions have committed");
    for (let [kills, committed] = [0, 0]; kills < rounds(3, 30) || (committed < 4 && inTime()); kills += 1) {
      const round = await killer.round(() => sleep(nextRandom() * 400 + (committed < 4 ? kills * 200 : 0)));
      t.same(round.violations, [], `after ${kills} kills`);
      committed += round.committed;
    }
    const left = await collect(place);
    await using app = await place.open();
    t.same(await storedViolations(app), []);
    const large = (await app.files.list()).files.filter(({ size }) => size > 65_536).length;
    t.same(left, { chunks: large, marks: large });
  });
}
