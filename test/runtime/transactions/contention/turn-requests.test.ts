/** Each wait for a turn occupies a call of its connection. A long queue must leave room for the function that has the turn. */

import { TurnTaking } from "../../../../runtime/transactions/contention/turn-taking.js";
import { connect, open, serve } from "../../../fixture.js";
import { t } from "../../../tap.js";

/** A connection takes 4,096 calls. */
const WAITING = 4300;

t.test("more functions can wait for a turn than a connection takes calls", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1 });
  const serving = await serve(cluster);
  const client = await connect(serving.url);
  const takers = Array.from({ length: WAITING }, () => new TurnTaking(client.turns));
  const waits = takers.map((taker) => taker.wait({ code: "conflict", key: "a" }, ["a"], 0, 600_000));
  t.teardown(async () => {
    for (const taker of takers) taker.leave();
    await client.close();
    await Promise.all(waits);
    await serving.close();
    await cluster.close();
  });
  t.match(await client.put("b", 1), { outcome: "committed" });
  t.equal(takers.filter(({ isCrowdedOut }) => isCrowdedOut).length, 0, "none is refused while it has time");
});
