/** Lost, late, refused and closed connections: the answers that a client gets, and how it connects again. */

import { once } from "node:events";
import { createServer as createHttpServer } from "node:http";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { until } from "../../../../cli/terminal/polling.js";
import { connectLink } from "../../../../runtime/connect-link.js";
import { LINK_VERSION } from "../../../../runtime/engines/remote/wire-format.js";
import { encodeFrame } from "../../../../runtime/network/frames.js";
import { defaultDeadlines, serve } from "../../../fixture.js";
import { contains, t } from "../../../tap.js";
import { hasNoticed, linked, linkedThroughProxy, passing, rawLink, startLinks } from "./link-session.js";

const { cluster, serving } = await startLinks();

t.test("a lost connection: writes are unknown and can be asked for, reads say so", async (t) => {
  const { link, proxy } = await linkedThroughProxy(t, serving.port);
  proxy.dropsResponses = true;
  const writes = [link.put("lost", 1), link.del("lost too"), link.transact([{ op: "add", key: "n", delta: 1 }])];
  const read = t.rejects(link.get("lost"), { code: "gateway-lost", definite: false });
  await until("the write has committed", async () => (await cluster.get("lost")).value === 1);
  proxy.cut();
  await read;
  const results = await Promise.all(writes);
  for (const result of results) t.match(result, { outcome: "unknown", txn: String, why: { code: "gateway-lost" } });
  proxy.dropsResponses = false;
  t.match(await link.outcome(results[0]?.txn ?? ""), { outcome: "committed" }, "asked by its id, after it reconnected");
});

t.test("an answer that does not come: unknown after the deadline and some slack", async (t) => {
  const { link, proxy } = await linkedThroughProxy(t, serving.port);
  proxy.dropsResponses = true;
  const read = t.rejects(link.get("slow", { deadlineMs: 50 }), { code: "timeout", definite: false });
  t.match(await link.put("slow", 1, { deadlineMs: 50, id: "slow" }), {
    outcome: "unknown",
    txn: "slow",
    why: { code: "timeout" },
  });
  await read;
  // On a slow machine its coordinator gave it up in the same 50 ms.
  t.match(
    await cluster.outcome("slow"),
    { outcome: /^(committed|aborted)$/ },
    "but it is decided, and can be asked for",
  );
});

t.test("calls made while there is no connection wait for the next one", async (t) => {
  const { link, proxy } = await linkedThroughProxy(t, serving.port);
  proxy.target = 1;
  proxy.cut();
  await hasNoticed(link);
  await t.rejects(link.put("gone", 1, { deadlineMs: 100 }), { code: "no-cluster", definite: true });
  t.equal((await cluster.get("gone")).value, undefined);
  const patient = link.put("patient", 1);
  proxy.target = serving.port;
  t.match(await patient, { outcome: "committed" });
});

t.test("another cluster behind the same address is not taken for the one that was lost", async (t) => {
  const other = await defaultDeadlines.open({ temporary: true, replicas: 1 });
  const otherServing = await serve(other);
  const { link, proxy } = await linkedThroughProxy(t, serving.port);
  const watch = link.watch();
  await watch.started;
  proxy.target = otherServing.port;
  proxy.cut();
  await t.rejects(watch.next(), { code: "no-cluster", message: /now runs cluster/ }, "also who only listens is told");
  t.match(await watch.next(), { done: true });
  await t.rejects(link.put("a", 1, { deadlineMs: 500 }), { code: "no-cluster", message: /now runs cluster/ });
  await otherServing.close();
  await other.close();
});

t.test("a watch says when it has no connection and when it has one again, and misses nothing", async (t) => {
  const { link, proxy } = await linkedThroughProxy(t, serving.port);
  const told: (string | undefined)[] = [];
  const watch = link.watch({ prefix: "heard", onInterruption: (why) => told.push(why?.code) });
  await watch.started;
  const next = watch.next();
  proxy.target = 1;
  proxy.cut();
  await until("the watch says so", () => told.length > 0);
  await cluster.put("heard", 1);
  proxy.target = serving.port;
  t.match(await next, { value: { changes: [{ key: "heard", value: 1 }] } });
  t.same(told, ["gateway-lost", undefined]);
  t.throws(() => link.watch({ onInterruption: 1 as never }), { code: "invalid", message: /onInterruption/ });
});

t.test("a connection that died without a word is replaced", async (t) => {
  const { link, proxy } = await linkedThroughProxy(t, serving.port);
  proxy.mute("both");
  await t.rejects(link.get("a", { deadlineMs: 50 }), { code: "timeout" });
  await until("it is connected again", () => link.get("a", { deadlineMs: 50 }).then(Boolean, () => false));
});

t.test("connecting fails with the address and the reason", async (t) => {
  const silent = createServer().listen(0, "127.0.0.1");
  const web = createHttpServer((_, response) => response.end("hello")).listen(0, "127.0.0.1");
  const newer = createHttpServer().on("upgrade", (_, socket: Socket) => {
    socket.write("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: ayes\r\n\r\n");
    socket.write(encodeFrame({ ayes: LINK_VERSION + 1, cluster: "x" }));
  });
  newer.listen(0, "127.0.0.1");
  await Promise.all([silent, web, newer].map((server) => server.listening || once(server, "listening")));
  const urlOf = (server: Server) => `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  await t.rejects(connectLink(urlOf(web)), { code: "no-cluster", message: /status 200/ });
  await t.rejects(connectLink(urlOf(newer)), {
    code: "other-version",
    message: contains(`version ${LINK_VERSION + 1}`),
  });
  const gone = urlOf(silent);
  silent.close();
  await t.rejects(connectLink(gone), { code: "no-cluster", message: new RegExp(`${gone}.*ECONNREFUSED`) });
  for (const url of ["http://127.0.0.1/?a", "127.0.0.1:7411", "ftp://a", "", "http://a/#b", "http://u@a"]) {
    await t.rejects(connectLink(url), { code: "invalid", message: /http:\/\// }, url);
  }
  web.close();
  newer.close();
});

t.test("closing", async (t) => {
  const link = await linked(t, serving.url);
  const { link: cutOff, proxy } = await linkedThroughProxy(t, serving.port);
  proxy.dropsResponses = true;
  const write = cutOff.put("close", 1);
  await passing(20);
  await cutOff.close();
  t.match(await write, { outcome: "unknown", why: { code: "gateway-lost" } });
  await t.rejects(cutOff.get("a"), { code: "closed" });
  await link.close();
  await link.close();
  await t.rejects(link.put("a", 1), { code: "closed" });

  const brief = await serve(cluster);
  const last = await linked(t, brief.url);
  const answers = Array.from({ length: 100 }, (_, index) => last.put(`last:${index}`, index));
  // They left in one frame: with the first answer all of them are under way.
  await Promise.race(answers);
  await brief.close();
  const outcomes = (await Promise.all(answers)).map(({ outcome }) => outcome);
  t.ok(
    outcomes.every((outcome) => outcome === "committed"),
    "what is under way is answered before the end",
  );
  await hasNoticed(last);
  await t.rejects(last.get("a", { deadlineMs: 100 }), { code: "no-cluster" });
});

t.test("a client that reads nothing does not keep a server from closing", async (t) => {
  await cluster.put("large", "x".repeat(1024 * 1024 - 2));
  const brief = await serve(cluster);
  const { socket, next } = await rawLink(t, brief.port);
  await next();
  socket.write(
    encodeFrame(
      Array.from({ length: 100 }, (_, id) => ({ id, method: "snapshot", args: [{ keys: ["large"] }, {}, true] })),
    ),
  );
  await passing(100);
  await brief.close();
  t.match(await cluster.put("large", 1, { deadlineMs: 60_000 }), { outcome: "committed" });
});
