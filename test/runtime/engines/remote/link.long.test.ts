/** The connection behind `connect`: the whole interface over one socket, within its limits, and only what is allowed. */

import { request } from "node:http";
import { poll, until } from "../../../../cli/terminal/polling.js";
import { LINK_VERSION } from "../../../../runtime/engines/remote/wire-format.js";
import { encodeFrame, FrameReader } from "../../../../runtime/network/frames.js";
import { connect, GENEROUS, serve } from "../../../fixture.js";
import { FaultProxy } from "../../../servers/fault-proxy.js";
import { t } from "../../../tap.js";
import { linked, rawLink, startLinks } from "./link-session.js";

const { cluster, serving } = await startLinks();

t.test("the whole interface", async (t) => {
  const link = await linked(t, serving.url);
  const value = JSON.parse('{"__proto__":{"constructor":[1,null,"ä"]}}');
  t.match(await link.put("a", value), { outcome: "committed", txn: /^[0-9A-Z]{26}$/ });
  const read = await link.get("a");
  t.equal(JSON.stringify(read.value), JSON.stringify(value));
  t.strictSame(read, {
    ...(await cluster.get("a", { replica: read.replica })),
    value: read.value,
    waited: read.waited,
    // How far a replica has come may change between two reads.
    position: read.position,
  });
  const missing = await link.get("missing", { read: "committed", replica: "n2" });
  t.match(missing, { key: "missing", value: undefined, version: undefined, replica: "n2", read: "committed" });
  const operations = [
    { op: "put", key: "bytes", value: Buffer.from([0, 255]) },
    { op: "add", key: "count", delta: 3 },
  ] as const;
  const checks = [{ key: "a", is: "equals", value }] as const;
  t.match(await link.transact(operations, { id: "by name", checks, ...GENEROUS }), { txn: "by name" });
  t.strictSame((await link.get("bytes")).value, Buffer.from([0, 255]));
  t.match(await link.transact([], { checks: [{ key: "bytes", is: "equals", value: Buffer.from([0, 255]) }] }), {
    outcome: "committed",
  });
  t.strictSame(await link.outcome("by name"), { outcome: "committed", txn: "by name" });
  t.strictSame(await link.outcome("nobody"), { outcome: "not-found", txn: "nobody" });
  t.match(await link.del("a"), { outcome: "committed" });
  // A listing shows what one replica has applied, which may be a moment behind the answer.
  await until("the deletion is listed", async () => (await link.keys("", 1))[0] !== "a");
  t.strictSame(await link.keys("", 2), ["bytes", "count"]);
  t.strictSame(await link.keys("cou"), ["count"]);
  await until("no key is locked", async () => (await link.locks()).length === 0);
  t.match(await link.log("n1", 1), [Object]);
  // The coordinator can still wait for acknowledgements, and a stalled node is shown as silent.
  const status = await poll(
    () => link.status(),
    ({ nodes, inDoubt }) => inDoubt.length === 0 && nodes.every(({ state }) => state === "up"),
  );
  t.match(status, { nodes: Array(4).fill({ state: "up" }), inDoubt: [] });
});

t.test("an abort is a result, bad input a rejection, and both have words", async (t) => {
  const link = await linked(t, serving.url);
  await link.put("taken", 1);
  const absent = await link.put("taken", 2, { checks: [{ key: "taken", is: "absent" }] });
  t.match(absent, { outcome: "aborted", why: { code: "check-failed", key: "taken", node: /^n/ } });
  await t.rejects(link.put("", 1), { code: "invalid", message: /must not be empty/ });
  await t.rejects(link.put("a", Number.NaN), { code: "invalid", message: /NaN/ });
  t.match(await link.transact([]), { outcome: "committed" });
  await t.rejects(link.get("a", { replica: "n9" }), { code: "no-such-node", definite: true });
  await t.rejects(link.log("n9"), { code: "no-such-node" });
  await t.rejects(link.restart("n9"), { code: "no-such-node" });
  t.match(await link.get("taken"), { value: 1 });
});

t.test("thousands of calls share one connection", async (t) => {
  const link = await linked(t, serving.url);
  const results = await Promise.all(
    Array.from({ length: 2000 }, (_, index) => link.put(`many:${index}`, index, GENEROUS)),
  );
  t.ok(results.every(({ outcome }) => outcome === "committed"));
  const reads = await Promise.all(Array.from({ length: 2000 }, (_, index) => link.get(`many:${index}`, GENEROUS)));
  t.ok(reads.every(({ value }, index) => value === index));
  t.equal(new Set(results.map(({ txn }) => txn)).size, 2000);
  const large = "x".repeat(1024 * 1024 - 2);
  const writes = await Promise.all(
    Array.from({ length: 24 }, (_, index) => link.put(`large:${index}`, large, GENEROUS)),
  );
  t.same(
    writes.filter(({ outcome }) => outcome !== "committed"),
    [],
    "more in one turn than fits in a frame",
  );
  const back = await Promise.all(Array.from({ length: 24 }, (_, index) => link.get(`large:${index}`, GENEROUS)));
  t.ok(back.every(({ value }) => value === large));
});

t.test("calls of one turn go in one frame, and so do their answers", async (t) => {
  const { socket, next } = await rawLink(t, serving.port);
  t.match(await next(), { ayes: LINK_VERSION, cluster: String });
  const calls = Array.from({ length: 50 }, (_, id) => ({
    id,
    method: "snapshot",
    args: [{ keys: ["absent"] }, {}, true],
  }));
  socket.write(encodeFrame(calls));
  let frames = 0;
  for (let replies = 0; replies < calls.length; frames += 1) replies += ((await next()) as unknown[]).length;
  t.ok(frames <= 10, `${frames} frames for 50 answers`);
});

t.test("a client sends the first calls of a burst ahead of the rest", async (t) => {
  const proxy = await FaultProxy.to(serving.port);
  t.teardown(() => proxy.close());
  const batches: number[] = [];
  proxy.rule = () => {
    const reader = new FrameReader();
    let isUpgraded = false;
    return {
      request: (chunk, forward) => {
        if (isUpgraded) for (const batch of reader.push(chunk)) batches.push((batch as unknown[]).length);
        isUpgraded = true;
        forward(chunk);
      },
    };
  };
  const client = await linked(t, proxy.url);
  // A read that names its consistency shares no request.
  await Promise.all(Array.from({ length: 80 }, () => client.get("absent", { read: "linearizable", ...GENEROUS })));
  t.same(batches, [32, 48]);
});

t.test("closing a client at once still commits every write of a burst", async (t) => {
  const client = await connect(serving.url);
  await client.get("absent");
  const writes = Array.from({ length: 80 }, (_, index) => client.put(`unawaited/${index}`, 1));
  const ends = Promise.all(writes.map((write) => write.then(({ outcome }) => outcome).catch(({ code }) => code)));
  await client.close();
  t.same(new Set(await ends), new Set(["committed"]));
});

t.test("each process encodes and decodes a value at most once", async (t) => {
  const client = await connect(serving.url);
  t.teardown(() => client.close());
  const [value, text] = [{ counted: [1] }, '{"counted":[1]}'];
  const [parse, stringify] = [t.capture(JSON, "parse", JSON.parse), t.capture(JSON, "stringify", JSON.stringify)];
  const counts = () => ({
    encoded: stringify().filter((call) => "returned" in call && call.returned === text).length,
    decoded: parse().filter(({ args }) => args[0] === text).length,
  });
  await client.put("counted", value);
  t.same(counts(), { encoded: 2, decoded: 1 }, "the client encodes a put, and the server checks it");
  const read = await client.get("counted");
  t.same(counts(), { encoded: 0, decoded: 1 }, "only the client decodes a read");
  t.strictSame(read.value, value);
});

t.test("bad calls are refused one by one", async (t) => {
  const { socket, next } = await rawLink(t, serving.port);
  await next();
  const put = (value: unknown) => ({ op: "put", key: "a", value });
  const bad: [string, unknown[], string, RegExp][] = [
    ["close", [], "invalid", /unknown method "close"/],
    ["__proto__", [], "invalid", /unknown method/],
    ["snapshot", [], "invalid", /query must be an object/],
    ["snapshot", [{}, {}, true], "invalid", /must have keys or scans/],
    ["snapshot", [{ keys: [""] }, {}, true], "invalid", /must not be empty/],
    ["snapshot", [{ keys: "a" }, {}, true], "invalid", /must be an array/],
    ["snapshot", [{ keys: ["a"] }, 1, true], "invalid", /options must be an object/],
    ["snapshot", [{ keys: ["a"] }, { undecoded: true }, true], "invalid", /unknown field "undecoded"/],
    ["snapshot", [{ keys: ["a"] }, { read: "dirty" }, true], "invalid", /read must be/],
    ["snapshot", [{ keys: ["a"] }, { deadlineMs: -1 }, true], "invalid", /deadlineMs must be/],
    ["snapshot", [{ keys: ["a"] }, { signal: {} }, true], "invalid", /signal/],
    [
      "snapshot",
      [{ keys: ["a"], held: [{ is: "equals", key: "a", value: "?" }] }, {}, true],
      "invalid",
      /is not valid JSON/,
    ],
    ["snapshot", [{ scans: [{ limit: 0 }] }, {}, true], "invalid", /limit must be an integer from 1 to 10000/],
    ["transact", [[put(1)]], "invalid", /JSON text or bytes/],
    ["transact", [[put("{")]], "invalid", /is not valid JSON/],
    ["transact", [[put("[".repeat(100_000) + "]".repeat(100_000))]], "invalid", /deeper than 256/],
    ["transact", [[put(`"${"x".repeat(1024 * 1024)}"`)]], "too-large", /1 MiB/],
    ["transact", [[put("1")], { ttl: 1 }], "invalid", /unknown field "ttl"/],
    ["transact", [{}], "invalid", /must be an array/],
    ["transact", [[{ op: "del", key: "a" }], { checks: [{ is: "equals", key: "a", value: "?" }] }], "invalid", /JSON/],
    ["outcome", [7], "invalid", /id must be a string/],
    ["keys", ["", -1], "invalid", /limit/],
    ["log", [{}], "invalid", /name of a node/],
    ["crash", ["n1", { at: "never" }], "invalid", /must be one of partial-vote-request/],
    ["validate", ["n1", "always"], "invalid", /validator must be an object/],
    ["validate", ["n1", { rule: "outside" }], "invalid", /must be one of always/],
    ["validator", ["n9"], "no-such-node", /no node n9\. The voting nodes are/],
  ];
  for (const [id, [method, args, code, says]] of bad.entries()) {
    socket.write(encodeFrame([{ id, method, args }]));
    t.match(await next(), [{ id, error: { code, detail: says } }], `${method}: ${says}`);
  }
  socket.write(encodeFrame([{ id: 100, method: "snapshot", args: [{ keys: ["absent"] }, {}, true] }]));
  t.match(
    await next(),
    [{ id: 100, ok: { entries: [["absent", undefined, undefined]] } }],
    "and the next one is served",
  );
});

t.test("a bad frame ends the link and changes nothing", async (t) => {
  const { version } = await cluster.get("safe");
  const good = encodeFrame([{ id: 1, method: "transact", args: [[{ op: "put", key: "safe", value: "1" }]] }]);
  const damaged = Buffer.from(good);
  damaged[damaged.length - 1] = 0;
  const long = Buffer.from("ffffffff0000000000000000", "hex");
  const shapes = [{}, [1], [null], [{ id: "1", method: "status", args: [] }], [{ id: 1, method: "status" }]].map(
    encodeFrame,
  );
  for (const frame of [damaged, long, ...shapes]) {
    const { socket, next } = await rawLink(t, serving.port);
    await next();
    socket.write(frame);
    t.equal(await next().catch(() => undefined), undefined, "the link has ended");
  }
  t.equal((await cluster.get("safe")).version, version);
  const link = await linked(t, serving.url);
  t.match(await link.put("safe", 2), { outcome: "committed" }, "others are served");
});

t.test("more calls than one connection may have are refused", async (t) => {
  const { socket, next } = await rawLink(t, serving.port);
  await next();
  socket.write(
    encodeFrame(
      Array.from({ length: 5000 }, (_, id) => ({ id, method: "snapshot", args: [{ keys: ["a"] }, GENEROUS, true] })),
    ),
  );
  const replies: { error?: { code: string } }[] = [];
  while (replies.length < 5000) replies.push(...((await next()) as typeof replies));
  t.equal(replies.filter(({ error }) => error?.code === "overloaded").length, 5000 - 4096);
  t.equal(replies.filter(({ error }) => error === undefined).length, 4096);
});

t.test("only our own upgrade is served, and only to ourselves", async (t) => {
  const ask = (headers: Record<string, string>, path = "/v1/link") =>
    new Promise<number | undefined>((resolve, reject) => {
      const attempt = request({ host: "127.0.0.1", port: serving.port, path, agent: false, headers });
      attempt.once("response", ({ statusCode }) => resolve(statusCode));
      attempt.once("upgrade", (_, socket) => {
        socket.destroy();
        resolve(101);
      });
      attempt.once("error", reject);
      attempt.end();
    });
  const upgrade = { connection: "Upgrade", upgrade: "ayes" };
  t.equal(await ask(upgrade), 101);
  t.equal(await ask({ ...upgrade, upgrade: "websocket" }), 404);
  t.equal(await ask(upgrade, "/v1/status"), 400);
  t.equal(await ask({ ...upgrade, host: "evil.example" }), 403);
  t.equal(await ask({}), 404);
});

t.test("rules cross a link, functions do not", async (t) => {
  const link = await linked(t, serving.url);
  const rule = { rule: "create-only", keys: "log/*" } as const;
  t.same(await link.validate("n1", rule), rule);
  t.same(await link.validator("n1"), rule);
  t.match(await link.put("log/1", 1), { outcome: "committed" });
  const why = {
    code: "vetoed",
    node: "n1",
    key: "log/1",
    detail: "create-only log/*: the value would be 2, but the key already exists",
  };
  t.match(await link.put("log/1", 2), { outcome: "aborted", why });
  const detail = /a validator function can only be set by the process that opened the cluster/;
  await t.rejects(
    link.validate("n1", () => true),
    { code: "invalid", message: detail },
  );
  await t.rejects(link.validate("n1", { rule: "max-value-bytes", bytes: -1 }), { code: "invalid" });
  await t.rejects(link.validate("c1", rule), { code: "invalid", message: /c1 is a coordinator and does not vote/ });
  t.same(await link.validator("n1"), rule);
  t.same(await link.validate("n1", { rule: "always" }), { rule: "always" });
});

t.test("faults pass only where they are allowed", async (t) => {
  const quiet = await serve(cluster);
  t.teardown(() => quiet.close());
  const link = await linked(t, quiet.url);
  await t.rejects(link.crash("n1"), { code: "no-chaos" });
  await link.restart("n1");
  const chaotic = await linked(t, serving.url);
  await chaotic.crash("n1", { restart: false });
  t.match(await link.put("a", 1), { outcome: "aborted", why: { code: "unavailable", node: "n1" } });
  await chaotic.restart("n1");
  t.match(await link.put("a", 1), { outcome: "committed" });
});
