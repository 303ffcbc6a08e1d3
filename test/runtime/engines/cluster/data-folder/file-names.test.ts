/** Ordinary runs write no file that a watcher takes for source code, and the files of 0.6.0 still count. */

import { readdirSync, statSync, writeFileSync } from "node:fs";
import { Epochs } from "../../../../../runtime/engines/cluster/data-folder/epochs.js";
import { FailureFile, readFailures } from "../../../../../runtime/engines/cluster/status/failure-file.js";
import { open } from "../../../../fixture.js";
import { temporaryFolder } from "../../../../storage/folder.js";
import { t } from "../../../../tap.js";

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

for (const [later, earlier] of [
  ["", ".json"],
  [".json", ""],
]) {
  t.test(`an outdated epochs${earlier} or in-sync${earlier} does not overrule the other name`, async (t) => {
    const data = temporaryFolder(t);
    const write = (name: string, epochs: object) => writeFileSync(`${data}/${name}`, JSON.stringify(epochs));
    const epochs = new Epochs(data);
    const read = () => [epochs.recall(), epochs.lastCleanStop()];
    const right = [
      { n1: 10, n2: 9 },
      { inSync: ["n1"], unchanged: ["n1"] },
    ];
    write(`epochs${later}`, { n1: 10, n2: 9 });
    write(`in-sync${later}`, { n1: 10 });
    t.same(read(), right);
    for (const name of ["epochs", "in-sync"]) write(name + earlier, { n1: 9, n2: 9 });
    t.same(read(), right);
    write(`in-sync${earlier}`, { n2: 9 });
    t.same(epochs.lastCleanStop(), { inSync: [], unchanged: [] }, "notes in an unknown order count as a crash");
    epochs.remember("n1", 11);
    epochs.noteCleanStop({ n1: 11 });
    t.same(readdirSync(data).sort(), ["epochs", "in-sync"]);
    t.same(epochs.recall(), { n1: 11, n2: 9 });
  });
}

t.test("the failures of an older cluster are reported until this version has run", async (t) => {
  const data = temporaryFolder(t);
  const failures = [{ id: "n1", reason: "its storage is damaged", next: "repair it" }];
  writeFileSync(`${data}/failures.json`, JSON.stringify(failures));
  t.same(await readFailures(data), failures);
  await new FailureFile(data, undefined).close();
  t.same(await readFailures(data), []);
});
