/** Over a connection, writes commit while any coordinator is up, and an id keeps its coordinator. */

import { homeOf } from "../../../../actors/transaction.js";
import { poll } from "../../../../cli/terminal/polling.js";
import { connect, open, serve } from "../../../fixture.js";
import { t } from "../../../tap.js";

const ALL = ["c1", "c2", "c3"];
const cluster = await open({ temporary: true, replicas: 2, coordinators: 3, chaos: true });
const server = await serve(cluster);
const app = await connect(server.url);
t.teardown(async () => {
  await app.close();
  await server.close();
  await cluster.close();
});

async function stop(node: string): Promise<void> {
  await cluster.crash(node, { restart: false });
  await poll(
    () => cluster.status(),
    ({ nodes }) => nodes.some(({ id, state }) => id === node && state === "held"),
  );
}

for (const [node, retry] of [
  ["c1", true],
  ["c3", false],
] as const) {
  t.test(`each write commits once after ${node} has stopped, with retry: ${retry}`, async (t) => {
    await stop(node);
    const keys = Array.from({ length: 30 }, (_, index) => `${node}/${index}`);
    const results = await Promise.all(keys.map((key) => app.transact([{ op: "add", key, delta: 1 }], { retry })));
    t.same(new Set(results.map(({ outcome }) => outcome)), new Set(["committed"]));
    t.same(new Set(await Promise.all(keys.map(async (key) => (await app.get(key))?.value))), new Set([1]));
  });
}

t.test("a caller's id does not move to another coordinator", async (t) => {
  const id = ["a", "b", "c"].find((one) => homeOf(one, ALL) === "c1") as string;
  t.match(await app.put("own", 1, { id }), { outcome: "unknown", txn: id, why: { code: "unavailable", node: "c1" } });
});

t.test("a coordinator that is back is used again", async () => {
  await cluster.restart("c1");
  await poll(
    () => app.put("back", 1),
    ({ txn }) => homeOf(txn, ALL) === "c1",
  );
});
