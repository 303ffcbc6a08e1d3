/** A server with a small heap disconnects a crowd of stalled clients, and none of the clients that read slowly next to them. */

import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, connect as connectSocket, createServer, type Socket } from "node:net";
import { pipeline } from "node:stream/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../../cli/terminal/polling.js";
import { startAyes } from "../../../cli/ayes.js";
import { connect, open, serve } from "../../../fixture.js";
import { rounds, sample } from "../../../sample.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { type Test, t } from "../../../tap.js";

const MIB = 2 ** 20;
const DOCUMENTS = 80;
/** Their first pieces alone exceed the 72 MiB for large responses. */
const CROWD = 80;
/** The longer time also passes the limit of 60 s for a client that reads nothing, which Node can grant twice. */
const SLOW_FOR_MS = rounds(35_000, 130_000);
const skip = process.platform !== "linux" && "only Linux shows the queues of a connection";
const film = randomBytes(8 * MIB);

/** Starts a proxy that reads responses at the rate that `bytesPerSecond` currently returns. `started` counts those that have begun. */
async function throttle(t: Test, port: number, bytesPerSecond: () => number) {
  const link = { url: "", started: 0 };
  async function* paced(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    let bytes = 0;
    for await (const chunk of chunks) {
      if (bytes < 10_000 && bytes + chunk.length >= 10_000) link.started += 1;
      bytes += chunk.length;
      yield chunk;
      await sleep((1000 * chunk.length) / bytesPerSecond());
    }
  }
  const proxy = createServer((client) => {
    const server = connectSocket(port, "127.0.0.1");
    client.pipe(server);
    client.once("close", () => server.destroy());
    t.teardown(() => void client.destroy());
    pipeline(server, paced, client).catch(() => undefined);
  });
  await once(proxy.listen(0, "127.0.0.1").unref(), "listening");
  t.teardown(() => void proxy.close());
  link.url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  return link;
}

async function bytesOf(url: string, options?: RequestInit): Promise<Buffer> {
  return Buffer.from(await (await fetch(url, options)).arrayBuffer());
}

/** Each reader resolves with whether it has received everything. None of them resumes after a disconnection. */
const READERS: Record<string, (url: string, since: string) => Promise<boolean>> = {
  download: async (url) => film.equals(await bytesOf(`${url}/v1/files/film`)),
  async scan(url) {
    const lines = await bytesOf(`${url}/v1/scan?prefix=documents/`, { headers: { accept: "application/x-ndjson" } });
    return lines.toString().match(/"documents\//g)?.length === DOCUMENTS;
  },
  async export(url) {
    const headers = { "x-ayes": "backup", "content-type": "application/json" };
    return (await bytesOf(`${url}/v1/backup`, { method: "POST", headers, body: "{}" })).length > film.length;
  },
  async watch(url, since) {
    let [events, before] = [0, ""];
    for await (const chunk of (await fetch(`${url}/v1/watch?prefix=documents/&since=${since}`)).body ?? []) {
      const text = before + Buffer.from(chunk).toString("latin1");
      events += text.split('"documents/').length - 1;
      before = text.slice(-10);
      if (events === DOCUMENTS) return true;
    }
    return false;
  },
  async connect(url) {
    await using app = await connect(url);
    return film.equals(await (await app.files.read("film")).bytes());
  },
};

function stalledDownload(port: number): Socket {
  const socket = connectSocket(port, "127.0.0.1").on("error", () => undefined);
  socket.pause().write("GET /v1/files/film HTTP/1.1\r\nhost: localhost\r\n\r\n");
  return socket;
}

t.test("readers at 16 kB/s and 1 MiB/s finish next to a crowd of stalled clients", { skip }, async (t) => {
  const server = await startAyes(temporaryFolder(t), ["up", "--port", "0", "--replicas", "1"], {
    NODE_OPTIONS: "--max-old-space-size=256 --max-semi-space-size=16",
  });
  const url = new URL(server.ready.trim().replace("ready ", ""));
  const app = await connect(url.origin, { aborts: "throw" });
  t.teardown(() => app.close().finally(server.kill));
  const since = (await app.changes()).position;
  for (let index = 0; index < DOCUMENTS; index += 1)
    await app.put(`documents/${index}`, randomBytes(75_000).toString("base64"));
  await app.files.write("film", film);

  // At its own rate, a slow reader would take nine minutes.
  let slowRate = 16_000;
  const links = {
    "16 kB/s": await throttle(t, Number(url.port), () => slowRate),
    "1 MiB/s": await throttle(t, Number(url.port), () => MIB),
  };
  const failures: Promise<string[]>[] = [];
  for (const [first, [rate, link]] of Object.entries(links).entries()) {
    for (const [index, [name, read]] of sample(Object.entries(READERS), { first }).entries()) {
      const outcome = read(link.url, since).catch(String);
      failures.push(outcome.then((isWhole) => (isWhole === true ? [] : [`${name} at ${rate}: ${isWhole}`])));
      await until(`the ${name} at ${rate} has begun`, () => link.started > index);
    }
  }
  const crowd = Array.from({ length: CROWD }, () => stalledDownload(Number(url.port)));
  t.teardown(() => crowd.map((socket) => socket.destroy()));
  const isServed = (): Promise<boolean> =>
    sleep(1000).then(() =>
      app.scan({ prefix: "documents/", limit: 15 }).then(Boolean, ({ code }) => code !== "overloaded"),
    );
  await sleep(SLOW_FOR_MS / 2);
  await t.resolves(app.put("small", 1), "a small request is served");
  await sleep(SLOW_FOR_MS / 2);
  await until("large responses have room again", isServed);
  slowRate = Number.POSITIVE_INFINITY;
  t.same((await Promise.all(failures)).flat(), []);
});

t.test("a reader outlasts the time limit for a client that reads nothing", { skip }, async (t) => {
  await using cluster = await open({ temporary: true, replicas: 1 });
  await cluster.files.write("film", film);
  const serving = await serve(cluster, { chaos: false, patienceMs: 6000 });
  t.teardown(() => serving.close());
  // Node sees no progress of this client for about 20 s.
  let rate = 64_000;
  const download = bytesOf(`${(await throttle(t, serving.port, () => rate)).url}/v1/files/film`).catch(() => "cut off");
  await sleep(14_000);
  rate = Number.POSITIVE_INFINITY;
  t.equal((await download).length, film.length);
});
