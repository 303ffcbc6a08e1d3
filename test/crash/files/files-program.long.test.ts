/** A program that writes files is killed at each step of it: its next life finds each folder exactly old or exactly new. */

import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { sample } from "../../sample.js";
import { temporaryFolder } from "../../storage/folder.js";
import { t } from "../../tap.js";
import { FileKiller } from "./file-killer.js";
import { STEPS, seen } from "./file-steps.js";

const REPLICAS = ["n1", "n2", "n3"];
const FILES = 40;
const AFTER_MS = 150;
const LONGEST_MS = 60_000;

for (const hosts of sample(["threads", "processes"] as const)) {
  t.test(`nodes in ${hosts}`, async (t) => {
    const data = temporaryFolder(t);
    const killer = new FileKiller({ data, hosts, files: FILES, temporary: temporaryFolder(t) });
    let committed = 0;
    // A step on the disk is the same for both: every other one shows that the program ends as suddenly.
    const steps = sample(
      Object.entries(STEPS).filter((_, place) => hosts === "threads" || place % 2 === 0),
      { outerStride: 2 },
    );
    for (const [index, [name, step]] of steps.entries()) {
      const node = join(data, "nodes", REPLICAS[index % REPLICAS.length] ?? "");
      const round = await killer.round(() => seen(node, step, AFTER_MS));
      t.same(round.violations, [], `before it is killed ${name}`);
      committed += round.committed;
    }
    // Each of them may have died before its first commit.
    for (let waitMs = 1000; committed === 0 && waitMs < LONGEST_MS; waitMs *= 2) {
      committed += (await killer.round(() => sleep(waitMs))).committed;
    }
    const last = await killer.round(async () => {});
    t.same(last.violations, []);
    t.ok(committed > 0, `${committed} versions were committed`);
  });
}
