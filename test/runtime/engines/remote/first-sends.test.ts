/** A server counts the votes on the first send of an id, and on no other send (VOTE7 to VOTE9). */

import type { Socket } from "node:net";
import { until } from "../../../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../../../runtime/api/cluster/cluster.js";
import { deferred } from "../../../../runtime/async/deferred.js";
import { newId, newIdNamed } from "../../../../runtime/encoding/ids.js";
import type { Greeting, Reply } from "../../../../runtime/engines/remote/wire-format.js";
import { encodeFrame } from "../../../../runtime/network/frames.js";
import { GENEROUS, open, serve } from "../../../fixture.js";
import { FaultProxy } from "../../../servers/fault-proxy.js";
import { type Test, t } from "../../../tap.js";
import { linked, rawLink } from "./link-session.js";

// An inquiry can abort a write whose other replica has stalled, and the raw connections below do not retry.
const settings = { inquireAfterMs: 60_000 };
const cluster = await open({ temporary: true, replicas: 2, coordinators: 1, settings });
const serving = await serve(cluster);
t.teardown(async () => {
  await serving.close();
  await cluster.close();
});

/** A replica's prepare record names the attempt of a coordinator, or 0 if the client has counted the votes. */
async function wasCounted(txn: string, of: ReturningCluster = cluster): Promise<boolean> {
  const records = async () =>
    ((await of.log("n1", 1000)) as { txn?: string; attempt?: number }[]).filter((record) => record.txn === txn);
  await until(`the replica has logged ${txn}`, async () => (await records()).length > 0);
  return (await records()).every(({ attempt }) => attempt === 0);
}

function addition(key: string, id: string): { method: string; args: unknown[] } {
  return { method: "transact", args: [[{ op: "add", key, delta: 1 }], { id, ...GENEROUS }] };
}

class Connection {
  readonly #socket: Socket;
  readonly #next: () => Promise<unknown>;
  readonly #name: string;
  #calls = 0;

  static async open(t: Test): Promise<Connection> {
    const { socket, next } = await rawLink(t, serving.port);
    return new Connection(socket, next, ((await next()) as Greeting).connection ?? "");
  }

  constructor(socket: Socket, next: () => Promise<unknown>, name: string) {
    this.#socket = socket;
    this.#next = next;
    this.#name = name;
  }

  newId(): string {
    return newIdNamed(this.#name);
  }

  async add(key: string, id: string): Promise<Reply | undefined> {
    return (await this.call(addition(key, id)))[0];
  }

  /** Sends the calls in one frame. Resolves with the first replies. */
  async call(...calls: readonly object[]): Promise<Reply[]> {
    this.#socket.write(encodeFrame(calls.map((call) => ({ id: ++this.#calls, ...call }))));
    return (await this.#next()) as Reply[];
  }
}

const COMMITTED = { ok: { outcome: "committed" } };

t.test("the server counts the votes on a write with a new id", async (t) => {
  const link = await linked(t, serving.url);
  t.ok(await wasCounted((await link.put("a", 1)).txn), "over connect");
  const response = await fetch(`${serving.url}/v1/keys/b?deadlineMs=60000`, { method: "PUT", body: "1" });
  t.ok(await wasCounted(((await response.json()) as { txn: string }).txn), "over HTTP");
  t.notOk(await wasCounted((await link.put("c", 1, { id: newId() })).txn), "not with the caller's id");
  t.notOk(await wasCounted((await link.put("d", 1, { protocol: "2pc" })).txn), "nor for a named protocol");
});

t.test("a server that traces counts the votes, too", async (t) => {
  await using traced = await open({ temporary: true, replicas: 2, trace: true });
  const server = await serve(traced);
  t.teardown(() => server.close());
  const link = await linked(t, server.url);
  t.ok(await wasCounted((await link.put("a", 1)).txn, traced));
});

t.test("a repeated send gets the outcome of the first one, on any connection", async (t) => {
  const [first, second] = [await Connection.open(t), await Connection.open(t)];
  const id = first.newId();
  for (const connection of [first, first, second]) t.match(await connection.add("repeated", id), COMMITTED);
  t.ok(await wasCounted(id));
  t.equal((await cluster.get("repeated")).value, 1);
});

t.test("an abort stays true when the id is sent again and could commit now", async (t) => {
  const [first, second] = [await Connection.open(t), await Connection.open(t)];
  const id = first.newId();
  await cluster.put("aborted", "not a number");
  t.match(await first.add("aborted", id), { ok: { outcome: "aborted" } });
  await cluster.put("aborted", 0);
  for (const connection of [first, second])
    t.match(await connection.add("aborted", id), { ok: { outcome: "aborted" } });
  t.equal((await cluster.get("aborted")).value, 0);
});

t.test("a first send that arrives after its repetition is refused", async (t) => {
  const [first, second] = [await Connection.open(t), await Connection.open(t)];
  const id = first.newId();
  await cluster.put("late", "not a number");
  t.match(await second.add("late", id), { ok: { outcome: "aborted" } });
  await cluster.put("late", 0);
  t.match(await first.add("late", id), { error: { code: "gateway-lost" } });
  t.equal((await cluster.get("late")).value, 0);
});

t.test("an id that was not found does not commit through its late first send", async (t) => {
  const connection = await Connection.open(t);
  const id = connection.newId();
  t.match(await cluster.outcome(id), { outcome: "not-found" });
  t.match(await connection.add("unseen", id), { error: { code: "gateway-lost" } });
  t.match(await cluster.outcome(id), { outcome: "not-found" });
  t.match(await connection.add("unseen", id), COMMITTED, "its client can still send it again");
  t.notOk(await wasCounted(id));
});

t.test("a first send that waits in the server is undecided", async (t) => {
  const connection = await Connection.open(t);
  const id = connection.newId();
  // The write waits for a transaction function that has the turn at its key.
  const ticket = await cluster.turns.take("waiting", 60_000, { reads: true });
  const [answer] = await connection.call(addition("waiting", id), { method: "outcome", args: [id] });
  t.match(answer, { ok: { outcome: /^(undecided|committed)$/ } });
  await cluster.turns.end(ticket ?? "");
  await until("the write has committed", async () => (await cluster.get("waiting")).value === 1);
});

t.test("a repeated send that waits in the server is undecided", async (t) => {
  const [connection, id] = [await Connection.open(t), newId()];
  const ticket = await cluster.turns.take("queued", 60_000, { reads: true });
  const [answer] = await connection.call(addition("queued", id), { method: "outcome", args: [id] });
  t.match(answer, { ok: { outcome: /^(undecided|committed)$/ } });
  await cluster.turns.end(ticket ?? "");
  await until("the write has committed", async () => (await cluster.get("queued")).value === 1);
});

t.test("a request that is delayed on a lost connection cannot commit after its client has reconnected", async (t) => {
  const proxy = await FaultProxy.to(serving.port);
  t.teardown(() => proxy.close());
  const delayed = deferred<{ server: Socket; chunk: Buffer }>();
  proxy.rule = ({ client, server }) => ({
    request(chunk, forward) {
      if (!chunk.includes("delayed")) return forward(chunk);
      // Only the client learns that the connection is lost.
      client.removeAllListeners("close").destroy();
      delayed.resolve({ server, chunk });
    },
  });
  const link = await linked(t, proxy.url);
  const id = newId();
  t.match(await link.put("delayed", 1, { id, retry: false }), { outcome: "unknown" });
  proxy.rule = () => ({});
  t.match(await link.outcome(id), { outcome: "not-found" });
  const { server, chunk } = await delayed.promise;
  server.write(chunk);
  await until(
    "the request has had its chance",
    async () => server.closed || (await cluster.get("delayed")).value === 1,
  );
  t.match(await link.outcome(id), { outcome: "not-found" });
  t.match(await link.put("delayed", 1, { id, retry: false }), { outcome: "committed" }, "a new send does");
});
