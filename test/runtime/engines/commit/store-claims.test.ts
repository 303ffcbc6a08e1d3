/** A store decides for the replicas (STORE1): what the cluster tells its program, and people when that program is gone. */

import { until } from "../../../../cli/terminal/polling.js";
import { StoreClaims } from "../../../../runtime/cluster/commit/last-resource-decisions.js";
import { newId } from "../../../../runtime/encoding/ids.js";
import { positionAfter } from "../../../../runtime/encoding/positions.js";
import { open, settled } from "../../../fixture.js";
import { t } from "../../../tap.js";

const DECIDER = "orders/0123456789abcdef";

t.test("the replicas hold a transaction until the store has decided it", async (t) => {
  const cluster = await open({ temporary: true });
  t.teardown(() => cluster.close());
  const begin = (id: string) => {
    return cluster.transact([{ op: "put", key: "a", value: 1 }], { id, decision: { stores: [], decider: DECIDER } });
  };
  const { decisions } = cluster;

  const first = newId();
  const committing = begin(first);
  const position = await decisions.promised(first);
  t.match(position, /\.\d+$/);
  const [name = "", number] = String(position).split(".");
  t.equal(await Promise.race([committing, cluster.status().then(() => "open")]), "open", "nobody has decided it");
  await decisions.settle(first, "committed", position);
  t.match(await committing, {
    outcome: "committed",
    txn: first,
    position: positionAfter(name, { position: Number(number), txn: first }),
  });
  t.match(await cluster.get("a"), { value: 1, version: first });
  await decisions.settle(first, "committed", position);
  t.match(await cluster.outcome(first), { outcome: "committed" }, "what is told again changes nothing");

  const second = newId();
  const waiting = begin(second);
  t.ok(await decisions.promised(second));
  const [doubt] = await cluster.doubt.list();
  t.match(doubt, { txn: second, objections: {} });
  t.ok(doubt?.waitingFor.includes("store orders"), "people are told which store is waited for");
  t.match(await cluster.metrics(), /ayes_store_awaited\{store="orders"\} 1/);
  await cluster.doubt.resolve(second, "abort", { reason: "the database is lost" });
  t.match(await waiting, { outcome: "aborted", txn: second });
  t.match(await cluster.get("a"), { version: first });
  await settled(cluster);
  t.same(await cluster.doubt.list(), []);
});

t.test("a commit may be forgotten when all replicas have it on disk", async (t) => {
  const told: string[] = [];
  const claims = new StoreClaims({ replicas: ["n1", "n2"], tell: (node) => void told.push(node) });
  let isOver = false;
  const settled = claims.settle("t1", "committed", 5).then(() => {
    isOver = true;
  });
  claims.hear({ kind: "ack", txn: "t1" }, "n1");
  await until("n2 is told again, which has not answered", async () => told.join() === "n1,n2,n2");
  t.notOk(isOver);
  claims.hear({ kind: "ack", txn: "t1" }, "n2");
  await settled;
  let refusal: unknown;
  claims.settle("t2", "committed", 6).catch((error: unknown) => {
    refusal = error;
  });
  await until("nobody answers", async () => refusal !== undefined);
  t.match(refusal, { code: "unavailable", message: /n1, n2/ });
});
