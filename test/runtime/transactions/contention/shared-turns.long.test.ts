/** Functions that only read a contended key do not wait for each other. Otherwise one write of that key would serialize them for ever. */

import { setTimeout as sleep } from "node:timers/promises";
import pg from "pg";
import type { Place } from "../../../../runtime/api/cluster/turns.js";
import { deferred } from "../../../../runtime/async/deferred.js";
import { postgres, type ReturningStore } from "../../../../runtime/client.js";
import { TurnService } from "../../../../runtime/cluster/key-queues/turn-service.js";
import { TurnTaking } from "../../../../runtime/transactions/contention/turn-taking.js";
import { connect, join, open, serve } from "../../../fixture.js";
import { NO_POSTGRES, PostgresServer } from "../../../servers/postgres-server.js";
import { type Test, t } from "../../../tap.js";

const CALLERS = 8;
const ROUNDS = 20;

/** Each caller reads the key `settings` and writes a key of its own, again and again. The settings change once, at the start. */
async function checkOneChange(t: Test, app: Pick<ReturningStore, "put" | "transaction">): Promise<void> {
  const hasRead = deferred();
  const change = hasRead.promise.then(() => app.put("settings", "new"));
  let retries = 0;
  const call = async (caller: number): Promise<void> => {
    for (let round = 0; round < ROUNDS; round += 1) {
      const { attempts } = await app.transaction(async (t) => {
        await t.get("settings");
        hasRead.resolve();
        await change;
        await sleep(10);
        t.put(`order/${caller}`, round);
      });
      retries += attempts - 1;
    }
  };
  await Promise.all(Array.from({ length: CALLERS }, (_, caller) => call(caller)));
  t.ok(retries > 0 && retries < (CALLERS * ROUNDS) / 2, `${retries} retries`);
}

t.test("in a cluster, a key cools although functions keep reading it", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1 });
  const serving = await serve(cluster);
  const client = await connect(serving.url);
  t.teardown(async () => {
    await client.close();
    await serving.close();
    await cluster.close();
  });
  await checkOneChange(t, cluster);
  await checkOneChange(t, client);
});

t.test("in a database, a key cools although functions keep reading it", { skip: NO_POSTGRES }, async (t) => {
  const server = await PostgresServer.start();
  const pool = new pg.Pool(server.options);
  const app = await join({ shop: postgres(pool) });
  t.teardown(async () => {
    await app.close();
    await pool.end();
    await server.stop();
  });
  await checkOneChange(t, app);
});

/** Returns turns that do not time out. */
function timelessTurns(t: Test): TurnService {
  t.intercept(performance, "now", { value: () => 5000 });
  t.intercept(globalThis, "setTimeout", { value: () => ({ unref: () => undefined }) });
  return new TurnService();
}

t.test("readers share a turn, and a writer gets its own before the later readers", async (t) => {
  const turns = timelessTurns(t);
  const begun: string[] = [];
  const take = async (name: string, place: Place): Promise<string> => {
    const ticket = await turns.take("a", 60_000, place);
    begun.push(name);
    return ticket ?? "";
  };
  const reader = { reads: true, shares: ["a"] };
  const first = [await take("r1", reader), await take("r2", reader)];
  const writer = take("writer", { reads: true });
  const later = [
    take("r3", reader),
    take("r4", { ...reader, others: ["b"] }),
    take("r5", { ...reader, others: ["b"] }),
  ];
  t.equal(await turns.end(first[1] ?? ""), true, "the writer is a rival");
  t.same(begun, ["r1", "r2"]);
  await turns.end(first[0] ?? "");
  await turns.end(await writer);
  const [, fourth = ""] = await Promise.all(later.slice(0, 2));
  t.same(begun, ["r1", "r2", "writer", "r3", "r4"], "both r4 and r5 write b");
  await turns.end(fourth);
  await later[2];
  const last = await take("r6", reader);
  t.equal(await turns.end(last), false, "readers are no rivals of each other");
  await t.rejects(turns.take("a", 10, { shares: 7 as never }), { code: "invalid" });
});

t.test("a function that has come to write a shared key waits for a turn of its own", async (t) => {
  const turns = timelessTurns(t);
  const read = [{ key: "a", is: "absent" }] as const;
  const lose = (taker: TurnTaking, written: string): Promise<void> => {
    void taker.enter([{ op: "put", key: written, value: 1 }], read, 60_000);
    return taker.wait({ code: "check-failed", key: "a" }, ["a"], 0, 60_000);
  };
  const [reader, writer] = [new TurnTaking(turns), new TurnTaking(turns)];
  await Promise.all([lose(reader, "b"), lose(writer, "c")]);
  let hasTurn = false;
  const waiting = lose(writer, "a").then(() => (hasTurn = true));
  await new Promise(setImmediate);
  t.notOk(hasTurn);
  reader.end();
  t.ok(await waiting);
});
