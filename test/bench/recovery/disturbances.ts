/** What happens to a steady load for a while. A disturbance resolves when it is over. */

import { setTimeout as sleep } from "node:timers/promises";
import type { Random } from "../../../cli/prove/simulation/random.js";
import { SESSIONS } from "./loads.js";
import type { OpenLoop } from "./open-loop.js";
import type { Target, TargetName } from "./targets.js";

type Scene = { target: Target; loop: OpenLoop; random: Random; forMs: number };
type Disturbance = {
  only?: readonly TargetName[];
  /** What must go on meanwhile: half of the target's `maximum`, or half of the load's own `rate`. */
  keeps?: "maximum" | "rate";
  run(scene: Scene): Promise<unknown>;
};

const CLUSTERS = ["open", "connect", "http"] as const;
const WATCHES = 3000;

async function pidOf({ target, random }: Scene, prefix: "n" | "c"): Promise<number> {
  const { nodes } = await target.operator.status();
  return random.pick(nodes.filter(({ id }) => id.startsWith(prefix))).pid as number;
}

/** The cluster is not told, as with a node that waits for its disk. */
async function freezeReplica(scene: Scene): Promise<void> {
  const pid = await pidOf(scene, "n");
  process.kill(pid, "SIGSTOP");
  await sleep(scene.forMs);
  process.kill(pid, "SIGCONT");
}

function killing(prefix: "n" | "c"): Disturbance {
  return { only: CLUSTERS, run: async (scene) => process.kill(await pidOf(scene, prefix), "SIGKILL") };
}

async function freezeDatabase({ target, forMs }: Scene): Promise<void> {
  target.database?.pause();
  await sleep(forMs);
  target.database?.resume();
}

async function multiplyRate({ loop, forMs }: Scene): Promise<void> {
  loop.perSecond *= 10;
  await sleep(forMs);
  loop.perSecond /= 10;
}

/** Repeats a large read with pauses that are as long as the read, as a status page might. */
function reading(read: (target: Target) => Promise<unknown>): Disturbance {
  const run: Disturbance["run"] = async ({ target, forMs }) => {
    for (const until = performance.now() + forMs; performance.now() < until;) {
      const beganAt = performance.now();
      await read(target);
      await sleep(Math.min(performance.now() - beganAt, 300));
    }
  };
  return { keeps: "rate", run };
}

async function consume(items: AsyncIterable<unknown>): Promise<void> {
  for await (const _item of items);
}

/** Each watch is on one of the sessions, as if every user had a page open. */
async function watchMuch({ target, forMs }: Scene): Promise<void> {
  const watches = Array.from({ length: WATCHES }, (_, n) =>
    target.operator.watch({ prefix: SESSIONS.prefix + (SESSIONS.count - 1 - n) }),
  );
  const consuming = Promise.allSettled(watches.map(consume));
  await sleep(forMs);
  await Promise.all(watches.map((watch) => watch.return()));
  await consuming;
}

export const DISTURBANCES: Record<string, Disturbance> = {
  "frozen-replica": { only: CLUSTERS, run: freezeReplica },
  "killed-replica": killing("n"),
  "killed-coordinator": killing("c"),
  "frozen-database": { only: ["join"], run: freezeDatabase },
  "frozen-client": { run: async ({ forMs }) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, forMs) },
  "tenfold-rate": { keeps: "maximum", run: multiplyRate },
  count: { only: CLUSTERS, ...reading(({ operator }) => operator.count(SESSIONS.prefix)) },
  scan: reading(({ operator }) => consume(operator.scanAll({ prefix: SESSIONS.prefix }))),
  backup: { only: CLUSTERS, ...reading(({ operator }) => consume(operator.backup())) },
  watches: { run: watchMuch },
};
