/** Readers of streams that are slower than the cluster: each is told what it missed, or why it ends, and no memory grows. */

import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../../cli/terminal/polling.js";
import { open, serve } from "../../../fixture.js";
import { contains, t } from "../../../tap.js";

// Whoever hears the whole journal has each step told to everybody, however many there are.
const cluster = await open({ temporary: true, replicas: 1, journal: () => undefined });
const serving = await serve(cluster);
t.teardown(async () => {
  await serving.close();
  await cluster.close();
});

/** A stream of which the first part has come, and nothing more is taken. */
async function stalled(request: string): Promise<Socket> {
  const socket = connect(serving.port, "127.0.0.1");
  socket.write(request.replace("\r\n", " HTTP/1.1\r\nHost: localhost\r\n"));
  await once(socket, "readable");
  return socket;
}

/** In two phases, which have more steps to tell than one. */
async function write(count: number, name: string, value: string): Promise<void> {
  const put = (index: number) => cluster.put(`${index}/${name}`, value, { protocol: "2pc" });
  for (let done = 0; done < count; done += 250) {
    await Promise.all(Array.from({ length: 250 }, (_, index) => put(index)));
  }
}

/** What comes until it matches. */
async function readUntil(socket: Socket, pattern: RegExp): Promise<string> {
  let tail = "";
  for await (const chunk of socket.iterator({ destroyOnReturn: false })) {
    tail = (tail + chunk).slice(-200_000);
    const [found] = pattern.exec(tail) ?? [];
    if (found !== undefined) return found;
  }
  return `ended without ${pattern}`;
}

t.test("who looks on live is told how many events were missed", async (t) => {
  const socket = await stalled("GET /v1/live\r\n\r\n");
  // Keys are told, too: long ones fill what the system keeps for the reader.
  await write(3000, "k".repeat(1000), "1");
  t.match(await readUntil(socket, /event: missed\ndata: [1-9]\d*\n/), /^event: missed/);
  const seen = readUntil(socket, /after/);
  // The server's backlog can be full a second time, and then the reader misses the next write too.
  await until("the reader sees a later write", async () => {
    await cluster.put("after", 1);
    return (await Promise.race([seen, sleep(200)])) !== undefined;
  });
  t.match(await seen, contains("after"), "and goes on");
  socket.destroy();
});

t.test("who watches misses nothing: what comes next is asked for when it is wanted", async (t) => {
  const { position } = await cluster.changes();
  const socket = await stalled(`GET /v1/watch?since=${position}\r\n\r\n`);
  await write(1000, "large", "x".repeat(20_000));
  await cluster.put("last", "the last one");
  t.match(await readUntil(socket, /the last one/), contains("the last one"));
  socket.destroy();
});

t.test("who records is given up when he is slower than the cluster, and told so", async (t) => {
  const socket = await stalled(
    "POST /v1/recording\r\nContent-Type: application/json\r\nX-Ayes: record\r\nContent-Length: 2\r\n\r\n{}",
  );
  const value = "x".repeat(1024 * 1024 - 2);
  for (let index = 0; index < 50; index += 1) await cluster.put("recorded", value);
  t.match(await readUntil(socket, /"given-up","reason":"[^"]*"/), /did not read the recording fast enough/);
  socket.destroy();
});
