/** A copy of a node's storage that runs out of room reports a full disk, so that a compaction tries that node again later. */

import { join } from "node:path";
import { storedSpecsOf } from "../../../../runtime/cluster/data-folder/specs.js";
import { Examiner } from "../../../../runtime/cluster/examiner/examiner.js";
import { targetOf } from "../../../../runtime/nodes/node-spec.js";
import { open } from "../../../fixture.js";
import { noDisk, smallDisk } from "../../../small-disk.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";

const disk = smallDisk(t, 1);

t.test("the disk fills up during the copy", { skip: noDisk(disk) }, async (t) => {
  const data = temporaryFolder(t);
  const cluster = await open({ data, replicas: 1 });
  for (let index = 0; index < 30; index += 1) await cluster.put(`key ${index}`, "x".repeat(50_000));
  await cluster.close();
  const [replica] = storedSpecsOf(data).filter(({ self }) => self === "n1");
  if (!replica) throw new Error("The cluster has no replica.");
  const copying = new Examiner().closeAfter(async (examiner) => {
    await examiner.open(targetOf(replica));
    await examiner.compact(join(disk ?? "", "draft"));
  });
  await t.rejects(copying, { code: "disk-full", message: /no room left for the copy/ });
});
