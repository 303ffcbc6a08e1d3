/** One machine of several is put back from a snapshot. */

import { cpSync, rmSync } from "node:fs";
import { nodeOf } from "../../cli/prove/torture/nodes.js";
import { until } from "../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../runtime/api/cluster/cluster.js";
import { type RunningParticipant, startParticipant } from "../../runtime/server/replica-server.js";
import { runAyes } from "../cli/ayes.js";
import { open } from "../fixture.js";
import { temporaryFolder } from "../storage/folder.js";
import { type Test, t } from "../tap.js";

/** The participants B and C, and the coordinator A. `meanwhile` runs between the snapshot of a machine and its restore. */
async function restored(t: Test, machine: string, meanwhile: (cluster: ReturningCluster) => Promise<unknown>) {
  const folder = temporaryFolder(t);
  const running = new Map<string, RunningParticipant>();
  const places: Record<string, string> = { B: "127.0.0.1:0", C: "127.0.0.1:0" };
  const start = async (id: string) => {
    const participant = await startParticipant({ id, listen: places[id] ?? "", data: `${folder}/${id}` });
    places[id] = new URL(participant.url).host;
    running.set(id, participant);
  };
  const startAll = () => Promise.all(["B", "C"].map(start));
  const stopAll = () => Promise.all([...running.values()].map((participant) => participant.close()));
  const opened = (more = {}) => open({ data: `${folder}/A`, participants: places, ...more });
  const session = async (work: (cluster: ReturningCluster) => Promise<unknown>) => {
    await startAll();
    const cluster = await opened();
    await work(cluster);
    await cluster.close();
    await stopAll();
  };
  await session((cluster) => cluster.put("balance", 100, { protocol: "2pc" }));
  cpSync(`${folder}/${machine}`, `${folder}/snapshot`, { recursive: true });
  await session(async (cluster) => {
    await cluster.put("balance", 1000, { protocol: "2pc", id: "deposit" });
    await meanwhile(cluster);
  });
  rmSync(`${folder}/${machine}`, { recursive: true });
  cpSync(`${folder}/snapshot`, `${folder}/${machine}`, { recursive: true });
  await startAll();
  return { folder, opened, places, stopAll };
}

t.test("a participant serves no old value, and a repair ends the failure", async (t) => {
  const { folder, opened, stopAll } = await restored(t, "C", (cluster) => cluster.verify());
  const cluster = await opened();
  t.teardown(() => cluster.close().then(stopAll));
  await t.rejects(cluster.get("balance", { replica: "C", deadlineMs: 2000 }), { code: /unavailable|timeout/ });
  await until("the status advises a repair", async () =>
    /ayes repair C/.test(nodeOf(await cluster.status(), "C").next ?? ""),
  );
  t.match(await cluster.get("balance"), { value: 1000 });
  const doctor = async (name: string) => (await runAyes(folder, ["doctor", "--data", name])).out;
  t.match(await doctor("B"), /belongs to participant B .* can be opened/);
  t.match(await doctor("C"), /belongs to participant C .* gone back in time/);
  await cluster.repair("C");
  t.match(await cluster.get("balance", { replica: "C" }), { value: 1000 });
  t.match(await cluster.put("balance", 1001), { outcome: "committed" });
});

t.test("a coordinator is refused at each start, until it is rebuilt", async (t) => {
  const { opened, stopAll } = await restored(t, "A", (cluster) =>
    cluster.validate("B", { rule: "minimum", keys: "balance", least: 0 }),
  );
  for (const start of ["first", "second"])
    await t.rejects(opened(), { code: "stale-store", message: /--rebuild/ }, `the ${start} start`);
  const cluster = await opened({ rebuild: true });
  t.teardown(() => cluster.close().then(stopAll));
  t.match(await cluster.validator("B"), { rule: "minimum" }, "the refused starts have not replaced the validator");
  t.match(await cluster.outcome("deposit"), { outcome: "committed" });
  t.match(await cluster.put("balance", 1001), { outcome: "committed" });
});

t.test("a coordinator with an outdated list of members serves nothing, until it is rebuilt", async (t) => {
  const { opened, places, stopAll } = await restored(t, "A", (cluster) => cluster.nodes.remove("C"));
  for (const start of ["first", "second"])
    await t.rejects(opened(), { code: "stale-store", message: /--rebuild/ }, `the ${start} start`);
  // The refusals do not wait for the participants' nodes, and a rebuild gives a starting node only five seconds.
  await until("B has started", async () => (await fetch(`http://${places.B}/readyz`)).ok);
  await t.rejects(opened({ rebuild: true }), { code: "wrong-cluster", message: /C is not a member/ });
  const cluster = await opened({ rebuild: true, participants: { B: places.B ?? "" } });
  t.teardown(() => cluster.close().then(stopAll));
  t.match((await cluster.status()).nodes, [{ id: "c1" }, { id: "B" }]);
  t.match(await cluster.put("balance", 1001), { outcome: "committed" });
});
