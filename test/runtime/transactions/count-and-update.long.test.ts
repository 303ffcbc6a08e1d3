/** How many keys there are, and one key changed by a function: embedded, over a connection, and with a token for prefixes. */

import type { Key } from "../../../runtime/api/operations.js";
import { restricted } from "../../../runtime/server/access/restricted.js";
import { connect, open, serve } from "../../fixture.js";
import { t } from "../../tap.js";

/** More than are counted at once. */
const MANY = 12_000;

const cluster = await open({ temporary: true, hosts: "processes", replicas: 1 });
const threads = await open({ temporary: true, replicas: 1 });
const serving = await serve(threads);
const link = await connect(serving.url);
t.teardown(async () => {
  await link.close();
  await serving.close();
  await Promise.all([cluster.close(), threads.close()]);
});

async function fill(client: typeof cluster, keys: readonly Key[]): Promise<void> {
  for (let start = 0; start < keys.length; start += 1000) {
    const operations = keys.slice(start, start + 1000).map((key) => ({ op: "put", key, value: "x" }) as const);
    t.equal((await client.transact(operations, { deadlineMs: 60_000 })).outcome, "committed");
  }
}

t.test("keys are counted by their prefix, and own writes are among them", async (t) => {
  for (const client of [cluster, threads]) {
    t.equal(await client.count(), 0, "the cluster's own are not");
    await fill(client, [
      ...Array.from({ length: MANY }, (_, index) => `many/${index}`),
      "more",
      ["many", 1],
      ["many", 2],
    ]);
    await client.files.write("many/file", "no key");
  }
  for (const client of [cluster, threads, link]) {
    t.equal(await client.count(), MANY + 3);
    t.equal(await client.count("many/"), MANY);
    t.equal(await client.count("many/1"), 1 + 10 + 100 + 1000 + 2000);
    t.equal(await client.count(["many"]), 2);
    t.equal(await client.count("none"), 0);
    await client.del("many/0");
    t.equal(await client.count("many/", { read: "linearizable" }), MANY - 1);
    await client.put("many/0", 0);
    await t.rejects(client.count(5 as never), { code: "invalid", message: /the prefix must be/ });
  }
  const seen = restricted(threads, {
    grant: { role: "reader", prefixes: ["many/1", "more", ["many", 1]] },
    chaos: false,
  });
  t.equal(await seen.count(), 3111 + 2);
  t.equal(await seen.count("many/"), 3111);
  await t.rejects(seen.count("other"), { code: "forbidden" });
  const wide = restricted(threads, { grant: { role: "reader", prefixes: ["many/", "more"] }, chaos: false });
  t.equal(await wide.count(), MANY + 1, "one of several prefixes has more keys than a page");
});

t.test("one key is changed by a function, and no change gets lost", async (t) => {
  const add = (client: typeof cluster) =>
    client.update("counter", (value) => Number(value ?? 0) + 1, { maxAttempts: 1000, deadlineMs: 60_000 });
  const results = await Promise.all(Array.from({ length: 20 }, (_, index) => add(index % 2 ? link : threads)));
  t.ok(results.every(({ outcome }) => outcome === "committed"));
  t.equal((await threads.get("counter")).value, 20);
  const result = await link.update("shape", async () => ({ sides: 3 }));
  t.match(result, { outcome: "committed", value: { sides: 3 } });
  const forgotten = link.update("shape", (() => undefined) as never);
  await t.rejects(forgotten, { code: "invalid", message: /value is undefined/ });
});
