/**
 * One link after the other is merely slow, in threads, in processes and on machines: slower than nodes wait before they ask, and then slower
 * than a write waits. `merely-late.test.ts` does the same with each kind of message, in simulation.
 */

import { until } from "../../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../../runtime/api/cluster/cluster.js";
import type { OpenOptions } from "../../../runtime/api/cluster/open-options.js";
import { startParticipant } from "../../../runtime/server/replica-server.js";
import { defaultDeadlines } from "../../fixture.js";
import { sample } from "../../sample.js";
import { temporaryFolder } from "../../storage/folder.js";
import { type Test, t } from "../../tap.js";

const QUICK = { resendAfterMs: 50, inquireAfterMs: 50 };
const SLOW_MS = 150;
/** A write that has less time than its link takes. */
const HURRIED_MS = 100;

/** Two replicas as if on machines of their own. */
const folder = temporaryFolder(t);
const away = ["B", "C"].map((id) => startParticipant({ id, listen: "127.0.0.1:0", data: `${folder}/${id}` }));
const running = await Promise.all(away);
t.teardown(() => Promise.all(running.map((participant) => participant.close())));
const [B = "", C = ""] = running.map(({ url }) => new URL(url).host);

const GROUNDS: readonly OpenOptions[] = [
  { hosts: "threads" },
  { hosts: "processes" },
  { hosts: "threads", protocol: "3pc" },
  { hosts: "processes", protocol: "3pc" },
  { hosts: "threads", protocol: "3pc", membership: "up-set" },
  { hosts: "threads", replicas: 1 },
  { participants: { B, C } },
];

for (const ground of sample(GROUNDS)) {
  t.test(JSON.stringify(ground), async (t) => {
    const cluster = await defaultDeadlines.open({ temporary: true, chaos: true, settings: QUICK, ...ground });
    t.teardown(() => cluster.close());
    const nodes = (await cluster.status()).nodes.map(({ id }) => id);
    const links = nodes.flatMap((one, place) => nodes.slice(place + 1).map((other) => [one, other] as const));
    for (const [one, other] of sample(links, { outerStride: 2 })) {
      await cluster.delay(one, other, SLOW_MS);
      await writesCommit(t, cluster, `${one}-${other}`);
      await aHurriedOneEnds(t, cluster, `${one}-${other}`);
      await cluster.delay(one, other, 0);
    }
    t.match(await cluster.verify(), { whole: true, differences: [] }, "all replicas agree");
  });
}

/** Plain writes, one under an id that may be sent again, a function, and one of the other protocol's kind: with conditions. */
async function writesCommit(t: Test, cluster: ReturningCluster, link: string): Promise<void> {
  const results = await Promise.all([
    cluster.put(`${link}/a`, 1),
    cluster.put(`${link}/b`, 1, { id: `write-${link}` }),
    cluster.transact([{ op: "add", key: `${link}/c`, delta: 1 }], { checks: [{ key: `${link}/d`, is: "absent" }] }),
    cluster.transaction(async (t) => {
      const { value = 0 } = await t.get<number>(`${link}/e`);
      t.put(`${link}/e`, value + 1);
      await t.files.write(`${link}.txt`, "late");
    }),
  ]);
  t.same(
    results.map(({ outcome }) => outcome),
    ["committed", "committed", "committed", "committed"],
    `${link} is slow`,
  );
}

async function aHurriedOneEnds(t: Test, cluster: ReturningCluster, link: string): Promise<void> {
  const key = `${link}/hurried`;
  const { outcome, txn } = await cluster.put(key, 1, { deadlineMs: HURRIED_MS, retry: false });
  await until("nothing is locked", async () => (await cluster.locks()).length === 0);
  const { outcome: told } = await cluster.outcome(txn);
  const { value } = await cluster.get(key);
  if (outcome !== "unknown") t.equal(value === 1, outcome === "committed", `${link}: ${outcome} was true`);
  t.equal(value === 1, told === "committed", `${link}: ${outcome}, and then ${told}`);
}
