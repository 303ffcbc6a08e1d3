/** Nodes die, links to the register are cut, and etcd hangs: no replica disagrees with another one, or with its client. */

import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../../../runtime/api/cluster/cluster.js";
import { defaultDeadlines } from "../../../fixture.js";
import { EtcdServer, NO_ETCD } from "../../../servers/etcd-server.js";
import { t } from "../../../tap.js";

const REPLICAS = ["n1", "n2", "n3"];
const NODES = ["c1", ...REPLICAS];
const FAULTS = 16;
const PATIENCE = { inquireAfterMs: 100, resendAfterMs: 100 };

type Fault = (cluster: ReturningCluster, etcd: EtcdServer) => Promise<unknown>;

const cutOff = (node: string): Fault => {
  return async (cluster) => {
    await cluster.cut(node, "register");
    await sleep(400);
    await cluster.cut(node, "register", false);
  };
};

function committedIn(told: ReadonlyMap<string, string>): number {
  return [...told.values()].filter((outcome) => outcome === "committed").length;
}

/** Faults in turn. A crash point may not be reached before the next one. */
const KINDS: readonly Fault[] = [
  (cluster) => cluster.crash("c1", { at: "after-decision" }),
  cutOff("c1"),
  (cluster) => cluster.crash("c1", { at: "before-release" }),
  (cluster) => cluster.crash("n1"),
  cutOff("n2"),
  (cluster) => cluster.crash("c1", { at: "partial-decision", targets: ["n1"] }),
  async (_, { members: [member] }) => {
    member?.pause();
    await sleep(400);
    member?.resume();
  },
  (cluster) => cluster.crash("c1"),
];

t.test("all agree in the end", { skip: NO_ETCD }, async (t) => {
  const etcd = await EtcdServer.start(1);
  t.teardown(() => etcd.stop());
  const cluster = await defaultDeadlines.open({
    temporary: true,
    register: etcd.url(),
    chaos: true,
    settings: PATIENCE,
  });
  t.teardown(() => cluster.close());
  const told = new Map<string, string>();
  let isOver = false;

  async function write(client: string): Promise<void> {
    for (let number = 0; !isOver; number += 1) {
      const id = `${client}${number}`;
      const operations = [
        { op: "put", key: id, value: 1 } as const,
        { op: "add", key: `sum/${client}`, delta: 1 } as const,
      ];
      const { outcome } = await cluster.transact(operations, { id, deadlineMs: 2000, retry: false });
      told.set(id, outcome);
      // While a node is down, all are refused at once.
      if (outcome !== "committed") await sleep(20);
    }
  }

  const writing = ["a", "b", "c"].map(write);
  for (let number = 0; number < FAULTS; number += 1) {
    // A node that is down already is as good as a fault.
    await KINDS[number % KINDS.length]?.(cluster, etcd).catch(() => undefined);
    const before = committedIn(told);
    await until("the cluster commits again", () => committedIn(told) > before);
  }
  isOver = true;
  await Promise.all(writing);
  await until("all are up and nothing is in doubt", async () => {
    for (const node of NODES) await cluster.cut(node, "register", false).catch(() => undefined);
    const { nodes, inDoubt } = await cluster.status();
    return inDoubt.length === 0 && nodes.every(({ state }) => state === "up");
  });

  let committed = 0;
  for (const [id, outcome] of told) {
    const found = await Promise.all(REPLICAS.map(async (replica) => (await cluster.get(id, { replica })).value ?? 0));
    const isThere = found[0] === 1;
    if (isThere) committed += 1;
    t.same(new Set(found).size, 1, `${id}: the replicas agree`);
    if (outcome !== "unknown") t.equal(isThere, outcome === "committed", `${id} was told ${outcome}`);
  }
  t.ok(committed >= FAULTS, `${committed} of ${told.size} committed`);
  const sums = await Promise.all(
    ["a", "b", "c"].map(async (client) => Number((await cluster.get(`sum/${client}`)).value ?? 0)),
  );
  t.equal(
    sums.reduce((all, one) => all + one, 0),
    committed,
    "each took effect once",
  );
});
