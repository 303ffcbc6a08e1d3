/** The other side fails while it answers: at each step, an answer of etcd is lost or replaced, etcd is killed, or its disk fails. */

import { sample } from "../../../sample.js";
import { NO_ETCD } from "../../../servers/etcd-server.js";
import { NO_POSTGRES } from "../../../servers/postgres-server.js";
import { t } from "../../../tap.js";
import { CASES, FailingEtcd } from "./failing-etcd.js";

t.test("keys in etcd beside a database that promises", { skip: NO_ETCD || NO_POSTGRES }, async (t) => {
  const scene = await FailingEtcd.start();
  t.teardown(() => scene.close());
  for (const one of sample(CASES, { stride: 37, first: 3 })) {
    const { step, trouble, isLate, lasts } = one;
    t.equal(
      await scene.sell(one),
      "",
      `${step}: ${trouble}${isLate ? " after it was done" : ""}${lasts ? ", all the time" : ""}`,
    );
  }
});
