/**
 * Calls that an application begins and never awaits, while others change what they read, nodes die and the cluster is closed. Node
 * reports the rejections of exactly those promises. A call of `t` is different, because its transaction reports the failure.
 */

import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../cli/terminal/polling.js";
import * as product from "../../../runtime/client.js";
import { AyesError } from "../../../runtime/client.js";
import { connect, meanwhile, open, serve } from "../../fixture.js";
import { t } from "../../tap.js";
import { callsOf } from "../api/all-calls.js";

const dir = join(t.testdir({ site: { "index.html": "old" } }), "site");
const heard: unknown[] = [];
// Node would print what is expected here.
process.removeAllListeners("warning").on("warning", (warning: NodeJS.ErrnoException) => {
  // The calls close the server and crash nodes. A worker reports such an outage once it has lasted for five seconds.
  if (warning.code !== "AYES_JOB" || !/cannot connect to|did not respond within|is down/.test(warning.message))
    heard.push(warning);
});
const unhandled: unknown[] = [];
process.removeAllListeners("unhandledRejection").on("unhandledRejection", (reason) => unhandled.push(reason));

t.test("a dropped call fails only with an error of Ayes, whatever happens meanwhile", async (t) => {
  const cluster = await product.open({ temporary: true, replicas: 2, chaos: true, aborts: "return" });
  const serving = await serve(cluster, { port: 0, chaos: true });
  const link = await product.connect(serving.url, { aborts: "return" });
  await cluster.files.write("f", "old");
  for (const call of [...callsOf(cluster, dir), ...callsOf(link, dir)]) call();
  await sleep(100);
  for (const call of [...callsOf(cluster, dir), ...callsOf(link, dir)]) call();
  await Promise.all([serving.close(), cluster.close()]);
  for (const client of [cluster, link]) for (const call of callsOf(client, dir)) call();
  await link.close();
  for (const call of callsOf(link, dir)) call();
  open({ data: join(dir, "index.html") });
  connect(serving.url);
  await sleep(200);
  t.same(heard, []);
  t.same(
    unhandled.splice(0).filter((reason) => !(reason instanceof AyesError)),
    [],
  );
});

t.test("Node reports each rejection that nobody handles, and no other", async (t) => {
  await using app = await product.open({ temporary: true, replicas: 1 });
  unhandled.length = 0;
  const calls: (() => Promise<unknown>)[] = [
    () => app.put("a", 1, { checks: [{ key: "never", is: "exists" }] }),
    () => app.get(""),
    () => app.transaction((t) => t.abort("no")),
    () => app.queue("mails").send(Number.NaN),
    () => app.collection("orders").put(1, undefined as never),
    () => app.files.stat("none"),
    () => app.scanAll({ limit: 0 })[Symbol.asyncIterator]().next(),
    () => product.open({ data: "" }),
  ];
  for (const call of calls) {
    await t.rejects(call(), AyesError);
    call();
    await until(`${call} is reported`, () => unhandled.length > 0);
    t.equal(unhandled.splice(0).length, 1);
  }
});

t.test("reads that are begun together and awaited one after the other reject where they are awaited", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1 });
  t.teardown(() => cluster.close());
  let runs = 0;
  const result = await cluster.transaction(async (t) => {
    runs += 1;
    await t.get("stock");
    if (runs === 1) await meanwhile(() => cluster.put("stock", 2));
    const [price, rebate, unneeded] = [t.get("price"), t.get("rebate"), t.scan()];
    t.put("offer", Number((await price).value) - Number((await rebate).value) || 0);
    return unneeded instanceof Promise;
  });
  t.match(result, { outcome: "committed", attempts: 2, value: true });
  await sleep(5);
  t.same([heard, unhandled], [[], []]);
});
