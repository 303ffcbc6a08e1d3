/**
 * Calls that a program begins and awaits too late or never, while others change what they read, nodes die and the cluster
 * is closed: a rejection that nobody listens to would end the program.
 */

import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../cli/terminal/polling.js";
import { connect, open, serve } from "../../fixture.js";
import { t } from "../../tap.js";
import { callsOf } from "../api/all-calls.js";

const dir = join(t.testdir({ site: { "index.html": "old" } }), "site");
const heard: unknown[] = [];
/** Each cluster says once that a commit has failed and nothing awaits it. */
let overlooked = 0;
// Node would print what is expected here.
process.removeAllListeners("warning").on("warning", (warning: NodeJS.ErrnoException) => {
  if (warning.code === "AYES_OVERLOOKED") overlooked += 1;
  // The calls close the server and crash nodes. A worker reports such an outage once it has lasted for five seconds.
  else if (warning.code !== "AYES_JOB" || !/cannot connect to|did not respond within|is down/.test(warning.message))
    heard.push(warning);
});
process.on("unhandledRejection", (reason) => heard.push(reason));

t.test("no call that is dropped ends the program, whatever happens meanwhile", async (t) => {
  const cluster = await open({ temporary: true, replicas: 2, chaos: true });
  const serving = await serve(cluster, { port: 0, chaos: true });
  const link = await connect(serving.url);
  await cluster.files.write("f", "old");
  for (const call of [...callsOf(cluster, dir), ...callsOf(link, dir)]) call();
  // Whether one of those commits fails before its client is closed depends on timing.
  for (const client of [cluster, link]) await client.transaction((t) => t.abort("nobody reads this reason"));
  await sleep(100);
  for (const call of [...callsOf(cluster, dir), ...callsOf(link, dir)]) call();
  await Promise.all([serving.close(), cluster.close()]);
  for (const client of [cluster, link]) for (const call of callsOf(client, dir)) call();
  await link.close();
  for (const call of callsOf(link, dir)) call();
  open({ data: join(dir, "index.html") });
  connect(serving.url);
  await until("both clients have warned", () => overlooked >= 2);
  await sleep(200);
  t.same(heard, []);
  t.equal(overlooked, 2);
});

t.test("reads that are begun together and awaited one after the other reject where they are awaited", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1 });
  t.teardown(() => cluster.close());
  let runs = 0;
  const result = await cluster.transaction(async (t) => {
    runs += 1;
    await t.get("stock");
    if (runs === 1) await cluster.put("stock", 2);
    const [price, rebate, unneeded] = [t.get("price"), t.get("rebate"), t.scan()];
    t.put("offer", Number((await price).value) - Number((await rebate).value) || 0);
    return unneeded instanceof Promise;
  });
  t.match(result, { outcome: "committed", attempts: 2, value: true });
  const [late, later] = [cluster.get(""), cluster.get([])];
  await sleep(5);
  await t.rejects(late, { code: "invalid" });
  await t.rejects(later, { code: "invalid" });
  t.same(heard, []);
});
