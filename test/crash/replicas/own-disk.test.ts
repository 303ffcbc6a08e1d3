/** A node whose folder is a link gets its new storage on that disk, and no failure keeps the cluster from opening. */

import fs from "node:fs";
import { join } from "node:path";
import { nodeOf } from "../../../cli/prove/torture/nodes.js";
import { draftOf, finishPlacements, place } from "../../../runtime/cluster/maintenance/placement.js";
import { open } from "../../fixture.js";
import { temporaryFolder } from "../../storage/folder.js";
import { contains, t } from "../../tap.js";
import { DiskSteps } from "../folders/disk-steps.js";

t.test("a lost disk is refused until its folder exists, and then gets the copy", async (t) => {
  const [data, disk] = [temporaryFolder(t), join(temporaryFolder(t), "n2")];
  const link = join(data, "nodes", "n2");
  const first = await open({ data, replicas: 2 });
  await first.put("stock", 7);
  await first.close();
  // A failed replacement of 0.4.0 has left this name behind.
  fs.renameSync(link, `${link}.new`);
  fs.symlinkSync(disk, link);
  const cluster = await open({ data });
  t.teardown(() => cluster.close());
  await t.rejects(cluster.repair("n2"), { code: "not-writable", message: contains(disk) });
  await t.rejects(cluster.nodes.replace("n2"), { code: "not-writable", message: contains(disk) });
  fs.mkdirSync(join(disk, "lost+found"), { recursive: true });
  t.match(await cluster.repair("n2"), { source: "n1", kept: undefined });
  const { kept = "" } = await cluster.nodes.replace("n2");
  const left = fs.readdirSync(kept);
  t.same([left.includes("node.json"), left.includes("lost+found"), fs.readlinkSync(link)], [true, false, disk]);
  await cluster.nodes.remove("n2");
  await cluster.nodes.add("n2");
  t.equal(fs.readlinkSync(link), disk);
  t.match(await cluster.get("stock", { replica: "n2" }), { value: 7 });
  await cluster.close();

  // Every call on a link to itself fails, as on a disk that has died.
  fs.rmSync(disk, { recursive: true });
  fs.symlinkSync(disk, disk);
  const again = await open({ data });
  t.teardown(() => again.close());
  t.match(nodeOf(await again.status(), "n2"), { next: /^run `ayes node remove n2`/ });
  await again.nodes.remove("n2");
  t.match(await again.put("stock", 8), { outcome: "committed" });
});

t.test("an exchange that stops at any step leaves the old storage or the new", async (t) => {
  const root = temporaryFolder(t);
  const steps = new DiskSteps(root);
  const entries = { old: ["journal-1", "lmdb", "mark", "node.json"], new: ["lmdb", "mark", "node.json"] };
  const seen = new Set<string>();
  // The name of the old storage has the time, which a fast machine repeats.
  const { now } = Date;
  const frozen = now();
  Date.now = () => frozen;
  t.teardown(() => void Object.assign(Date, { now }));
  for (let last = 1, isCut = true; isCut; last += 1) {
    const data = join(root, String(last));
    const folder = join(data, "nodes", "n2");
    for (const name of ["nodes", "disk"]) fs.mkdirSync(join(data, name), { recursive: true });
    fs.symlinkSync(join(data, "disk"), folder);
    fs.mkdirSync(draftOf(folder));
    for (const name of entries.old) fs.writeFileSync(join(folder, name), "old");
    for (const name of entries.new) fs.writeFileSync(join(draftOf(folder), name), "new");
    let renames = 0;
    steps.arm((_, name) => {
      if (name === "renameSync" && ++renames === last) throw new Error("the power fails");
    });
    try {
      place(folder, "replaced");
      isCut = false;
    } catch (error) {
      t.match(error, /the power fails/);
    }
    steps.arm(() => undefined);
    finishPlacements(data, ["n2"]);
    const read = (name: string) => fs.readFileSync(join(folder, name), "utf8");
    const age = read("node.json") as keyof typeof entries;
    const found = fs.readdirSync(folder).filter((name) => !name.startsWith("replaced-"));
    t.same([found.sort(), found.map(read)], [entries[age], entries[age].map(() => age)], `step ${last}`);
    seen.add(age);
  }
  t.same([...seen], ["old", "new"]);
});
