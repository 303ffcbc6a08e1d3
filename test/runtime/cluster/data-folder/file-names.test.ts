/** Ordinary runs write no file that a watcher takes for source code, and the files of 0.6.0 still count. */

import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { Epochs } from "../../../../runtime/cluster/data-folder/epochs.js";
import { migrateFolder } from "../../../../runtime/cluster/data-folder/migrations.js";
import { open } from "../../../fixture.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";

for (const membership of ["all", "up-set"] as const) {
  t.test(`a second run with the membership ${membership} writes no JSON file`, async (t) => {
    const [data, site] = [temporaryFolder(t), temporaryFolder(t)];
    const run = async () => {
      const cluster = await open({ data, replicas: 2, membership });
      await cluster.validate("n1", { rule: "max-value-bytes", bytes: 100_000 });
      if (membership === "all") await cluster.folders.attach("site", site);
      await cluster.put("stock", 10);
      await cluster.close();
      const names = readdirSync(data, { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".json"));
      return Object.fromEntries(names.map((name) => [name, statSync(`${data}/${name}`).mtimeMs]));
    };
    t.same(await run(), await run());
  });
}

t.test("the files of 0.6.0 replace those of this version, whatever their epochs are", async (t) => {
  for (const other of [9, 11]) {
    const data = temporaryFolder(t);
    const write = (name: string, epochs: object) => writeFileSync(`${data}/${name}`, JSON.stringify(epochs));
    const epochs = new Epochs(data);
    write("epochs.json", { n1: 10, n2: 9 });
    write("in-sync.json", { n1: 10 });
    for (const name of ["epochs", "in-sync"]) write(name, { n1: other, n2: other });
    migrateFolder(data);
    t.same(epochs.recall(), { n1: 10, n2: 9 });
    t.same(epochs.lastCleanStop(), { inSync: ["n1"], unchanged: ["n1"] });
    epochs.remember("n1", 11);
    epochs.noteCleanStop({ n1: 11 });
    t.same(readdirSync(data).sort(), ["epochs", "in-sync"]);
    t.same(epochs.recall(), { n1: 11, n2: 9 });
  }
});

t.test("the note of a later clean stop never counts for an archive that was unpacked over it", async (t) => {
  const data = temporaryFolder(t);
  writeFileSync(`${data}/epochs`, '{"n1":5}');
  writeFileSync(`${data}/in-sync`, '{"n1":6}');
  for (const _ of ["the first start", "the start after a crash"]) {
    const epochs = new Epochs(data);
    epochs.recall();
    t.same(epochs.lastCleanStop(), { inSync: [], unchanged: [] });
    epochs.remember("n1", 6);
  }
});

t.test("a start notices an outdated replica by the epochs of 0.6.0, and drops its failures", async (t) => {
  const data = temporaryFolder(t);
  await (await open({ data, replicas: 2 })).close();
  const epochs = JSON.parse(readFileSync(`${data}/epochs`, "utf8"));
  rmSync(`${data}/epochs`);
  writeFileSync(`${data}/epochs.json`, JSON.stringify({ ...epochs, n2: 50 }));
  writeFileSync(`${data}/failures.json`, "[]");
  const cluster = await open({ data });
  t.match(await cluster.status(), { nodes: [{ id: "c1" }, { id: "n1", state: "up" }, { id: "n2", reason: /run 50/ }] });
  await cluster.close();
  t.same(
    readdirSync(data).filter((name) => /^(epochs|failures)/.test(name)),
    ["epochs"],
  );
});
