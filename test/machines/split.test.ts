/** Replicas on several machines that hold different data, as after a split of three-phase commit: it is told, and the advice works. */

import { rmSync } from "node:fs";
import { nodeOf } from "../../cli/prove/torture/nodes.js";
import { until } from "../../cli/terminal/polling.js";
import type { LogEntry } from "../../runtime/api/log.js";
import { type RunningParticipant, startParticipant } from "../../runtime/server/replica-server.js";
import { open } from "../fixture.js";
import { diverge } from "../runtime/cluster/maintenance/damaged-cluster.js";
import { temporaryFolder } from "../storage/folder.js";
import { t } from "../tap.js";

t.test("a replica that differs is named, and gets a new store as advised", async (t) => {
  const folder = temporaryFolder(t);
  const running = new Map<string, RunningParticipant>();
  const places: Record<string, string> = { B: "127.0.0.1:0", C: "127.0.0.1:0", D: "127.0.0.1:0" };
  const start = async (id: string) => {
    const participant = await startParticipant({ id, listen: places[id] ?? "", data: `${folder}/${id}` });
    places[id] = new URL(participant.url).host;
    running.set(id, participant);
  };
  const stop = (id: string) => running.get(id)?.close();
  await Promise.all(Object.keys(places).map(start));
  const told: LogEntry[] = [];
  const opened = () => open({ data: `${folder}/a`, participants: places, log: (entry) => told.push(entry) });

  const before = await opened();
  await before.put("a", 1);
  const { cluster: name } = await before.status();
  await before.close();
  await stop("C");
  diverge(name, `${folder}/C/nodes`, "C", "a");
  await start("C");

  const cluster = await opened();
  t.teardown(() => cluster.close().then(() => Promise.all(Object.keys(places).map(stop))));
  const { nodes, differences } = await cluster.verify();
  t.same(differences, [{ key: "a", nodes: ["C"] }]);
  const advice = /stop C, move nodes\/C\/lmdb out of its data folder and start it again\. Then run `ayes repair C`/;
  t.match(nodes.find(({ node }) => node === "C")?.next, advice);
  await until("C says why it has stopped", async () =>
    /differs/.test(nodeOf(await cluster.status(), "C").reason ?? ""),
  );
  t.match(nodeOf(await cluster.status(), "C"), { next: /`ayes repair C`/ });
  await t.rejects(cluster.get("a", { replica: "C" }), { code: "unavailable" });
  t.match(
    told.find(({ event }) => event === "replica-differs"),
    { node: "C", says: advice },
  );

  await stop("C");
  rmSync(`${folder}/C/nodes/C/lmdb`, { recursive: true });
  await start("C");
  await cluster.repair("C");
  t.match(await cluster.verify(), { whole: true, differences: [] });
  t.match(nodeOf(await cluster.status(), "C"), { state: "up", reason: undefined });
});
