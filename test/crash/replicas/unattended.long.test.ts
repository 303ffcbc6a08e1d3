/**
 * Nobody operates a cluster with the default options, and one replica after another meets a fault. The seed chooses the order, the
 * replicas and the moments. The comments in the report give the longest time between two commits, for `docs/operations/replicas.md`.
 */

import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Random } from "../../../cli/prove/simulation/random.js";
import { nodeOf } from "../../../cli/prove/torture/nodes.js";
import { until } from "../../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../../runtime/api/cluster/cluster.js";
import type { OpenOptions } from "../../../runtime/api/cluster/open-options.js";
import { WATCHDOG_MS } from "../../../runtime/nodes/supervisor/watchdog.js";
import { open } from "../../fixture.js";
import { afflict, compileFaultyDisk } from "../../runtime/nodes/faulty-disk.js";
import { seeds } from "../../sample.js";
import { temporaryFolder } from "../../storage/folder.js";
import { harm } from "../../storage/harm.js";
import { type Test, t } from "../../tap.js";
import { Ledger, violationsOf } from "./ledger.js";

const SHAPES: OpenOptions[] = [{}, { protocol: "3pc" }, { membership: "up-set" }];
const REPLICAS = ["n1", "n2", "n3"];
const SLOW_MS = 500;
const STALL_MS = WATCHDOG_MS + 5000;

type Victim = {
  cluster: ReturningCluster;
  data: string;
  node: string;
  pid: number;
  commits(count: number): Promise<void>;
};

/** Each function resolves when its fault has taken effect. */
const FAULTS: Record<string, (victim: Victim) => Promise<unknown>> = {
  crash: (victim) => signal(victim, "SIGKILL"),
  freeze: (victim) => signal(victim, "SIGSTOP"),
  async damage(victim) {
    harm(join(victim.data, "nodes", victim.node), "key-77".length + 1);
    await victim.cluster.get("key-77", { replica: victim.node, deadlineMs: 2000 }).catch(() => undefined);
    await replaced(victim);
  },
  async "slow disk"({ data, node, commits }) {
    afflict(data, node, SLOW_MS);
    await commits(4);
    afflict(data, node, "none");
  },
  async "stalled disk"({ cluster, data, node }) {
    afflict(data, node, STALL_MS);
    await until(`${node} is silent`, async () => nodeOf(await cluster.status(), node).state === "silent");
    afflict(data, node, "none");
  },
};

function signal(victim: Victim, name: NodeJS.Signals): Promise<void> {
  process.kill(victim.pid, name);
  return replaced(victim);
}

function replaced({ cluster, node, pid }: Victim): Promise<void> {
  return until(`${node} has a new process`, async () => (nodeOf(await cluster.status(), node).pid ?? pid) !== pid);
}

async function play(t: Test, shape: OpenOptions, random: Random): Promise<void> {
  const data = temporaryFolder(t);
  {
    // The other keys fill the page of `key-77`, so no later write moves that page away from the damage.
    await using first = await open({ data, ...shape, aborts: "throw" });
    await first.transact(
      Array.from({ length: 2000 }, (_, index) => ({ op: "put", key: `key-${index}`, value: "v".repeat(100) })),
    );
  }
  await using cluster = await open({ data, hosts: "processes" });
  const pause = { lastAt: performance.now(), longestMs: 0 };
  const ledger = new Ledger(cluster, ([, outcome]) => {
    if (outcome !== "committed") return;
    pause.longestMs = Math.max(pause.longestMs, performance.now() - pause.lastAt);
    pause.lastAt = performance.now();
  });
  const commits = (count = 10): Promise<void> => {
    const least = ledger.committed + count;
    return until("writes commit", () => ledger.committed >= least);
  };
  await commits();
  for (const [name, strike] of random.shuffled(Object.entries(FAULTS))) {
    await sleep(random.whole(0, 300));
    const node = random.pick(REPLICAS);
    const before = nodeOf(await cluster.status(), node);
    pause.longestMs = 0;
    await strike({ cluster, data, node, pid: Number(before.pid), commits });
    await until("all nodes are up", async () => (await cluster.status()).nodes.every(({ state }) => state === "up"));
    await commits();
    t.comment(`${name} of ${node}: writes paused for ${Math.round(pause.longestMs)} ms`);
    if (name === "slow disk" || (name === "stalled disk" && !shape.membership))
      t.match(nodeOf(await cluster.status(), node), { pid: before.pid }, "a restart makes no disk faster");
  }
  await ledger.stop();
  t.same([...ledger.staleReads, ...(await violationsOf(cluster, ledger.told))], []);
  for (const replica of REPLICAS) t.match(await cluster.get("key-77", { replica }), { value: "v".repeat(100) });
}

const disk = compileFaultyDisk(temporaryFolder(t));
if (typeof disk === "object") process.env.LD_PRELOAD = disk.library;

// The cases mostly wait.
t.jobs = SHAPES.length;
for (const [index, seed] of seeds(SHAPES.length).entries()) {
  const shape = SHAPES[index] ?? {};
  t.test(`seed ${seed}: ${JSON.stringify(shape)}`, { skip: typeof disk === "string" && disk }, (t) =>
    play(t, shape, new Random(seed)),
  );
}
