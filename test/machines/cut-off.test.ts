/** A participant whose line is lost for a while has not crashed, and is not told as one that has. */

import { once } from "node:events";
import { type AddressInfo, createServer, connect as dial, type Socket } from "node:net";
import t from "tap";
import { until } from "../../cli/prove/torture/polling.js";
import type { LogEntry } from "../../runtime/api/log.js";
import { open } from "../../runtime/client.js";
import { startParticipant } from "../../runtime/server/replica-server.js";
import { temporaryFolder } from "../storage/folder.js";

t.test("it is cut off, and runs on", async (t) => {
  const folder = temporaryFolder(t);
  const participant = await startParticipant({ id: "B", listen: "127.0.0.1:0", data: `${folder}/B` });
  const { port } = new URL(participant.url);
  const passing = new Set<Socket>();
  const between = createServer((near) => {
    const far = dial(Number(port), "127.0.0.1");
    for (const socket of [near, far]) passing.add(socket.on("error", () => undefined));
    near.pipe(far).pipe(near);
  }).listen(0, "127.0.0.1");
  await once(between, "listening");
  const told: LogEntry[] = [];
  const place = `127.0.0.1:${(between.address() as AddressInfo).port}`;
  const cluster = await open({ data: `${folder}/a`, participants: { B: place }, log: (entry) => told.push(entry) });
  t.teardown(async () => {
    await cluster.close();
    await participant.close();
    between.close();
  });
  const before = (await cluster.status()).nodes.find(({ id }) => id === "B");
  for (const socket of passing) socket.destroy();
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
