/** A repair on another machine keeps the files of the old storage, refuses an outdated source, and needs room. */

import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { nodeOf } from "../../cli/prove/torture/nodes.js";
import { until } from "../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../runtime/api/cluster/cluster.js";
import type { OpenOptions } from "../../runtime/api/cluster/open-options.js";
import { type RunningParticipant, startParticipant } from "../../runtime/server/replica-server.js";
import { isHeld, open, settled } from "../fixture.js";
import { bytesOf, contentPath } from "../runtime/cluster/files/stored-files.js";
import { fileOf, flip } from "../runtime/cluster/maintenance/damaged-cluster.js";
import { leaveFree, MIB, noDisk, smallDisk } from "../small-disk.js";
import { temporaryFolder } from "../storage/folder.js";
import { type Test, t } from "../tap.js";

const ROW = "value-to-damage";

/** The coordinator A, and the participants B and C. Each `run` starts all of them, and stops them again. */
function machines(t: Test, options: OpenOptions = {}, diskOfC = temporaryFolder(t)) {
  const folders = { A: temporaryFolder(t), B: temporaryFolder(t), C: join(diskOfC, "C") };
  const participants: Record<string, string> = { B: "127.0.0.1:0", C: "127.0.0.1:0" };
  const start = async (id: "B" | "C"): Promise<RunningParticipant> => {
    const participant = await startParticipant({ id, listen: participants[id] ?? "", data: folders[id] });
    participants[id] = new URL(participant.url).host;
    return participant;
  };
  const run = async (work: (cluster: ReturningCluster) => Promise<unknown>): Promise<void> => {
    const running = [await start("B"), await start("C")];
    const cluster = await open({ data: folders.A, participants, ...options });
    await work(cluster).finally(() => cluster.close().then(() => Promise.all(running.map(({ close }) => close()))));
  };
  const withDamagedC = (work: (cluster: ReturningCluster) => Promise<unknown>): Promise<void> => {
    flip(fileOf(folders.C, "C"), ROW);
    return run(async (cluster) => {
      const isAdvised = async () => /ayes repair C/.test(nodeOf(await cluster.status(), "C").next ?? "");
      await until("the status advises a repair", isAdvised);
      await work(cluster);
    });
  };
  return { folders, run, withDamagedC };
}

t.test("the only copy of a file stays, and a write waits for the repair", async (t) => {
  const { folders, run, withDamagedC } = machines(t);
  const bytes = bytesOf(1);
  await run((cluster) => cluster.put("row", ROW).then(() => cluster.files.write("only", bytes)));
  rmSync(contentPath(folders.B, "B", bytes));
  await withDamagedC(async (cluster) => {
    const [repaired, written] = await Promise.all([cluster.repair("C"), cluster.put("a", 1)]);
    t.match({ ...repaired, ...written }, { source: "B", lost: undefined, outcome: "committed" });
    t.ok(bytes.equals(await (await cluster.files.read("only")).bytes()));
  });
});

t.test("an outdated source is refused", async (t) => {
  const [{ folders, run, withDamagedC }, older] = [machines(t), temporaryFolder(t)];
  await run((cluster) => cluster.put("row", ROW));
  await run(async (cluster) => {
    await cluster.verify();
    for (const id of ["A", "B"] as const) cpSync(join(folders[id], "nodes"), join(older, id), { recursive: true });
    t.match(await cluster.put("paid", 1, { id: "payment" }), { outcome: "committed" });
    await settled(cluster);
  });
  // The coordinator would refuse B if it knew of the payment.
  for (const id of ["A", "B"] as const) {
    rmSync(join(folders[id], "nodes"), { recursive: true });
    cpSync(join(older, id), join(folders[id], "nodes"), { recursive: true });
  }
  await withDamagedC(async (cluster) => {
    const lack = { code: "stale-store", message: /B lacks transaction payment, which C has committed/ };
    await t.rejects(cluster.repair("C"), lack);
    await t.rejects(cluster.nodes.replace("C"), lack);
    t.match(await cluster.repair("C", { force: true }), { source: "B" });
  });
});

t.test("an open three-phase commit does not keep the repair waiting", async (t) => {
  const { run, withDamagedC } = machines(t, { protocol: "3pc", acceptUnsafe3pc: true, chaos: true });
  await run((cluster) => cluster.put("row", ROW));
  await run(async (cluster) => {
    await cluster.crash("c1", { at: "partial-precommit", targets: [], restart: false });
    for (const node of ["B", "C"]) await cluster.crash(node, { at: "after-vote", restart: false });
    let outcome: string | undefined;
    void cluster.put("order", 1, { retry: false }).then((result) => (outcome = result.outcome), String);
    // The coordinator aborts instead if it learns of a crash before it gets the vote.
    await until("c1 has crashed or aborted", () => outcome === "aborted" || isHeld(cluster, "c1"));
  });
  await withDamagedC(async (cluster) => {
    await cluster.repair("C");
    t.match(await cluster.put("order", 2), { outcome: "committed" });
  });
});

const disk = smallDisk(t, 100);
t.test("a machine without room for the contents keeps its storage", { skip: noDisk(disk) }, async (t) => {
  const { folders, run, withDamagedC } = machines(t, {}, disk);
  const files = [1, 2, 3].map(bytesOf);
  await run(async (cluster) => {
    await cluster.put("row", ROW);
    for (const [index, bytes] of files.entries()) await cluster.files.write(`file-${index}`, bytes);
  });
  for (const bytes of files) rmSync(contentPath(folders.C, "C", bytes));
  const free = leaveFree(disk ?? "", 5 * MIB);
  await withDamagedC(async (cluster) => {
    await t.rejects(cluster.repair("C"), { code: "disk-full", message: /needs \d+ bytes, but only/ });
    free();
    t.match(await cluster.repair("C"), { contents: 3 });
  });
});
