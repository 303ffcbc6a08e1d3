/**
 * Replicas of an up-set fail one after the other, with a write in between, and come back one after the other, in every order.
 * In each state all that `status` and `verify` advise is done: no advice may cost a commit that was acknowledged.
 */

import { truncateSync } from "node:fs";
import { permutations } from "../../../../cli/prove/exploration/symmetry.js";
import { until } from "../../../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../../../runtime/api/cluster/cluster.js";
import { defaultDeadlines } from "../../../fixture.js";
import { sample } from "../../../sample.js";
import { type Test, t } from "../../../tap.js";
import { fileOf, QUICK } from "../../cluster/maintenance/damaged-cluster.js";

type Orders = {
  failing: readonly string[];
  returning: readonly string[];
  /** Whose store is lost while it is down. */
  damaged?: string | undefined;
};

class Ordeal {
  readonly #cluster: ReturningCluster;
  readonly #acknowledged = new Map<string, number>();
  readonly advised = new Set<string>();
  /** Orders begin alike: what was advised in a state is done there once. */
  readonly #seen = new Set<string>();
  #writes = 0;

  constructor(cluster: ReturningCluster) {
    this.#cluster = cluster;
  }

  async write(): Promise<void> {
    this.#writes += 1;
    const key = `key-${this.#writes % 5}`;
    const result = await this.#cluster.put(key, this.#writes);
    if (result.outcome === "committed") this.#acknowledged.set(key, this.#writes);
    else throw new Error(`${key}: ${JSON.stringify(result)}`);
  }

  /** Does what is advised. To start a node is advised in each state with one that is down, and has an order of its own here. */
  async followAdvice(state: string): Promise<void> {
    if (this.#seen.has(state)) return;
    this.#seen.add(state);
    const { nodes } = await this.#cluster.status();
    const verdicts = (await this.#cluster.verify()).nodes;
    for (const { next } of [...nodes, ...verdicts]) {
      if (next === undefined) continue;
      this.advised.add(next);
      const [, node] = /`ayes repair (\w+)`/.exec(next) ?? [];
      if (node !== undefined) await this.#cluster.repair(node, { force: true });
    }
  }

  async lost(replicas: readonly string[]): Promise<string[]> {
    const reads = replicas.flatMap((replica) =>
      [...this.#acknowledged].map(async ([key, value]) => {
        const found = (await this.#cluster.get(key, { replica }))?.value;
        return found === value ? [] : [`${replica} holds ${found} under ${key}, not ${value}`];
      }),
    );
    return (await Promise.all(reads)).flat();
  }
}

async function play(t: Test, cluster: ReturningCluster, ordeal: Ordeal, orders: Orders): Promise<void> {
  const { failing, returning, damaged } = orders;
  const { data } = await cluster.status();
  await ordeal.write();
  let state = "";
  for (const node of failing) {
    state += ` -${node}`;
    await cluster.crash(node, { restart: false });
    if (node === damaged) truncateSync(fileOf(data, node), 0);
    await ordeal.followAdvice(state);
    if (node !== failing.at(-1)) await ordeal.write();
  }
  for (const node of returning) {
    state += ` +${node}`;
    await cluster.restart(node).catch((error: unknown) => t.match(error, { code: "empty-store" }));
    await ordeal.followAdvice(state);
  }
  await until("all serve", async () => (await cluster.status()).nodes.every(({ state }) => state === "up"));
  t.same(await ordeal.lost(returning), [], JSON.stringify(orders));
}

/** Every order in which these fail and return; with `damage` the first to fail loses its store. */
function ordersOf(nodes: readonly string[], damage: boolean): Orders[] {
  const orders = permutations(nodes);
  return orders.flatMap((failing) =>
    orders.map((returning) => ({ failing, returning, damaged: damage ? failing[0] : undefined })),
  );
}

for (const nodes of [
  ["n1", "n2"],
  ["n1", "n2", "n3"],
]) {
  for (const damage of sample([false, true], { first: nodes.length })) {
    t.test(`${nodes.length} replicas${damage ? ", one of which loses its store" : ""}`, async (t) => {
      const options = { temporary: true, chaos: true, membership: "up-set", settings: QUICK } as const;
      const cluster = await defaultDeadlines.open({ ...options, replicas: nodes.length });
      t.teardown(() => cluster.close());
      const ordeal = new Ordeal(cluster);
      const orders = ordersOf(nodes, damage);
      const chosen = sample(orders, { stride: orders.length, outerStride: 2 });
      for (const one of chosen) await play(t, cluster, ordeal, one);
      // The replica that has failed last has all data. If it returns first, the cluster serves without advice.
      if (!damage && chosen.every(({ failing, returning }) => returning[0] === failing.at(-1))) return;
      t.match([...ordeal.advised].join(), damage ? /`ayes repair n/ : /restart n/, "there was advice");
    });
  }
}

t.test("verify advises a repair only when a replica with all data is running", async (t) => {
  const cluster = await defaultDeadlines.open({ temporary: true, chaos: true, replicas: 2, aborts: "throw" });
  t.teardown(() => cluster.close());
  const advice = async () => (await cluster.verify()).nodes.find(({ node }) => node === "n2")?.next;
  await cluster.put("key", 1);
  for (const node of ["n2", "n1"]) await cluster.crash(node, { restart: false });
  truncateSync(fileOf((await cluster.status()).data, "n2"), 0);
  t.match(await advice(), /`ayes restart n1` first/);
  await cluster.restart("n1");
  t.match(await advice(), /`ayes repair n2`/);
});
