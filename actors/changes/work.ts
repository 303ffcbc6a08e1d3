/** The kinds of maintenance work, which of them exclude each other, and what a restart does with their drafts. */

import type { NodeId } from "../transaction.js";

export type Work =
  { kind: "add" | "remove" | "replace" | "repair" | "compact"; node: NodeId } | { kind: "verify" | "backup" };

export function workText(work: Work): string {
  return "node" in work ? `${work.kind} ${work.node}` : work.kind;
}

function changesMembers({ kind }: Work): boolean {
  return kind === "add" || kind === "remove" || kind === "replace";
}

/** MEM7. The running work that keeps this work from beginning. A change of members excludes all work that stops a node. */
export function obstacleTo(work: Work, running: readonly Work[]): Work | undefined {
  return running.find((other) => changesMembers(other) || (changesMembers(work) && "node" in other));
}

/** What a restart finds of a draft. `hasStorage`: the node's old storage is still in its place. */
export type Draft = { isComplete: boolean; isMember: boolean; hasStorage: boolean };

/** Only `place` moves the old storage aside, and only when the draft is complete. Every other draft is discarded. */
export function isPlacedAtRestart({ isComplete, isMember, hasStorage }: Draft): boolean {
  return isComplete && isMember && !hasStorage;
}
