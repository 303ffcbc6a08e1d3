/** MEM8. A coordinator with a new log knows the ids that the replicas have forgotten. */

import { rmSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { ReturningCluster } from "../../../../runtime/client.js";
import { restore } from "../../../../runtime/cluster/maintenance/backup/restore.js";
import { open, settled } from "../../../fixture.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";

const OPTIONS = { replicas: 2, chaos: true, settings: { retainedOutcomes: 10 } } as const;
const IDS = Array.from({ length: 60 }, (_, index) => `payment-${index}`);

async function afterPayments(data: string): Promise<ReturningCluster> {
  const cluster = await open({ ...OPTIONS, data });
  for (const id of IDS) await cluster.put(id, 1, { id });
  await settled(cluster);
  return cluster;
}

/** The distinct answers to a repetition of each payment, while a replica is down. */
async function repetitions(cluster: ReturningCluster): Promise<string[]> {
  await settled(cluster);
  await cluster.crash("n2", { restart: false });
  const answers = new Set<string>();
  for (const id of IDS) {
    const result = await cluster.put(id, 1, { id });
    answers.add(result.outcome === "committed" ? result.outcome : `${result.outcome} ${result.why.code}`);
  }
  return [...answers].sort();
}

t.test("a rebuilt coordinator reports no forgotten commit as aborted", async (t) => {
  const data = temporaryFolder(t);
  await using cluster = await afterPayments(data);
  await cluster.crash("c1", { restart: false });
  rmSync(join(data, "nodes", "c1"), { recursive: true });
  await cluster.repair("c1");
  t.same(await repetitions(cluster), ["committed", "unknown expired"]);
  t.match(await cluster.put("new", 1, { id: "new" }), { outcome: "aborted", why: { code: "unavailable" } });
});

t.test("the coordinator of a restored backup reports no forgotten commit as aborted", async (t) => {
  const folder = temporaryFolder(t);
  const [file, data] = [join(folder, "backup"), join(folder, "restored")];
  await using original = await afterPayments(join(folder, "original"));
  await writeFile(file, original.backup());
  await restore(file, data, {}, { what: "restore", done: 0, of: 0 });
  await using cluster = await open({ ...OPTIONS, data });
  t.same(await repetitions(cluster), ["committed", "unknown expired"]);
});
