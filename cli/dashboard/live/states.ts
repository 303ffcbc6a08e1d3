/** Words, colours and reasons for the states of nodes. */

import type { NodeStatus } from "../../../runtime/api/cluster/status.js";
import type { InDoubtStatus } from "../../../runtime/api/operations.js";
import { listed } from "../../../runtime/support/text.js";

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
  const held = inDoubt.filter((doubt) => blockersOf(node.id, doubt, nodes).length > 0);
  const [first] = held;
  if (!first) return { word, tone, why };
  const missing = blockersOf(node.id, first, nodes).join(", ");
  const what = held.length === 1 ? "a transaction" : `${held.length} transactions`;
  return { word: "blocked", tone: "warn", why: `it has prepared ${what} and cannot decide without ${missing}` };
}

/** Names the nodes that are late with their status. They may only be busy, so they still count as up. */
export function delayText(nodes: readonly NodeStatus[]): string | undefined {
  const late = nodes.filter(({ state, unansweredMs }) => state === "up" && unansweredMs !== undefined);
  if (late.length === 0) return undefined;
  const seconds = (Math.min(...late.map(({ unansweredMs = 0 }) => unansweredMs)) / 1000).toFixed(1);
  return `${listed(late.map(({ id }) => id))} ${late.length === 1 ? "has" : "have"} not answered for ${seconds} s.`;
}

/** The status names the limit after which a node counts as silent. A page that polls knows how long the silence has lasted. */
export function withSilence(node: NodeStatus): NodeStatus {
  const { reason, unansweredMs = 0 } = node;
  const text = (_: string, limit: string): string =>
    `answered for at least ${Math.max(Number(limit), Math.floor(unansweredMs / 1000))} s`;
  return reason === undefined ? node : { ...node, reason: reason.replace(/answered within (\d+) s/, text) };
}

/** Counts the ballots that wait for a person at this node. */
export function ballotsAt({ validator, details }: NodeStatus): number {
  return validator?.rule === "person" ? (details?.considering ?? 0) : 0;
}

/** Finds the nodes that a transaction waits for and that do not serve. */
export function missingFor({ waitingFor }: Pick<InDoubtStatus, "waitingFor">, nodes: readonly NodeStatus[]): string[] {
  return waitingFor.filter((name) => nodes.find(({ id }) => id === name)?.state !== "up");
}

/** The nodes without which this prepared node can neither go on nor time out. A node that waits for a vote aborts by itself. */
export function blockersOf(id: string, doubt: InDoubtStatus, nodes: readonly NodeStatus[]): string[] {
  const { for: waitingFor = doubt.waitingFor, timeoutMs } = doubt.waits?.[id] ?? {};
  return PROMISED.has(doubt.phases[id] ?? "") && timeoutMs === undefined ? missingFor({ waitingFor }, nodes) : [];
}

/** `paused` or `down`. The state of a database or an external decision log is not known. */
export function awayText(name: string, nodes: readonly NodeStatus[]): string | undefined {
  const node = nodes.find(({ id }) => id === name);
  if (node?.state === "gave-up") return "down";
  return node && conditionOf(node, { nodes, inDoubt: [] }).word;
}

/** `c1, which is down`. */
export function whoIs(name: string, nodes: readonly NodeStatus[]): string {
  const state = awayText(name, nodes);
  return state === undefined ? name : `${name}, which is ${state}`;
}

/** A node that hangs still runs, and one that starts needs no second start. */
export function needsRestart(name: string, nodes: readonly NodeStatus[]): boolean {
  return nodes.some(({ id, state }) => id === name && ["down", "held", "gave-up", "stopped"].includes(state));
}

/** Phases in which a node cannot decide alone. */
export const PROMISED: ReadonlySet<string> = new Set(["prepared", "precommitted"]);

export function isReplica(name: string, nodes: readonly NodeStatus[]): boolean {
  return nodes.some(({ id, role }) => id === name && role !== "coordinator");
}

/** `n1, n3 have voted yes`. A coordinator can be pre-committed too, but it does not vote. */
export function votedYes({ phases }: InDoubtStatus, nodes: readonly NodeStatus[]): string {
  const voters = Object.keys(phases).filter((id) => PROMISED.has(phases[id] ?? "") && isReplica(id, nodes));
  return voters.length === 0
    ? "The replicas have voted yes"
    : `${voters.join(", ")} ${voters.length === 1 ? "has" : "have"} voted yes`;
}
