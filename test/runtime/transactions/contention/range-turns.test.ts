/** Transaction functions that conflict on a range take turns, in every engine. */

import pg from "pg";
import { postgres, type Transaction } from "../../../../runtime/client.js";
import { connect, join, open, serve } from "../../../fixture.js";
import { NO_POSTGRES, PostgresServer } from "../../../servers/postgres-server.js";
import { type Test, t } from "../../../tap.js";

type App = Pick<Awaited<ReturnType<typeof join>>, "transaction" | "scan">;
type Work = (t: Pick<Transaction, "scan" | "put" | "abort">, buyer: number) => Promise<void>;

const BUYERS = 60;
const SEATS = 30;

async function attemptsOf(app: App, work: Work): Promise<number> {
  const buy = (buyer: number) => app.transaction((t) => work(t, buyer), { deadlineMs: 120_000 });
  const results = await Promise.all(Array.from({ length: BUYERS }, (_, buyer) => buy(buyer)));
  return results.reduce((sum, { attempts }) => sum + attempts, 0);
}

async function takesTurns(t: Test, app: App): Promise<void> {
  const selling = await attemptsOf(app, async (t, buyer) => {
    if ((await t.scan({ prefix: ["sold"] })).entries.length >= SEATS) t.abort("sold out");
    t.put(["sold", buyer], true);
  });
  t.equal((await app.scan({ prefix: ["sold"] })).entries.length, SEATS);
  t.ok(selling <= 4 * BUYERS, `${selling} attempts sell the seats`);

  // The page covers another part of the range after each commit.
  const numbering = await attemptsOf(app, async (t, buyer) => {
    const [last] = (await t.scan<number>({ prefix: "bill/", reverse: true, limit: 1 })).entries;
    const number = (last?.value ?? 100) + 1;
    t.put(`bill/${number}/${buyer}`, number);
  });
  t.equal((await app.scan({ prefix: "bill/" })).entries.at(-1)?.value, 100 + BUYERS);
  t.ok(numbering <= 4 * BUYERS, `${numbering} attempts number the bills`);

  const apart = await attemptsOf(app, async (t, buyer) => {
    await t.scan({ prefix: ["cart", buyer] });
    t.put(["cart", buyer, "item"], true);
  });
  t.equal(apart, BUYERS, "functions on different ranges run once");
}

t.test("in a cluster", async (t) => {
  const app = await open({ temporary: true, replicas: 1 });
  t.teardown(() => app.close());
  await takesTurns(t, app);
});

t.test("over a connection", async (t) => {
  const cluster = await open({ temporary: true, replicas: 3 });
  const serving = await serve(cluster);
  const app = await connect(`http://127.0.0.1:${serving.port}`);
  t.teardown(async () => {
    await app.close();
    await serving.close();
    await cluster.close();
  });
  await takesTurns(t, app);
});

t.test("in PostgreSQL", { skip: NO_POSTGRES }, async (t) => {
  const server = await PostgresServer.start();
  const pool = new pg.Pool(server.options);
  const app = await join({ shop: postgres(pool) });
  t.teardown(async () => {
    await app.close();
    await pool.end();
    await server.stop();
  });
  await takesTurns(t, app);
});
