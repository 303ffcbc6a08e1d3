/** The fixture extends deadlines, lets a test opt out, and waits for slow replicas. */

import { connect, defaultDeadlines, open, serve, settled } from "./fixture.js";
import { t } from "./tap.js";

const cluster = await open({ temporary: true, replicas: 2, chaos: true });
const serving = await serve(cluster);
const [client, plain] = [await connect(serving.url), await defaultDeadlines.connect(serving.url)];
t.teardown(async () => {
  for (const part of [client, plain, serving, cluster]) await part.close();
});

t.test("a call outlasts the default deadline, unless the test opts out or names a deadline", async (t) => {
  await cluster.delay("c1", "n2", 6000);
  const textbook = { protocol: "2pc", retry: false } as const;
  const writes = [
    cluster.put("a", 1, textbook),
    client.transact([{ op: "put", key: "b", value: 1 }], textbook),
    client.collection("c").put("c", 1, textbook),
    client.files.write("d", "text", textbook),
  ];
  t.not((await client.put("e", 1, { ...textbook, deadlineMs: 50 })).outcome, "committed");
  t.not((await plain.put("f", 1, textbook)).outcome, "committed");
  await cluster.delay("c1", "n2", 0);
  t.same(
    (await Promise.all(writes)).map(({ outcome }) => outcome),
    Array(4).fill("committed"),
  );
});

t.test("a call without options, and one with invalid options, reach the product unchanged", async (t) => {
  await settled(cluster);
  t.same(await cluster.keys("a"), ["a"]);
  await t.rejects(cluster.get("a", "fast" as never), { code: "invalid" });
});

t.test("settled() waits for a replica that has not received the decision", async (t) => {
  await cluster.delay("c1", "n2", 1000);
  await cluster.put("late", 1, { protocol: "2pc" });
  await settled(cluster);
  t.same(await cluster.locks(), []);
  t.equal((await cluster.get("late", { replica: "n2", read: "committed" })).value, 1);
});
