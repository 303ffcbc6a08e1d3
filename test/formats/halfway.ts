/** A program that ends in the middle of changing an attached folder. `make.ts` keeps what it leaves behind. */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DiskSteps } from "../crash/folders/disk-steps.js";
import { defaultDeadlines } from "../fixture.js";

const [data = "", dir = ""] = process.argv.slice(2);
if (data === "") process.exit(0); // Started by somebody who takes it for a test.

for (const name of ["a", "b", "c", "gone"]) writeFileSync(join(dir, name), "old");
const steps = new DiskSteps(dir);
const cluster = await defaultDeadlines.open({ data, replicas: 1 });
await cluster.folders.attach("site", dir);
steps.arm((_step, name) => {
  // One file is replaced. The renames of the others may be under way, so `leaveFolder` checks what is left.
  if (name === "rename" && readFileSync(join(dir, "a"), "utf8") === "new") process.kill(process.pid, "SIGKILL");
});
await cluster.transaction(async (t) => {
  const site = t.folder("site");
  for (const name of ["a", "b", "c", "made/d"]) await site.write(name, "new");
  await site.delete("gone");
  t.put("deployed", true);
});
