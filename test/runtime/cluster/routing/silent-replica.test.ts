/** One replica is up and says nothing: whoever has not named it reads elsewhere. */

import { defaultDeadlines, serve } from "../../../fixture.js";
import { t } from "../../../tap.js";

const cluster = await defaultDeadlines.open({ temporary: true, replicas: 3, hosts: "processes", chaos: true });
const serving = await serve(cluster);
const url = `http://127.0.0.1:${serving.port}`;
const link = await defaultDeadlines.connect(url);
t.teardown(async () => {
  await link.close();
  await serving.close();
  await cluster.close();
});
await cluster.put("a", 1);

t.test("reads, and where a watch begins", async (t) => {
  await cluster.pause("n2");
  const twenty = Array.from({ length: 20 });
  for (const [door, db] of [["embedded", cluster] as const, ["over a link", link] as const]) {
    const found = await Promise.all(twenty.map(() => db.get("a")));
    const isElsewhere = found.every(({ value, replica }) => value === 1 && replica !== "n2");
    t.ok(isElsewhere, door);
    const pages = await Promise.all(twenty.map(() => db.changes()));
    t.equal(new Set(pages.map(({ position }) => position)).size, 1, `${door}, a watch`);
  }
  const answers = await Promise.all(twenty.map(() => fetch(`${url}/v1/keys/a`)));
  t.ok(
    answers.every(({ status }) => status === 200),
    "over HTTP",
  );
  await t.rejects(
    cluster.get("a", { replica: "n2", deadlineMs: 1000 }),
    { code: "timeout" },
    "one that is named is asked",
  );
  await cluster.resume("n2");
  t.match(await cluster.get("a", { replica: "n2" }), { value: 1 });
});
