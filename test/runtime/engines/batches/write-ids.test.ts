/** The id of a batched write stands for its batch in every call, and no id of a caller is mistaken for one. */

import { until } from "../../../../cli/terminal/polling.js";
import { traceOfFolder } from "../../../../runtime/cluster/history/folder-history.js";
import { idInBatch } from "../../../../runtime/engines/batches/unknown-batches.js";
import { checkTransaction } from "../../../../runtime/validation/transactions.js";
import { connect, leftInDoubt, open, serve } from "../../../fixture.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";

const data = `${temporaryFolder(t)}/data`;
const cluster = await open({ data, replicas: 2, chaos: true, trace: true });
const serving = await serve(cluster);
const link = await connect(serving.url);
const close = async (): Promise<void> => {
  await link.close();
  await serving.close();
  await cluster.close();
};
t.teardown(close);

const add = (key: string) => [{ op: "add", key, delta: 1 } as const];
const RESERVED = { code: "invalid", message: /reserved for batched writes.*Nothing was written/ };
const { txn: batch } = await cluster.transact([...add("a"), ...add("b")]);
const id = idInBatch(batch, checkTransaction(add("a")));

async function http(path: string, key?: string, body?: object): Promise<unknown> {
  const headers = { "content-type": "application/json", "idempotency-key": key ?? "" };
  const request = body && { method: "POST", headers, body: JSON.stringify(body) };
  return (await fetch(`${serving.url}/v1/${path}`, request)).json();
}

t.test("traces", async (t) => {
  for (const { tracing } of [cluster, link]) {
    t.match(await tracing.trace(id), { txn: batch });
    t.match(await tracing.traces({ id }), [{ txn: batch }]);
  }
  t.match(await http(`traces/${id}`), { txn: batch });
});

t.test("a repetition with the header Idempotency-Key writes nothing", async (t) => {
  t.match(await http("transactions", id, { operations: add("a") }), { outcome: "committed", txn: batch });
  t.match(await cluster.get("a"), { value: 1 });
});

t.test("an id with a counter after `.batch.` is an ordinary idempotency key", async (t) => {
  const own = `${batch}.batch.1`;
  t.match(await link.outcome(own), { outcome: "not-found" });
  for (const app of [cluster, link]) t.match(await app.transact(add("own"), { id: own }), { outcome: "committed" });
  t.match(await cluster.get("own"), { value: 1, version: own });
});

t.test("no other call may use an id of the reserved form", async (t) => {
  const chosen = `${batch}.batch.${Date.now()}`;
  for (const app of [cluster, link]) {
    await t.rejects(app.transact(add("c"), { id: chosen }), RESERVED);
    await t.rejects(
      app.transaction((tx) => tx.add("c", 1), { id: chosen }),
      RESERVED,
    );
    await t.rejects(
      app.update("c", () => 1, { id: chosen }),
      RESERVED,
    );
  }
  t.match(await http("transactions", chosen, { operations: add("c") }), { error: RESERVED });
  t.match(await cluster.get("c"), { value: undefined });
});

t.test("a vote", async (t) => {
  await cluster.validate("n1", { rule: "person" });
  const writing = cluster.put("voted", 1, { protocol: "2pc" });
  await until("the ballot is open", async () => (await cluster.ballots()).length > 0);
  const [{ txn } = { txn: "" }] = await cluster.ballots();
  await link.castVote(idInBatch(txn, checkTransaction(add("voted"))), "n1", true);
  t.match(await writing, { outcome: "committed" });
  await cluster.validate("n1", { rule: "always" });
});

t.test("a heuristic decision", async (t) => {
  const { txn } = await leftInDoubt(cluster, "doubted", 1);
  const ofWrite = idInBatch(txn, checkTransaction(add("doubted")));
  t.match(await link.doubt.resolve(ofWrite, "commit", { reason: "the coordinator is lost" }), { txn });
  await t.rejects(link.doubt.forget(ofWrite), { code: "contradicted", message: /real outcome is not known yet/ });
  await close();
  t.match(await traceOfFolder(data, ofWrite), { trace: { txn } }, "the logs of a stopped cluster");
});
