/** A pin keeps the pages of a snapshot while the owner goes on writing. */

import { setTimeout as sleep } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { examine } from "../../storage/maintenance/examination.js";
import { pinForReader } from "../../storage/maintenance/pins.js";
import { Snapshot } from "../../storage/maintenance/snapshot.js";
import { openLmdb } from "../../storage/open-lmdb.js";
import { put } from "../contract/records.js";
import { type Test, t } from "../tap.js";
import { temporaryFolder } from "./folder.js";

setFlagsFromString("--expose-gc");
const collectGarbage = runInNewContext("gc");
const identity = { cluster: "abc", node: "n1" };

/** Returns the damages that a snapshot finds after the owner has rewritten its store several times. */
async function damagesAfterWrites(t: Test, { isReleased = false }) {
  const folder = temporaryFolder(t);
  const rewrite = (round: number) => {
    const storage = openLmdb({ folder, identity, create: true, retainedChanges: 1 });
    Array.from(storage.replay());
    storage.commit({
      records: [],
      writes: Array.from({ length: 300 }, (_, n) => put(`k${n}`, String(round).repeat(99))),
    });
    storage.close();
  };
  rewrite(0);
  const pin = pinForReader(folder);
  const snapshot = new Snapshot({ folder, identity, sinceEpoch: 0, pinned: pin.inode });
  if (isReleased) pin.release();
  // The library lets go of its own reference to a read transaction in a timer.
  for (let turn = 0; turn < 3; turn += 1) await sleep(2).then(collectGarbage);
  for (let round = 1; round < 6; round += 1) rewrite(round);
  const steps = examine(snapshot);
  let step = steps.next();
  while (!step.done) step = steps.next();
  snapshot.close();
  if (!isReleased) pin.release();
  return step.value.damages;
}

t.test("a pinned snapshot stays whole, and one without a pin notices that it is overwritten", async (t) => {
  t.same(await damagesAfterWrites(t, {}), []);
  t.ok((await damagesAfterWrites(t, { isReleased: true })).length > 0);
});
