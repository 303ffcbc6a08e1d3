/** Draws what a simulated operator does, and the failures that prompt it or interrupt it. */

import type { Millis, NodeId } from "../../../../actors/transaction.js";
import type { Fault } from "../misfortune.js";
import type { Random } from "../random.js";

export type Command = "add" | "remove" | "replace" | "repair" | "rebuild";

/** One command of the operator. It waits for the command before it, unless it `isImpatient`. */
export type Errand = {
  command: Command;
  /** The node, if it is a member by then. Otherwise the last replica takes its place, which is the newest after an addition. */
  node: NodeId;
  /** How long the operator waits before the command. */
  afterMs?: Millis;
  /** The node's disk fails this long before the command. It is found again at the end, unless the node has new storage. */
  lostForMs?: Millis;
  /** The crash of a node or of the whole server, after this many steps that change something. */
  mishap?: { afterSteps: number; victim: NodeId | "server"; downMs: Millis };
  /** The command is carried out as on several machines. */
  isRemote: boolean;
  isImpatient?: true;
};

type Setting = { coordinators: readonly NodeId[]; replicas: readonly NodeId[]; endMs: Millis; mayBeRemote: boolean };

const STEPS_MOST = 12;
/** What a second operator runs at the same time. */
const RIVALS: readonly Command[] = ["add", "remove", "replace", "repair"];

export function drawErrands(random: Random, setting: Setting): Fault[] {
  const { coordinators, replicas, endMs } = setting;
  const nodes = [...new Set([...coordinators, ...replicas])];
  const apart = coordinators.filter((node) => !replicas.includes(node));
  const isRemote = setting.mayBeRemote && random.chance(0.3);
  const commands: Command[] = ["add", "add", "remove", "remove", "remove", "replace", "repair"];
  if (apart.length > 0) commands.push("rebuild", "rebuild");
  return Array.from({ length: random.whole(1, 8) }).flatMap((): Fault[] => {
    const [at, command] = [random.whole(0, endMs), random.pick(commands)];
    const node = random.pick(command === "rebuild" ? apart : replicas);
    const errand = withFailures(random, { command, node, isRemote }, nodes);
    const sharing = random.chance(0.5) ? apart : random.some(nodes);
    const prelude = random.chance(0.4) ? drawFullDisks(random, at, [node, ...sharing]) : [];
    const isRegretted = (command === "add" || command === "replace") && random.chance(0.3);
    const errands = isRegretted ? drawRegret(random, { command, node, isRemote }, endMs) : [errand];
    const rival = { command: random.pick(RIVALS), node: random.pick(replicas), isRemote, isImpatient: true } as const;
    if (!isRemote && random.chance(0.25))
      errands.push({ ...rival, afterMs: (errand.lostForMs ?? 0) + random.skewed(1, 50) });
    return [...prelude, ...errands.map((one): Fault => ({ at, kind: "errand", errand: one }))];
  });
}

function withFailures(random: Random, errand: Errand, nodes: readonly NodeId[]): Errand {
  const isLost = errand.command === "rebuild" || (errand.command !== "add" && random.chance(0.5));
  const victim = random.chance(0.5) ? "server" : random.pick(nodes);
  const mishap = { afterSteps: random.whole(1, STEPS_MOST), victim, downMs: random.skewed(20, 1000) };
  return { ...errand, ...(isLost && { lostForMs: random.skewed(1, 500) }), ...(random.chance(0.5) && { mishap }) };
}

/** New storage is ahead of the other replicas until the next commit, and watches follow it. It is removed at a quiet time (POS8). */
function drawRegret(random: Random, errand: Errand, endMs: Millis): Errand[] {
  const mishap = { afterSteps: random.whole(1, STEPS_MOST), victim: "server", downMs: random.skewed(20, 200) };
  const node = errand.command === "add" ? "" : errand.node;
  return [
    { ...errand, afterMs: random.whole(0, endMs) },
    { ...errand, command: "remove", node, afterMs: random.whole(0, 600), mishap },
  ];
}

/** Nodes often share a disk, and a full disk often ends with a restart of the server. */
function drawFullDisks(random: Random, until: Millis, nodes: readonly NodeId[]): Fault[] {
  const at = Math.max(0, until - random.skewed(10, 500));
  const forMs = until - at + random.skewed(1, 500);
  const full = [...new Set(nodes)].map(
    (node): Fault => ({ at, kind: "full", node, forMs, hasReserve: random.chance(0.3) }),
  );
  return random.chance(0.5) ? [...full, { at: until, kind: "server crash", downMs: random.skewed(20, 500) }] : full;
}
