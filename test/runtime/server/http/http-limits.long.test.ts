/** The limits of the HTTP server over real sockets: for each the input that is over it, the answer, and that nobody else notices. */

import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import { gzipSync } from "node:zlib";
import { until } from "../../../../cli/terminal/polling.js";
import type { LogEntry } from "../../../../runtime/api/log.js";
import { MEMORY_BYTES, Share } from "../../../../runtime/server/http/protocol/memory.js";
import type { ServeOptions, Serving } from "../../../../runtime/server/http/server.js";
import { serve } from "../../../fixture.js";
import { type Test, t } from "../../../tap.js";
import { linked } from "../../engines/remote/link-session.js";
import { HttpSession } from "./http-session.js";

const MIB = 1024 * 1024;
const http = await HttpSession.start();

async function served(t: Test, options: Partial<ServeOptions>): Promise<Serving> {
  const serving = await serve(http.cluster, { port: 0, chaos: false, ...options });
  t.teardown(() => serving.close());
  return serving;
}

function dial({ port }: Serving, text = "", localAddress = "127.0.0.1"): Socket {
  const socket = connect({ port, host: "127.0.0.1", localAddress }).on("error", () => undefined);
  if (text !== "") socket.write(text);
  return socket;
}

/** All that comes until the connection ends. */
async function all(socket: Socket): Promise<string> {
  let text = "";
  for await (const chunk of socket) text += chunk;
  return text;
}

const STATUS = "GET /v1/status HTTP/1.1\r\nHost: localhost\r\n";

/** The status, and that the body is an error in our form. */
function isRefusal(t: Test, answer: string, status: number, code: string, says: RegExp): void {
  t.match(answer, new RegExp(`^HTTP/1.1 ${status} `), `${status}: ${says}`);
  const body = answer.slice(answer.indexOf("{"), answer.lastIndexOf("}") + 1);
  t.match(JSON.parse(body), { error: { code, message: says, next: /./ } });
}

t.test("the first line and the headers", async (t) => {
  const ask = (text: string) => all(dial(http.serving, text));
  const many = Array.from({ length: 100 }, (_, index) => `x-${index}: 1\r\n`).join("");
  isRefusal(t, await ask(`${STATUS}${many}\r\n`), 431, "too-large", /has 101 headers, but the limit is 100/);
  isRefusal(
    t,
    await ask(`${STATUS}x: ${"y".repeat(17_000)}\r\n\r\n`),
    431,
    "too-large",
    /exceed the limit of 16384 bytes/,
  );
  const long = (length: number) => ask(`GET /v1/keys/${"k".repeat(length)} HTTP/1.1\r\nHost: localhost\r\n\r\n`);
  isRefusal(t, await long(9000), 414, "too-large", /the limit is 8192/);
  isRefusal(t, await long(20_000), 431, "too-large", /exceed the limit of 16384 bytes/);
  isRefusal(t, await ask("nonsense\r\n\r\n"), 400, "invalid", /not valid HTTP/);
  const upgrade = `GET /v1/link HTTP/1.1\r\nHost: localhost\r\nConnection: upgrade\r\nUpgrade: ayes\r\n${many}\r\n`;
  isRefusal(t, await ask(upgrade), 431, "too-large", /headers/);
});

t.test("a probe in HTTP/1.0 names no host, as that of HAProxy", async (t) => {
  const ask = (line: string) => all(dial(http.serving, `${line} HTTP/1.0\r\n\r\n`));
  for (const line of ["GET /readyz", "OPTIONS /readyz", "OPTIONS /healthz", "OPTIONS /"])
    t.match(await ask(line), /^HTTP\/1.1 200 /, line);
  for (const line of ["GET /v1/status", "OPTIONS /v1/status", "GET /"])
    t.match(await ask(line), /^HTTP\/1.1 403 /, line);
});

t.test("a compressed body is refused, not unpacked", async (t) => {
  const bomb = gzipSync(Buffer.alloc(8 * MIB, "1"));
  for (const coding of ["gzip", "br", "GZIP, identity"]) {
    const refused = await http.put("bomb", bomb, { "content-encoding": coding });
    await http.refused(t, refused, 415, /compressed request bodies are not supported/);
  }
  t.match(await http.put("plain", "1", { "content-encoding": "identity" }), { status: 200 });
  t.equal((await http.cluster.get("bomb")).value, undefined);
});

t.test("a body in chunks of one byte costs no more than its bytes", async (t) => {
  const socket = dial(http.serving, "PUT /v1/keys/tiny HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n");
  socket.write("Transfer-Encoding: chunked\r\n\r\n");
  const chunks = Buffer.from("1\r\n1\r\n".repeat(MIB / 4));
  const before = process.memoryUsage.rss();
  socket.write(`1\r\n"\r\n`);
  if (!socket.write(chunks)) await once(socket, "drain");
  await pause(100);
  const grown = process.memoryUsage.rss() - before;
  t.ok(grown < 32 * MIB, `${Math.round(grown / MIB)} MiB more for 256 KiB`);
  socket.write(`1\r\n"\r\n0\r\n\r\n`);
  t.match(await all(socket), /^HTTP\/1\.1 200 /);
});

t.test("heads and bodies that do not end", async (t) => {
  const hurried = await served(t, { patienceMs: 300 });
  const slow = /arrived too slowly/;
  isRefusal(t, await all(dial(hurried, STATUS)), 408, "invalid", slow);
  isRefusal(t, await all(dial(hurried)), 408, "invalid", slow);
  const dripping = dial(hurried, STATUS);
  const drip = setInterval(() => dripping.write("x"), 50);
  isRefusal(t, await all(dripping), 408, "invalid", slow);
  clearInterval(drip);
  const put = "PUT /v1/keys/slow HTTP/1.1\r\nHost: localhost\r\n";
  isRefusal(t, await all(dial(hurried, `${put}Content-Length: 3\r\n\r\n12`)), 408, "invalid", slow);
  isRefusal(t, await all(dial(hurried, `${put}Transfer-Encoding: chunked\r\n\r\n1\r\n`)), 408, "invalid", slow);
  t.equal((await http.cluster.get("slow")).value, undefined);
});

t.test("a reader that takes nothing is given up", async (t) => {
  const value = "x".repeat(MIB - 2);
  for (const key of ["large/1", "large/2", "large/3", "large/4"]) await http.cluster.put(key, value);
  const hurried = await served(t, { patienceMs: 500 });
  const scan = "GET /v1/scan?prefix=large/ HTTP/1.1\r\nHost: localhost\r\n\r\n";
  const socket = dial(hurried, scan.repeat(10));
  await once(socket, "readable");
  const closed = once(socket, "close");
  // What has arrived stays to be read, but not all of it has.
  await pause(1500);
  let received = 0;
  for await (const chunk of socket) received += chunk.length;
  await closed;
  t.ok(received < 10 * 4 * MIB, `${received} bytes of 40 MiB`);
});

t.test("so many connections at once", async (t) => {
  const logged: LogEntry[] = [];
  const small = await served(t, { limits: { connections: 3 }, log: (entry) => logged.push(entry) });
  const open = [dial(small), dial(small), dial(small)];
  await Promise.all(open.map((socket) => once(socket, "connect")));
  const beyond = await all(dial(small, `${STATUS}\r\n`));
  isRefusal(t, beyond, 503, "overloaded", /the server has reached its limit of 3 connections/);
  t.match(beyond, /retry-after: 1\r\n/i);
  const probe = "GET /healthz HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n";
  t.match(await all(dial(small, probe)), /^HTTP\/1.1 200 /, "it is full, not sick");
  const upgrade = "GET /v1/link HTTP/1.1\r\nHost: localhost\r\nConnection: upgrade\r\nUpgrade: ayes\r\n\r\n";
  isRefusal(t, await all(dial(small, upgrade)), 503, "overloaded", /the server has reached its limit of 3 connections/);
  for (const offer of ["", "Connection: upgrade\r\nUpgrade: h2c\r\n"]) {
    const write = `PUT /v1/keys/beyond HTTP/1.1\r\nHost: localhost\r\n${offer}Content-Length: 1\r\n\r\n1`;
    isRefusal(t, await all(dial(small, write)), 503, "overloaded", /./);
  }
  t.equal((await http.cluster.get("beyond")).value, undefined, "what was refused was not done");
  const crowd = Array.from({ length: 150 }, () => dial(small));
  t.equal(await Promise.race(crowd.map((socket) => all(socket))), "", "those beyond are closed without a word");
  t.match(
    logged,
    [{ event: "access" }, { level: "warn", event: "connections-refused", open: 3 }],
    "an operator is told, once",
  );
  for (const socket of [...open, ...crowd]) socket.destroy();
  await until(
    "there is room again",
    async () => (await http.send("/v1/status", {}, small.port).catch(() => ({ status: 0 }))).status === 200,
  );
});

t.test(
  "so many connections from one source",
  { skip: process.platform !== "linux" && "one loopback address" },
  async (t) => {
    const fair = await served(t, { limits: { connectionsPerSource: 2 } });
    const open = [dial(fair), dial(fair)];
    await Promise.all(open.map((socket) => once(socket, "connect")));
    isRefusal(
      t,
      await all(dial(fair, `${STATUS}\r\n`)),
      503,
      "overloaded",
      /this address has reached its limit of 2 connections/,
    );
    const other = dial(fair, `${STATUS}Connection: close\r\n\r\n`, "127.0.0.2");
    t.match(await all(other), /^HTTP\/1\.1 200 /, "another one is served");
    for (const socket of open) socket.destroy();
  },
);

t.test("so many requests of one source whose body is still coming", async (t) => {
  const fair = await served(t, { limits: { connectionsPerSource: 8 } });
  const head = "PUT /v1/keys/begun HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\nExpect: 100-continue\r\n\r\n";
  const said = async (socket: Socket) => (await once(socket, "data")).toString();
  const begin = async (from?: string) => {
    const socket = dial(fair, head, from);
    t.match(await said(socket), /^HTTP\/1\.1 100 /, "it is waited for");
    return socket;
  };
  const begun = await begin();
  await begin();
  isRefusal(t, await all(dial(fair, head)), 503, "overloaded", /limit of 2 requests with an incomplete body/);
  t.match(
    await all(dial(fair, `${STATUS}Connection: close\r\n\r\n`)),
    /^HTTP\/1\.1 200 /,
    "one without a body is served",
  );
  if (process.platform === "linux") await begin("127.0.0.2");
  begun.write("1");
  t.match(await said(begun), /^HTTP\/1\.1 200 /);
  await begin();
});

t.test("so many streams at once", async (t) => {
  const few = await served(t, { limits: { streams: 2 } });
  const watch = () => dial(few, "GET /v1/watch HTTP/1.1\r\nHost: localhost\r\n\r\n");
  const open = [watch(), dial(few, "GET /v1/live HTTP/1.1\r\nHost: localhost\r\n\r\n")];
  await Promise.all(open.map((socket) => once(socket, "data")));
  isRefusal(t, await all(watch()), 503, "overloaded", /limit of 2 open streams/);
  open[0]?.destroy();
  const next = async () => (await once(watch(), "data")).toString();
  await until("there is room again", async () => (await next()).startsWith("HTTP/1.1 200"));
});

t.test("what clients make the server hold, all together", async (t) => {
  const link = await linked(t, http.serving.url);
  const body = JSON.stringify("x".repeat(MIB / 4));
  await http.cluster.put("held", JSON.parse(body));
  const others = new Share();
  others.hold(MEMORY_BYTES - MIB / 4);
  const refused = await http.put("more", body);
  t.match(refused, { status: 503, headers: { "retry-after": "1" }, body: { error: { code: "overloaded" } } });
  t.match(await http.put("small", "1"), { status: 200 }, "what is small is served");
  t.match(await link.put("small", 1), { outcome: "committed" });
  await t.rejects(link.put("more", JSON.parse(body)), { code: "overloaded" });
  await t.rejects(link.get("held"), { code: "overloaded" }, "nor is a large answer given");
  others.hold(0);
  t.match(await http.put("more", body), { status: 200 });
  t.match(await link.get("held"), { key: "held" });
  t.throws(() => others.hold(MEMORY_BYTES + 1), { code: "overloaded" });
});

t.test("more than an answer may hold at once", async (t) => {
  const [keys, deadlineMs] = [Array<string>(33).fill("large/1"), 60_000];
  const refused = await http.post("/v1/snapshot", { keys, deadlineMs });
  await http.refused(t, refused, 413, /would return more than 32 MiB/);
  const scans = Array.from({ length: 10 }, () => ({ prefix: "large/" }));
  await http.refused(t, await http.post("/v1/snapshot", { scans, deadlineMs }), 413, /would return more than 32 MiB/);
  t.match(await http.post("/v1/snapshot", { keys: keys.slice(0, 8), deadlineMs }), { status: 200 });
});

t.test("limits that are none are refused", async (t) => {
  const bad = [{ connections: 0 }, { streams: 1.5 }, { speed: 1 }, 7, { connections: "many" }];
  for (const limits of bad) {
    const options = { port: 0, chaos: false, limits } as ServeOptions;
    await t.rejects(serve(http.cluster, options), { code: "invalid", message: /limits/ });
  }
});
