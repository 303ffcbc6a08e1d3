/** Storage that is not current stays refused: by its owner, by a reader, and on a full disk. */

import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { Snapshot } from "../../storage/maintenance/snapshot.js";
import { openLmdb } from "../../storage/open-lmdb.js";
import { checkVerdict, writeVerdict } from "../../storage/verdict.js";
import { put } from "../contract/records.js";
import { fillUp, noDisk, smallDisk } from "../small-disk.js";
import { t } from "../tap.js";
import { temporaryFolder } from "./folder.js";

const identity = { cluster: "abc", node: "n1" };

t.test("a copy that has read the data file long before the journal", async (t) => {
  const [folder, copy] = [join(temporaryFolder(t), "n1"), join(temporaryFolder(t), "n1")];
  const storage = openLmdb({ folder, identity, create: true });
  Array.from(storage.replay());
  const commit = (position: number) =>
    storage.commit({ records: [], writes: [{ ...put("a", "1", `t${position}`), position }] });
  commit(1);
  cpSync(folder, copy, { recursive: true });
  rmSync(join(copy, "lmdb", "lock.mdb"));
  commit(2);
  storage.settle();
  commit(3);
  const journal = `journal-${storage.epoch}`;
  cpSync(join(folder, journal), join(copy, journal));
  storage.close();
  const refusal = { code: "stale-store", message: /a data file that is older than its journal/ };
  t.throws(() => new Snapshot({ folder: copy, identity, sinceEpoch: 0 }), refusal);
  t.throws(() => openLmdb({ folder: copy, identity, create: false }), refusal);
});

const disk = smallDisk(t, 1);
t.test("a verdict holds although the disk has no room for its reason", { skip: noDisk(disk) }, async (t) => {
  const folder = disk as string;
  fillUp(folder);
  writeVerdict(folder, "it lacks a commit");
  t.throws(() => checkVerdict(folder), { code: "stale-store", message: /^the storage is not current/ });
});
