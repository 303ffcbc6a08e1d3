/** Stores give back the room that they do not need any more, and go on as before. */

import { statSync } from "node:fs";
import { join } from "node:path";
import { nodeOf } from "../../../../cli/prove/torture/nodes.js";
import type { Operation } from "../../../../runtime/api/operations.js";
import { compactFolder } from "../../../../runtime/cluster/maintenance/compaction.js";
import { open } from "../../../fixture.js";
import { fillUp, noDisk, smallDisk } from "../../../small-disk.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";

const LARGE = "x".repeat(100_000);
const KEYS = Array.from({ length: 60 }, (_, index) => `large/${index}`);

const data = temporaryFolder(t);
for (const value of [LARGE, "little"]) {
  const filling = await open({ data, replicas: 2 });
  await filling.transact(KEYS.map((key): Operation => ({ op: "put", key, value })));
  // Whoever closes puts all that waits in its place: so the large values are there, and then their room is free.
  await filling.close();
}
const cluster = await open({ data });
await cluster.put("small", 1, { id: "first" });

t.test("one node after the other, while the cluster is open", async (t) => {
  const sizes = () => ["c1", "n1", "n2"].map((node) => statSync(join(data, "nodes", node, "lmdb", "data.mdb")).size);
  const found = await cluster.compact();
  t.same(
    found.map(({ node }) => node),
    ["c1", "n1", "n2"],
  );
  t.same(
    found.map((one) => one.after),
    sizes(),
  );
  t.ok(found.every(({ after, before }) => after <= before));
  t.ok((found[1]?.after ?? 0) < (found[1]?.before ?? 0) - LARGE.length, "room is given back");
  // Many commits, which use up what is free in the new file.
  for (let round = 0; round < 30; round += 1) {
    t.match(await cluster.put(`more/${round % 5}`, round), { outcome: "committed" });
  }
  t.match(await cluster.get("small"), { value: 1, version: "first" });
  t.match(await cluster.put("small", 2, { id: "first" }), { outcome: "aborted" }, "what was remembered still is");
  t.match(await cluster.verify(), { whole: true });
  await cluster.compact();
  const { nodes } = await cluster.status();
  t.match(await cluster.compact(), Array(3).fill({ awayMs: 0 }), "where nothing can be gained no node goes away");
  t.same(
    (await cluster.status()).nodes.map(({ epoch }) => epoch),
    nodes.map(({ epoch }) => epoch),
  );
  await t.rejects(cluster.compact("n9"), { code: "no-such-node" });
});

t.test("a folder that nobody has open", async (t) => {
  await t.rejects(compactFolder(data), { code: "in-use" });
  await cluster.close();
  t.equal((await compactFolder(data)).length, 3);
  const again = await open({ data });
  t.match(await again.put("small", 3), { outcome: "committed" });
  t.match(await again.verify(), { whole: true });
  await again.close();
  await t.rejects(compactFolder(join(data, "nodes")), { code: "no-cluster" });
});

const disk = smallDisk(t, 16);
t.test("without room for another copy nothing is begun", { skip: noDisk(disk) }, async (t) => {
  const data = join(disk ?? "", "data");
  await using cluster = await open({ data, replicas: 1 });
  for (const key of KEYS.slice(0, 40)) await cluster.put(key, LARGE);
  for (const key of KEYS.slice(0, 20)) await cluster.del(key);
  const giveBack = fillUp(disk ?? "");
  await t.rejects(cluster.compact("n1"), {
    code: "disk-full",
    message: /a copy of the node's storage needs \d+ bytes, but only \d+ bytes/,
  });
  t.match(nodeOf(await cluster.status(), "n1"), { state: "up", restarts: 0 });
  t.match(await cluster.get(KEYS[30] ?? ""), { value: LARGE });
  giveBack();
  t.match(await cluster.compact("n1"), [{ node: "n1" }]);
});
