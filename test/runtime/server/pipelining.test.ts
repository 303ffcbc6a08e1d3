/** A burst of pipelined requests runs a bounded number at a time, in the order of each connection. */

import { once } from "node:events";
import { createServer } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { until } from "../../../cli/terminal/polling.js";
import { deferred } from "../../../runtime/async/deferred.js";
import { Capacity } from "../../../runtime/server/http/capacity.js";
import { PIPELINED } from "../../../runtime/server/http/protocol/pipelining.js";
import { type Test, t } from "../../tap.js";

const numbers = (length: number) => Array.from({ length }, (_, number) => number);

/** The server answers nothing until `release` is called. */
async function heldServer(t: Test) {
  const server = createServer();
  const released = deferred();
  const seen = { parsed: 0, started: [] as number[] };
  new Capacity({ patienceMs: 120_000 }).guard(server, async (incoming, outgoing) => {
    seen.started.push(Number(incoming.url?.slice(1)));
    await released.promise;
    incoming.resume().once("end", () => outgoing.end());
  });
  server.on("request", () => {
    seen.parsed += 1;
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.teardown(() => server.close().closeAllConnections());
  /** Resolves when the server has parsed all requests. */
  const send = async (count: number, methods: readonly string[] = []) => {
    const socket = connect((server.address() as AddressInfo).port, "127.0.0.1");
    const parsed = seen.parsed + count;
    let text = "";
    socket.on("data", (chunk) => {
      text += chunk;
    });
    for (const number of numbers(count)) {
      const [method, body] = methods[number] ? [methods[number], "tea"] : ["GET", ""];
      socket.write(`${method} /${number} HTTP/1.1\r\nhost: localhost\r\ncontent-length: ${body.length}\r\n\r\n${body}`);
    }
    await until("the server has parsed the requests", () => seen.parsed === parsed);
    return { socket, statuses: () => [...text.matchAll(/HTTP\/1\.1 (\d+)/g)].map(([, status]) => status) };
  };
  return { server, seen, send, release: () => released.resolve() };
}

t.test("requests beyond the limit wait, and then start in their order", async (t) => {
  const { seen, send, release } = await heldServer(t);
  const count = 3 * PIPELINED.running;
  const { statuses } = await send(count);
  t.equal(seen.started.length, 1 + PIPELINED.running);
  await send(1);
  t.equal(seen.started.pop(), 0, "another connection does not wait");
  release();
  await until("all are answered", () => statuses().length === count);
  t.same(seen.started, numbers(count));
  t.same([...new Set(statuses())], ["200"]);
});

t.test("only reads run concurrently on one connection", async (t) => {
  const { seen, send, release } = await heldServer(t);
  const connections = [await send(2, ["PUT", "PUT"]), await send(2, ["DELETE"]), await send(4, ["", "", "POST"])];
  t.same(seen.started, [0, 0, 0, 1]);
  release();
  await until("all are answered", () => connections.flatMap(({ statuses }) => statuses()).length === 8);
  t.equal(seen.started.length, 8);
});

t.test("a request is refused if too many wait, and a closed connection frees its places", async (t) => {
  const { server, seen, send, release } = await heldServer(t);
  const accepted = once(server, "connection");
  const full = await send(1 + PIPELINED.running + PIPELINED.waiting);
  const late = await send(2);
  const [served] = await accepted;
  const closed = new Promise((resolve) => served.once("close", () => setImmediate(resolve)));
  full.socket.destroy();
  await closed;
  const before = seen.started.length;
  t.equal(before, 2 + PIPELINED.running, "no request of the closed connection starts later");
  const next = await send(PIPELINED.running + 2);
  t.equal(seen.started.length - before, 1 + PIPELINED.running);
  release();
  const isAnswered = () => late.statuses().length === 2 && next.statuses().length === PIPELINED.running + 2;
  await until("all are answered", isAnswered);
  t.same(late.statuses(), ["200", "503"]);
  t.same([...new Set(next.statuses())], ["200"]);
});
