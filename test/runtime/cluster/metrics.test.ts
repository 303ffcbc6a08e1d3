/** What Prometheus is told is what was done: transactions by outcome and reason, phases, flushes, and nodes that restart. */

import { poll, until } from "../../../cli/terminal/polling.js";
import { answeredStatus, NO_RESENDS, open, settled } from "../../fixture.js";
import { t } from "../../tap.js";
import { holds, letGo } from "../nodes/supervisor/steps.js";
import { type Exposed, readExposition, sumOf } from "./exposed.js";
import { COMMITTED } from "./validators/ruled-cluster.js";

const COMMITS = 7;
const CONFLICTS = 2;
const REPLICAS = 3;

t.test("metrics", async (t) => {
  const cluster = await open({ temporary: true, replicas: REPLICAS, chaos: true, settings: NO_RESENDS });
  t.teardown(() => cluster.close());
  const seen = async () => readExposition(await cluster.metrics());

  await t.test("count what was done", async (t) => {
    t.equal(sumOf(await seen(), "ayes_transactions_total"), 0, "every outcome begins at 0");
    for (let index = 1; index < COMMITS; index += 1) t.match(await cluster.put(`k${index}`, index), COMMITTED);
    await cluster.step({ txn: "winner" });
    const winner = cluster.put("contested", 1, { id: "winner" });
    await holds(cluster, "c1: begin winner");
    await letGo(cluster, "c1: begin winner");
    const asked = ["n1", "n2", "n3"].map((node) => `${node}: prepare winner`);
    const promised = ["n1", "n2", "n3"].map((node) => `${node}! prepared winner`);
    await holds(cluster, ...asked);
    await letGo(cluster, ...asked, ...promised);
    for (let index = 0; index < CONFLICTS; index += 1) {
      t.match(await cluster.put("contested", 2, { retry: false }), { outcome: "aborted", why: { code: "conflict" } });
    }
    await cluster.step("off");
    t.match(await winner, COMMITTED);
    await cluster.get("k1");
    await settled(cluster);

    const exposed = await seen();
    t.equal(sumOf(exposed, "ayes_transactions_total", 'outcome="committed"'), COMMITS);
    t.equal(sumOf(exposed, "ayes_transactions_total", 'outcome="aborted"', 'reason="conflict"'), CONFLICTS);
    t.equal(sumOf(exposed, "ayes_transactions_total"), COMMITS + CONFLICTS, "and nothing else");
    t.equal(sumOf(exposed, "ayes_transaction_duration_seconds_count", 'outcome="committed"'), COMMITS);
    t.equal(sumOf(exposed, "ayes_transaction_duration_seconds_count", 'outcome="aborted"'), CONFLICTS);
    t.equal(sumOf(exposed, "ayes_read_duration_seconds_count"), 1);
    t.equal(sumOf(exposed, "ayes_phase_duration_seconds_count", 'phase="vote"'), COMMITS + CONFLICTS);
    t.equal(sumOf(exposed, "ayes_phase_duration_seconds_count", 'phase="decision"'), COMMITS);
    t.equal(
      sumOf(exposed, "ayes_phase_duration_seconds_count", 'phase="acknowledgement"'),
      1,
      "only a coordinator asks",
    );
    t.equal(sumOf(exposed, "ayes_keys", 'node="n1"'), COMMITS);
    t.equal(sumOf(exposed, "ayes_transactions_in_doubt"), 0);
  });

  await t.test("count a transaction once, however often it is sent under its id", async (t) => {
    const committed = async () => sumOf(await seen(), "ayes_transactions_total", 'outcome="committed"');
    const before = await committed();
    const send = (value: number) => cluster.put("k1", value, { id: "again" });
    t.match(await Promise.all([send(1), send(1)]), [COMMITTED, COMMITTED]);
    t.match(await send(1), COMMITTED);
    t.match(await send(2), { outcome: "aborted", why: { code: "id-reused" } });
    t.equal(await committed(), before + 1);
    t.equal(sumOf(await seen(), "ayes_transactions_total", 'reason="id-reused"'), 1);
  });

  await t.test("agree with the status, and buckets with their count", async (t) => {
    const counters = async () =>
      (await answeredStatus(cluster)).nodes.map(({ id, details }) => {
        const { messages, forcedWrites, flushes } = details ?? {};
        return { id, details: { messages, forcedWrites, flushes } };
      });
    // A node also flushes in the background, so the metrics count only if they were read between two equal statuses.
    const { nodes, exposed } = await poll(
      async () => ({ nodes: await counters(), exposed: await seen(), later: await counters() }),
      ({ nodes, later }) => JSON.stringify(nodes) === JSON.stringify(later),
    );
    for (const { id, details } of nodes) {
      const node = `node="${id}"`;
      t.equal(sumOf(exposed, "ayes_messages_sent_total", node), details?.messages);
      t.equal(sumOf(exposed, "ayes_forced_writes_total", node), details?.forcedWrites);
      t.equal(sumOf(exposed, "ayes_flush_duration_seconds_count", node), details?.flushes);
      t.equal(sumOf(exposed, "ayes_flush_duration_seconds_bucket", node, 'le="+Inf"'), details?.flushes);
      t.ok(sumOf(exposed, "ayes_log_bytes", node) <= sumOf(exposed, "ayes_store_bytes", node));
      t.equal(sumOf(exposed, "ayes_node_state", node), 1, "it is in one state");
    }
    t.same(fallingBuckets(exposed), [], "each bucket holds those before it");
  });

  await t.test("outlive a node: what the program counts goes on, what a node counts begins again", async (t) => {
    await settled(cluster);
    const before = await seen();
    await cluster.crash("n1");
    await until("n1 is up again", async () => sumOf(await seen(), "ayes_node_state", 'node="n1"', 'state="up"') === 1);
    t.match(await cluster.put("after", 1), COMMITTED);
    await settled(cluster);
    const after = await seen();
    t.equal(sumOf(after, "ayes_transactions_total", 'outcome="committed"'), COMMITS + 2);
    t.equal(sumOf(after, "ayes_transactions_total", 'reason="conflict"'), CONFLICTS);
    t.equal(sumOf(after, "ayes_node_restarts_total", 'node="n1"'), 1);
    t.equal(sumOf(after, "ayes_forced_writes_total", 'node="n1"'), 2, "its promise and its commit since then");
    const ofOthers = (exposed: Exposed) => sumOf(exposed, "ayes_forced_writes_total", 'node="n2"');
    t.equal(ofOthers(after), ofOthers(before) + 2);
  });
});

function fallingBuckets({ values }: Exposed): string[] {
  let last = { series: "", value: 0 };
  return [...values].flatMap(([sample, value]) => {
    const series = sample.replace(/,?le="[^"]*"/, "");
    const falls = series === last.series && value < last.value;
    last = { series, value };
    return falls ? [sample] : [];
  });
}
