/** The other side fails while it answers: whatever is said in place of the register, all replicas and the program agree. */

import { until } from "../../../../cli/terminal/polling.js";
import { defaultDeadlines } from "../../../fixture.js";
import { sample } from "../../../sample.js";
import { EtcdProxy, TROUBLES } from "../../../servers/etcd-proxy.js";
import { EtcdServer, NO_ETCD } from "../../../servers/etcd-server.js";
import { t } from "../../../tap.js";

/** What nodes ask of the register. */
const STEPS: Readonly<Record<string, RegExp>> = {
  claim: /^put register\/\w+\/txn/,
  "new mark": /^put register\/\w+\/mark/,
  removal: /^remove register/,
};
const CASES = Object.entries(STEPS).flatMap(([step, has]) =>
  TROUBLES.flatMap((trouble) =>
    [false, true].flatMap((isLate) => [1, 1000].map((times) => ({ step, has, trouble, isLate, times }))),
  ),
);

t.test("a cluster whose decisions are in etcd", { skip: NO_ETCD }, async (t) => {
  const etcd = await EtcdServer.start();
  const { proxy, url } = await EtcdProxy.before(etcd.url());
  const cluster = await defaultDeadlines.open({ temporary: true, replicas: 2, register: url });
  t.teardown(async () => {
    await cluster.close();
    proxy.close();
    await etcd.stop();
  });
  for (const [index, { step, has, trouble, isLate, times }] of sample(CASES, { stride: 13, first: 5 }).entries()) {
    let hits = 0;
    proxy.fault = ({ steps }) => {
      if (!steps.some((one) => has.test(one)) || hits >= times) return undefined;
      hits += 1;
      return { trouble, isLate };
    };
    const { outcome } = await cluster.put("order", index, { deadlineMs: 1000 });
    await until(`${step} has come`, () => hits > 0);
    proxy.fault = () => undefined;
    await until("all is decided", async () => (await cluster.status()).inDoubt.length === 0);
    const seen = await Promise.all(
      ["n1", "n2"].map(async (replica) => (await cluster.get("order", { replica })).value),
    );
    const name = `${step}: ${trouble}${isLate ? " after it was done" : ""}${times > 1 ? ", all the time" : ""}`;
    t.equal(seen[0], seen[1], name);
    if (outcome !== "unknown") t.equal(seen[0] === index, outcome === "committed", `${name}: ${outcome}`);
  }
});
