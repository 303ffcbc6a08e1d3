/** Words, colours and reasons for the states of nodes. */

import type { NodeStatus } from "../../../runtime/api/cluster/status.js";
import type { InDoubtStatus } from "../../../runtime/api/operations.js";

export type Tone = "good" | "warn" | "bad";
type Condition = { word: string; tone: Tone; why: string | undefined };

const WORDS: Record<NodeStatus["state"], [string, Tone]> = {
  starting: ["replaying", "warn"],
  "catching-up": ["catching up", "warn"],
  up: ["up", "good"],
  silent: ["not answering", "bad"],
  down: ["down", "bad"],
  held: ["down", "bad"],
  "gave-up": ["gave up", "bad"],
  stopped: ["stopped", "bad"],
};

/** The word alone. */
export function wordFor(state: NodeStatus["state"]): { word: string; tone: Tone } {
  const [word, tone] = WORDS[state];
  return { word, tone };
}

/** The other nodes and the transactions in doubt. */
type ClusterState = { nodes: readonly NodeStatus[]; inDoubt: readonly InDoubtStatus[] };

/** Up but unable to decide is a condition of its own. */
export function conditionOf(node: NodeStatus, { nodes, inDoubt }: ClusterState): Condition {
  const [word, tone] = WORDS[node.state];
  if (node.state === "silent" && node.next?.startsWith("resume"))
    return { word: "paused", tone: "warn", why: node.reason };
  const why = node.next === undefined ? node.reason : `${node.reason}; ${node.next}`;
  if (node.state !== "up") return { word, tone, why };
  const held = inDoubt.filter((doubt) => isBlockedAt(node.id, doubt, nodes));
  const [first] = held;
  if (!first) return { word, tone, why };
  const missing = missingFor(first, nodes).join(", ");
  const what = held.length === 1 ? "a transaction" : `${held.length} transactions`;
  return { word: "blocked", tone: "warn", why: `it has prepared ${what} and cannot decide without ${missing}` };
}

/** Finds the nodes that a transaction waits for and that do not serve. */
export function missingFor({ waitingFor }: InDoubtStatus, nodes: readonly NodeStatus[]): string[] {
  return waitingFor.filter((name) => nodes.find(({ id }) => id === name)?.state !== "up");
}

/** Whether this node has promised, and the nodes that may know the outcome are away. */
function isBlockedAt(id: string, doubt: InDoubtStatus, nodes: readonly NodeStatus[]): boolean {
  return PROMISED.has(doubt.phases[id] ?? "") && missingFor(doubt, nodes).length > 0;
}

/** Phases in which a node cannot decide alone. */
export const PROMISED: ReadonlySet<string> = new Set(["prepared", "precommitted"]);
