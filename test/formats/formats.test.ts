/** Every format that was ever released is opened by the code of today, read, written and verified; a newer one is refused. */

import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { restore } from "../../runtime/cluster/maintenance/backup/restore.js";
import { VERSION } from "../../runtime/support/version.js";
import { open, settled } from "../fixture.js";
import { rerun } from "../runtime/cluster/history/recorded.js";
import { temporaryFolder } from "../storage/folder.js";
import { t } from "../tap.js";
import { expectDatabase } from "./database.js";
import { describeFormats } from "./description.js";
import { expectExport } from "./exports.js";
import { expectAll, expectFolder, FORMATS, unpack } from "./golden.js";
import { expectGuards } from "./guards.js";
import { expectRequests } from "./requests.js";

const versions = readdirSync(FORMATS).filter((name) => /^\d/.test(name));
t.ok(versions.includes(VERSION), `there is a golden folder of ${VERSION}: npm run update:formats`);

t.test("no stored format and no wire version changes without a new package version", async (t) => {
  t.equal(
    await describeFormats(),
    readFileSync(join(FORMATS, VERSION, "formats.txt"), "utf8"),
    `the formats are those of ${VERSION}. To change a format, raise the version in package.json and run npm run update:formats`,
  );
});

for (const version of versions) {
  t.test(`what ayes ${version} has left`, async (t) => {
    const data = temporaryFolder(t);
    unpack(join(FORMATS, version, "data.json.gz"), data);
    const cluster = await open({ data });
    await expectAll(t, cluster, true);
    await cluster.close();
    t.match(
      JSON.parse(readFileSync(join(data, "cluster.json"), "utf8")),
      { version: VERSION },
      "it says who had it last",
    );

    const restored = join(temporaryFolder(t), "restored");
    await restore(join(FORMATS, version, "backup.ayes"), restored, {}, { what: "restore", done: 0, of: 0 });
    const again = await open({ data: restored });
    await expectAll(t, again, false);
    // The replicas of older releases did not log which request an id stands for.
    if (!/^0\.[1-6]\./.test(version))
      t.match(await again.put("plain", "another", { id: "mine" }), { why: { code: "id-reused" } });
    await again.close();

    const home = temporaryFolder(t);
    unpack(join(FORMATS, version, "folder.json.gz"), home);
    await expectFolder(t, home);
  });

  // Databases have held files since 0.7.0.
  const database = join(FORMATS, version, "database.json.gz");
  if (existsSync(database))
    t.test(`the files that ayes ${version} has left in SQLite`, (t) => expectDatabase(t, database));

  // The guards against copies have existed since 0.8.0.
  const guards = join(FORMATS, version, "guards.json.gz");
  if (existsSync(guards)) t.test(`the guards that ayes ${version} has left`, (t) => expectGuards(t, guards));

  // The header `Idempotency-Key` has counted since 0.8.0.
  const requests = join(FORMATS, version, "requests.json.gz");
  if (existsSync(requests))
    t.test(`the requests that ayes ${version} has committed`, (t) => expectRequests(t, requests, version));

  // Recordings replay from 0.11.0 on.
  const recording = join(FORMATS, version, "recording.gz");
  if (existsSync(recording))
    t.test(`the recording of ayes ${version} replays`, async (t) => {
      const lines = gunzipSync(readFileSync(recording)).toString().trimEnd().split("\n");
      t.match(rerun(lines), Array(4).fill({ unheard: 0 }));
      const altered = lines.map((line) => line.replaceAll('"not-a-number"', '"conflict"'));
      t.match(rerun(altered), { what: /"conflict".* in the recording/ }, "another error code is still a difference");
      const older = lines.map((line) => line.replace(',"backsOff":true', ""));
      t.throws(() => rerun(older), { code: "invalid", message: /from Ayes 0\.10\.0 or earlier/ });
    });
}

t.test("the transaction that ayes 0.9.0 has left stuck ends, and its acknowledged write is present", async (t) => {
  const data = temporaryFolder(t);
  unpack(join(FORMATS, "0.9.0", "stuck.json.gz"), data);
  await using cluster = await open({ data });
  await settled(cluster);
  t.same(await cluster.doubt.list(), []);
  for (const replica of ["n1", "n2"]) t.equal((await cluster.get("order", { replica })).value, "paid", replica);
  t.match(await cluster.put("order", "shipped"), { outcome: "committed" }, "its key is no longer locked");
  t.match(await cluster.verify(), { whole: true });
});

t.test("the export of each release imports, and its constraints can be declared again", async (t) => {
  await using cluster = await open({ temporary: true, replicas: 1 });
  for (const version of versions) {
    await t.test(version, (t) => expectExport(t, cluster, join(FORMATS, version, "export.jsonl")));
    for (const { prefix } of await cluster.constraints()) await cluster.unconstrain(prefix);
    await cluster.clear({ all: true });
  }
});

t.test("a newer format is refused, with the version to use, and nothing is changed", async (t) => {
  const data = temporaryFolder(t);
  unpack(join(FORMATS, VERSION, "data.json.gz"), data);
  const path = join(data, "cluster.json");
  const shape = JSON.parse(readFileSync(path, "utf8")) as object;
  const newer = JSON.stringify({ ...shape, format: 3, version: "9.1.0" });
  writeFileSync(path, newer);
  await t.rejects(open({ data }), { code: "other-version", message: /has data format 3.*Use ayes 9\.1\.0/ });
  t.equal(readFileSync(path, "utf8"), newer);
});
