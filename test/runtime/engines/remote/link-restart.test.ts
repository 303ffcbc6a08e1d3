/** A server that is stopped in order and started again: calls over a link take longer, and none fails. */

import { PATIENCE_MS, until } from "../../../../cli/terminal/polling.js";
import { encodeFrame } from "../../../../runtime/network/frames.js";
import { connect, open, serve } from "../../../fixture.js";
import { FaultProxy } from "../../../servers/fault-proxy.js";
import { t } from "../../../tap.js";
import { rawLink } from "./link-session.js";

const WRITERS = 20;
const RESTARTS = 3;
/** How long a server that stops waits for a client to close its connection. */
const CLOSE_WITHIN_MS = 1000;

t.test("every call through a link is answered, over restarts of its server", async (t) => {
  await using cluster = await open({ temporary: true, replicas: 1 });
  let serving = await serve(cluster);
  t.teardown(() => serving.close());
  const { port, url } = serving;
  await using link = await connect(url);
  let [sum, over] = [0, false];
  const writers = Array.from({ length: WRITERS }, async (_, writer) => {
    while (!over) {
      const { outcome } = await link.transact([{ op: "add", key: `sum/${writer}`, delta: 1 }]);
      t.equal(outcome, "committed");
      sum += 1;
    }
  });
  for (let restart = 0; restart < RESTARTS; restart += 1) {
    const before = sum;
    await until("calls are answered", () => sum > before + WRITERS);
    await serving.close();
    serving = await serve(cluster, { port, chaos: false });
  }
  over = true;
  await Promise.all(writers);
  const page = await cluster.scan({ prefix: "sum/" });
  t.equal(
    page.entries.reduce((total, { value }) => total + Number(value), 0),
    sum,
    "and none was carried out twice",
  );
});

t.test("calls that cross the farewell do not reset the connection", async (t) => {
  await using cluster = await open({ temporary: true, replicas: 1 });
  const serving = await serve(cluster);
  const { socket, next } = await rawLink(t, serving.port);
  socket.allowHalfOpen = true;
  await next();
  // A stall of this thread must not use up the time for which the server waits for its client.
  const later = setTimeout;
  t.capture(globalThis, "setTimeout", (work: (...args: unknown[]) => void, ms: number, ...args: unknown[]) =>
    later(work, ms === CLOSE_WITHIN_MS ? PATIENCE_MS : ms, ...args),
  );
  const closed = serving.close();
  t.same(await next(), [{ id: 0, ok: [] }]);
  await new Promise(setImmediate);
  for (const id of [1, 2]) {
    const batch = encodeFrame([{ id, method: "status", args: [] }]);
    t.error(await new Promise((resolve) => socket.write(batch, resolve)));
  }
  socket.destroy();
  await closed;
});

t.test("a write that fails behind the farewell loses no call", async (t) => {
  await using cluster = await open({ temporary: true, replicas: 1 });
  let serving = await serve(cluster);
  const proxy = await FaultProxy.to(serving.port);
  t.teardown(() => proxy.close());
  t.teardown(() => serving.close());
  // Small calls share one frame, and large calls need several frames.
  for (const [value, count] of [["v", 80] as const, ["v".repeat(900_000), 6] as const]) {
    let atFarewell: (() => void) | undefined;
    proxy.rule = ({ client }) => ({
      response: (chunk, forward) => {
        forward(chunk);
        if (!atFarewell) return;
        // The application writes at the end of this turn of the event loop, before it has read the farewell or the reset.
        client.resetAndDestroy();
        atFarewell();
        atFarewell = undefined;
      },
    });
    await using app = await connect(proxy.url);
    const put = (_: unknown, index: number) => app.put(`k${index}`, value, { retry: false });
    const results = new Promise<{ outcome: string }[]>((resolve) => {
      atFarewell = () => resolve(Promise.all(Array.from({ length: count }, put)));
    });
    await serving.close();
    serving = await serve(cluster, { port: serving.port });
    t.same(new Set((await results).map(({ outcome }) => outcome)), new Set(["committed"]), `${count} calls`);
  }
});
