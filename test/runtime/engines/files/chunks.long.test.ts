/** The chunks of files in a database or in etcd: their limits, their collection, and what the last release makes of them. */

import { randomBytes } from "node:crypto";
import { until } from "../../../../cli/terminal/polling.js";
import { holds, MIB } from "../../../contract/files.js";
import { gateSample, sample } from "../../../sample.js";
import { sampledKinds } from "../../../servers/sql-servers.js";
import { t } from "../../../tap.js";
import { NO_HISTORY, released } from "../../released.js";
import { collect } from "./collecting.js";
import { PLACES, startPlace } from "./places.js";

const kinds = [...sampledKinds("MariaDB"), ...sample(["etcd", "SQLite"] as const)];

for (const kind of gateSample(kinds, { first: 1, outerStride: 2 })) {
  t.test(kind, { skip: PLACES[kind] }, async (t) => {
    const place = await startPlace(t, kind);
    await using app = await place.open();
    const bytes = randomBytes(MIB + 1);

    await t.test("a file that is too large or whose source fails leaves no chunk", async (t) => {
      const tooLarge = { code: "too-large", why: { next: /uploads/ } };
      const limit = kind === "etcd" ? 4 * MIB : 1024 * MIB;
      await t.rejects(app.files.write("large", [bytes], { size: limit + 1 }), tooLarge);
      const buffers = Array.from({ length: limit / MIB }, () => bytes);
      const early = { ...tooLarge, message: /the file has \d+ bytes/ };
      await t.rejects(app.files.write("large", buffers), early);
      await t.rejects(
        app.transaction((tx) => tx.files.write("large", buffers)),
        early,
      );
      if (kind === "etcd") await t.rejects(app.files.write("large", buffers.values()), tooLarge);
      function* failing(): Generator<Buffer> {
        yield* [bytes, bytes];
        throw new Error("the disk has failed");
      }
      await t.rejects(app.files.write("large", failing()), { message: /the disk has failed/ });
      t.match(await app.files.write("large", bytes, { checks: [{ key: "none", is: "exists" }] }), {
        outcome: "aborted",
      });
      await until("the chunks are gone", async () => (await place.count("chunk")) === 0);
    });

    await t.test("the collector deletes exactly the chunks that no file needs", async (t) => {
      for (const path of ["original", "replaced", "deleted"]) await app.files.write(path, bytes);
      await app.files.copy("original", "copy");
      await app.files.rename("copy", "renamed");
      await app.files.delete("original");
      await app.files.write("replaced", "small");
      const staged = await app.files.stage(bytes);
      t.same(await collect(place), { chunks: 4, marks: 2 });
      t.match(await app.files.write("late", staged), { outcome: "aborted", why: { code: "no-content", file: "late" } });
      const reading = await app.files.read("deleted");
      await app.files.delete("deleted");
      t.same(await collect(place), { chunks: 2, marks: 1 }, "also after an earlier round has kept them");
      await t.rejects(reading.bytes(), { code: "unavailable", message: /replaced or deleted during its download/ });
      t.ok(await holds(app, "renamed", bytes));
    });

    await t.test("the last release and this one read each other's files", { skip: NO_HISTORY }, async (t) => {
      await using old = await place.open(await released());
      await app.files.write("by/new", bytes);
      await old.files.write("by/old", bytes);
      await collect(place);
      t.ok(await holds(old, "by/new", bytes));
      t.ok(await holds(app, "by/old", bytes));
    });
  });
}
