/** Injects a fault into a cluster, and ends it. The cluster recovers by itself. */

import type { ReturningCluster } from "../../../runtime/api/cluster/cluster.js";
import { poll } from "../../../runtime/async/polling.js";
import type { SmallDisk } from "./disk.js";
import { type Fault, GATEWAY } from "./faults.js";
import { attempted, changeMembers } from "./members.js";
import { signal } from "./nodes.js";
import type { Detour } from "./proxy.js";
import type { Server } from "./server.js";

export type World = {
  server: Server;
  cluster: ReturningCluster;
  /** The folder of the cluster, and its members without changes. */
  data: string;
  replicas: readonly string[];
  detour: Detour | undefined;
  disk: SmallDisk | undefined;
  /** Waits, but not once the run is to end. */
  rest(ms: number): Promise<void>;
};

const ARMED_MS = 1500;
const DEAD_MS = 100;
const BACK_MS = 5000;

/** Returns false when the fault had no target left: another one at the same time was quicker. */
export function strike(fault: Fault, world: World): Promise<boolean> {
  return attempted(() => carryOut(fault, world));
}

async function carryOut(fault: Fault, world: World): Promise<boolean> {
  switch (fault.kind) {
    case "kill":
      return kill(world, fault.nodes);
    case "pause":
      return pause(world, fault.nodes, fault.forMs);
    case "restart-storm":
      return storm(world, fault.node, fault.times);
    case "crash-point":
      await world.cluster.crash(fault.node, fault.plan);
      await world.rest(ARMED_MS);
      return true;
    case "total-failure":
      await world.server.kill(fault.whom);
      await world.rest(DEAD_MS);
      await world.server.start();
      return true;
    case "members":
      return changeMembers(world, fault.change, fault.node);
    case "links":
      world.detour?.set(fault.links, fault.damage);
      await world.rest(fault.forMs);
      world.detour?.set(fault.links, undefined);
      return true;
    case "full-disk":
      world.disk?.fill(fault.leaveBytes);
      await world.rest(fault.forMs);
      world.disk?.free();
      return true;
  }
}

async function kill(world: World, nodes: readonly string[]): Promise<boolean> {
  const pids = await pidsOf(world, nodes);
  return pids.map((pid) => signal(pid, "SIGKILL")).includes(true);
}

async function pause(world: World, nodes: readonly string[], forMs: number): Promise<boolean> {
  const pids = await pidsOf(world, nodes);
  const stopped = pids.filter((pid) => signal(pid, "SIGSTOP"));
  try {
    await world.rest(forMs);
  } finally {
    for (const pid of stopped) signal(pid, "SIGCONT");
  }
  return stopped.length > 0;
}

async function storm(world: World, node: string, times: number): Promise<boolean> {
  let killed = 0;
  for (let round = 0; round < times; round += 1) {
    const find = () => pidsOf(world, [node]);
    const [pid] = await poll(find, (pids) => pids.length > 0, BACK_MS).catch(() => []);
    if (pid !== undefined && signal(pid, "SIGKILL")) killed += 1;
  }
  return killed > 0;
}

/** Finds the processes of these nodes that run, whether they serve already or not. */
async function pidsOf({ cluster, server }: World, names: readonly string[]): Promise<number[]> {
  const { nodes } = await cluster.status();
  const running = nodes.filter(({ id }) => names.includes(id)).map(({ pid }) => pid);
  if (names.includes(GATEWAY)) running.push(server.pid);
  return running.filter((pid) => pid !== undefined);
}
