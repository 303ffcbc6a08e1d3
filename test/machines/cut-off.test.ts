/** A participant whose line is lost for a while has not crashed, and is not told as one that has. */

import { until } from "../../cli/terminal/polling.js";
import type { LogEntry } from "../../runtime/api/log.js";
import { startParticipant } from "../../runtime/server/replica-server.js";
import { defaultDeadlines } from "../fixture.js";
import { FaultProxy } from "../servers/fault-proxy.js";
import { temporaryFolder } from "../storage/folder.js";
import { t } from "../tap.js";

t.test("it is cut off, and runs on", async (t) => {
  const folder = temporaryFolder(t);
  const participant = await startParticipant({ id: "B", listen: "127.0.0.1:0", data: `${folder}/B` });
  const proxy = await FaultProxy.to(Number(new URL(participant.url).port));
  const told: LogEntry[] = [];
  const place = `127.0.0.1:${proxy.options.port}`;
  const cluster = await defaultDeadlines.open({
    data: `${folder}/a`,
    participants: { B: place },
    log: (entry) => told.push(entry),
  });
  t.teardown(async () => {
    await cluster.close();
    await participant.close();
    proxy.close();
  });
  const before = (await cluster.status()).nodes.find(({ id }) => id === "B");
  proxy.cut();
  await until("it was away", () => told.some(({ event }) => event === "node-down"));
  await until("it is back", () => told.filter(({ event }) => event === "node-up").length === 3);
  const { nodes, lives } = await cluster.status();
  t.match(
    nodes.find(({ id }) => id === "B"),
    { state: "up", epoch: before?.epoch, restarts: 0 },
  );
  t.match(lives.filter(({ node }) => node === "B").at(-1), { state: "up", reason: /unreachable, but kept running/ });
  t.notOk(told.some(({ event }) => event === "node-restarted"));
  t.equal((await cluster.put("a", 1)).outcome, "committed");
});
