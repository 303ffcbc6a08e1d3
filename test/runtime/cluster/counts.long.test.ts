/** Messages and forced writes of a transaction are what the theory says, and flushes are shared. */

import { until } from "../../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../../runtime/api/cluster/cluster.js";
import { withoutBatches } from "../../../runtime/transactions/public-store.js";
import { NO_RESENDS, open } from "../../fixture.js";
import { sample } from "../../sample.js";
import { t } from "../../tap.js";

const CLIENTS = 64;
const ROUNDS = 40;
/** Long enough for a message too many to be sent. */
const SILENCE_MS = 50;

type Counts = { messages: number; forcedWrites: number; flushes: number };

async function counts(cluster: ReturningCluster): Promise<Counts> {
  const { nodes } = await cluster.status();
  const sum = (of: (details: Counts) => number) =>
    nodes.reduce((total, { details }) => total + (details ? of(details) : 0), 0);
  return { messages: sum((d) => d.messages), forcedWrites: sum((d) => d.forcedWrites), flushes: sum((d) => d.flushes) };
}

/** What `work` cost once so many messages were sent: the last of them may follow the answer. */
async function costOf(cluster: ReturningCluster, messages: number, work: () => Promise<void>): Promise<Counts> {
  const before = await counts(cluster);
  await work();
  const wanted = before.messages + messages;
  await until(`${messages} messages were sent`, async () => (await counts(cluster)).messages >= wanted);
  await new Promise((resolve) => setTimeout(resolve, SILENCE_MS));
  const after = await counts(cluster);
  return {
    messages: after.messages - before.messages,
    forcedWrites: after.forcedWrites - before.forcedWrites,
    flushes: after.flushes - before.flushes,
  };
}

const protocol = "2pc";

for (const replicas of sample([1, 3, 5], { first: 1 })) {
  t.test(`a commit on ${replicas} replicas sends 4n messages and forces 2n + 1 records`, async (t) => {
    const cluster = await open({ temporary: true, replicas, settings: NO_RESENDS });
    t.teardown(() => cluster.close());
    const commit = await costOf(cluster, 4 * replicas, async () => {
      t.match(await cluster.put("a", 1, { protocol }), { outcome: "committed" });
    });
    t.match(commit, { messages: 4 * replicas, forcedWrites: 2 * replicas + 1 });
    const readOnly = await costOf(cluster, 2 * replicas, async () => {
      t.match(await cluster.transact([], { checks: [{ key: "a", is: "exists" }], protocol }), { outcome: "committed" });
    });
    t.match(readOnly, { messages: 2 * replicas, forcedWrites: 0 });
    const abort = await costOf(cluster, 2 * replicas, async () => {
      t.match(await cluster.put("b", 1, { checks: [{ key: "a", is: "absent" }], protocol }), { outcome: "aborted" });
    });
    t.match(abort, { messages: 2 * replicas, forcedWrites: 0 }, "all vote no, so nobody needs to be told");
  });
}

t.test(
  "a program that counts the votes itself sends and gets 3n messages for a commit, which forces 2n records",
  async (t) => {
    const cluster = await open({ temporary: true, replicas: 3, settings: NO_RESENDS });
    t.teardown(() => cluster.close());
    const commit = await costOf(cluster, 9, async () => {
      t.match(await cluster.put("a", 1), { outcome: "committed" });
    });
    t.match(commit, { messages: 9, forcedWrites: 6 });
  },
);

t.test("in one phase a commit sends 2 messages and forces 1 record", async (t) => {
  const cluster = await open({ temporary: true, replicas: 1, settings: NO_RESENDS });
  t.teardown(() => cluster.close());
  const commit = await costOf(cluster, 2, async () => {
    t.match(await cluster.put("a", 1), { outcome: "committed" });
  });
  t.match(commit, { messages: 2, forcedWrites: 1 });
});

t.test("with 64 clients at most 0.3 flushes a transaction, over all nodes", async (t) => {
  const cluster = await open({ temporary: true });
  t.teardown(() => cluster.close());
  withoutBatches(cluster);
  const { flushes } = await costOf(cluster, CLIENTS * ROUNDS, async () => {
    const client = async (name: number) => {
      for (let round = 0; round < ROUNDS; round += 1) await cluster.put(`k${name}-${round}`, "v");
    };
    await Promise.all(Array.from({ length: CLIENTS }, (_, name) => client(name)));
  });
  const each = flushes / (CLIENTS * ROUNDS);
  t.ok(each <= 0.3, `${each.toFixed(3)} flushes a transaction`);
});
