/** The web servers of the manual: two instances of each share one database, and one shuts down while the other one serves. */

import { once } from "node:events";
import { createConnection } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "ayes";
import { describe, expect, test } from "vitest";
import { sample } from "../../sample.js";
import { NO_POSTGRES } from "../../servers/postgres-server.js";
import { checkDashboard } from "./dashboard/check.js";
import {
  compiled,
  lockOrders,
  ORDERS,
  POLLING,
  run,
  startCluster,
  startServer,
  startWorker,
  TIMEOUT_MS,
  usePostgres,
} from "./harness.js";

/** What Kubernetes allows by default between SIGTERM and SIGKILL. */
const GRACE_PERIOD_MS = 30_000;
const SHOP = [
  "create table orders (id text primary key, item text not null, count int not null)",
  "create table stock (item text primary key, n int not null)",
  "insert into stock values ('tea', 4)",
];

/** A bare pattern in `toMatchObject` would match any text. */
const refusal = (pattern: RegExp) => ({ error: expect.stringMatching(pattern) });

/** Begins a request. The result finishes it and keeps sending more, as a proxy does. It resolves with all responses. */
async function busyConnection(origin: string): Promise<() => Promise<string>> {
  const head = "GET / HTTP/1.1\r\nhost: localhost\r\n";
  const socket = createConnection(Number(new URL(origin).port), "127.0.0.1").on("error", () => undefined);
  const closed = new Promise((resolve) => socket.once("close", resolve));
  await once(socket, "connect");
  socket.write(head);
  return async () => {
    let responses = "";
    socket.on("data", (chunk) => {
      responses += chunk;
    });
    const requests = setInterval(() => socket.write(`\r\n${head}`), 200);
    await closed;
    clearInterval(requests);
    return responses;
  };
}

describe.skipIf(NO_POSTGRES)("web servers", { timeout: TIMEOUT_MS }, () => {
  const createDatabase = usePostgres();

  test.for(sample(["express", "fastify", "hono"], { stride: 3 }))("%s", async (name) => {
    const database = await createDatabase(...SHOP);
    const instance = () => startServer([process.execPath, compiled(name)], database.env);
    const [one, other] = [await instance(), await instance()];
    const tea = { item: "tea", count: 2 };
    const concurrent = await Promise.all([one, other, one, other].map(({ put }) => put("1", tea)));
    expect(concurrent).toEqual(Array(4).fill([200, tea]));
    expect(await other.put("1", tea), "sent again").toEqual([200, tea]);
    expect(await other.put("1", { item: "tea", count: 1 }), "sent with another body").toEqual([200, tea]);
    expect(await other.put("2", { item: "tea", count: 3 })).toMatchObject([409, refusal(/sold out/)]);
    expect(await other.put("3", { item: "tea", count: -2 })).toMatchObject([400, refusal(/count/)]);
    expect((await other.put("x".repeat(200), tea))[0], "the key is too long").toBe(name === "fastify" ? 414 : 400);
    expect(await database.query("select n from stock")).toEqual([{ n: 2 }]);

    const lock = await lockOrders(database);
    const keepUsing = await busyConnection(one.origin);
    const inProgress = one.put("4", { item: "tea", count: 1 });
    await lock.waitForWriter();
    one.child.kill("SIGTERM");
    await expect.poll(one.isListening, POLLING).toBe(false);
    expect(await keepUsing(), "a connection in use is closed").toMatch(/connection: close/i);
    await lock.release();
    expect(await inProgress, "a request in progress finishes").toMatchObject([200, { count: 1 }]);
    const late = sleep(GRACE_PERIOD_MS, "still running", { ref: false });
    expect(await Promise.race([one.ended, late]), "it ends cleanly").toBe(0);

    await database.disconnectClients();
    expect(await other.put("2", { item: "tea", count: 1 }), "a refusal is not kept").toMatchObject([200, { count: 1 }]);
    expect(await database.query("select id from orders order by id")).toEqual([{ id: "1" }, { id: "2" }, { id: "4" }]);
    await expect.poll(await startWorker(database), POLLING).toEqual(["1", "2", "4"]);
  });

  test.for(sample(["express", "hono"]))("the dashboard in %s", async (name) => {
    const { env } = await createDatabase();
    await checkDashboard((await startServer([process.execPath, compiled(`dashboard/${name}`)], env)).origin);
  });

  test("NestJS", async () => {
    const database = await createDatabase(ORDERS);
    const instance = () => startServer([process.execPath, compiled("nestjs/main")], database.env);
    const server = await instance();
    expect(await server.put("1", { item: "tea" })).toEqual([200, { orderId: "1" }]);
    expect(await server.put("1", { item: "tea" }), "sent again").toEqual([200, { orderId: "1" }]);
    await expect.poll(server.output, POLLING).toContain("The email for order 1 was sent");

    const lock = await lockOrders(database);
    const keepUsing = await busyConnection(server.origin);
    const inProgress = server.put("2", { item: "tea" });
    await lock.waitForWriter();
    server.child.kill("SIGTERM");
    await expect.poll(server.isListening, POLLING).toBe(false);
    expect(await keepUsing(), "a connection in use is closed").toMatch(/connection: close/i);
    await lock.release();
    expect(await inProgress, "a request in progress finishes").toEqual([200, { orderId: "2" }]);
    expect(await server.ended, "NestJS raises the signal again after its hooks").toBe("SIGTERM");

    const next = await instance();
    const confirmed = () => (server.output() + next.output()).match(/Confirming order \d/g);
    await expect.poll(confirmed, POLLING).toEqual(["Confirming order 1", "Confirming order 2"]);
  });
});

test("all stored values get another shape", { timeout: TIMEOUT_MS }, async () => {
  const url = await startCluster();
  await using app = await connect(url);
  await app.put("orders/old", { item: "tea", amount: 5 });
  expect(await run([process.execPath, compiled("reshape")], { AYES_URL: url })).toMatchObject({ status: 0 });
  expect((await app.get("orders/old")).value).toEqual({ item: "tea", count: 5 });
});
