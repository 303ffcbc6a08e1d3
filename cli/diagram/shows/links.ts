/** The links that a person cuts in the playground, and the participants that are blocked by them. */

import { listed } from "../../../runtime/support/text.js";
import type { Caption } from "../captions.js";
import type { Diagram } from "../diagram.js";
import { isInDoubt, type Member, STATES } from "../scene.js";
import type { Pair } from "../stage.js";

/** A link was cut or mended. `at` is on the same clock as the steps of the trace. */
export type LinkChange = { between: Pair; isCut: boolean; at: number };

export function isAmong(pairs: readonly Pair[], one: string, other: string): boolean {
  return pairs.some((pair) => pair.includes(one) && pair.includes(other));
}

export function cutsAfter(changes: readonly LinkChange[]): Pair[] {
  const isLatest = ({ between }: LinkChange, index: number) =>
    !changes.slice(index + 1).some((later) => isAmong([later.between], ...between));
  return changes.filter((change, index) => change.isCut && isLatest(change, index)).map(({ between }) => between);
}

/**
 * In two-phase commit, a participant in doubt can learn the outcome from the coordinator or from a peer that is not in doubt,
 * also through other peers. It is blocked if it can reach neither.
 */
export function withBlocked(members: readonly Member[], cuts: readonly Pair[], { costs }: Diagram): readonly Member[] {
  if (cuts.length === 0 || costs.protocol !== "2pc" || costs.way === "counted") return members;
  const running = members.filter(({ role, state }) => role !== "client" && (state === "up" || state === "blocked"));
  const informed = new Set(running.filter(({ role, phase }) => role === "coordinator" || !isInDoubt(phase)));
  // A set that grows during a loop is followed to its new end.
  for (const { lane } of informed)
    for (const other of running) if (!isAmong(cuts, lane, other.lane) || other.lane === lane) informed.add(other);
  return members.map((member) => {
    const isBlocked = running.includes(member) && !informed.has(member);
    return isBlocked ? { ...member, state: "blocked", says: STATES.blocked ?? "" } : member;
  });
}

export function changeCaption({ between, isCut }: LinkChange, members: readonly Member[]): Caption {
  const says = `The link between ${listed(between)} is ${isCut ? "cut" : "mended"}.`;
  if (!isCut)
    return { says, means: "Messages get through again. After a timeout, the nodes repeat what had no answer." };
  return { says, means: blockedText(members) ?? "The link loses every message from now on, and no node is told." };
}

/** `trustsSupervisor` says that the nodes run three-phase commit with the perfect failure detector. */
export function cutLossMeaning(members: readonly Member[], trustsSupervisor: boolean): string {
  if (trustsSupervisor && members.some(({ phase }) => isInDoubt(phase)))
    return "Only the supervisor declares a node dead, and it knows that a cut link is no crash. So the nodes in doubt wait and ask again.";
  return blockedText(members) ?? "A cut link loses every message. The sender notices only that no answer comes.";
}

function blockedText(members: readonly Member[]): string | undefined {
  const blocked = members.filter(({ state }) => state === "blocked").map(({ lane }) => lane);
  if (blocked.length === 0) return undefined;
  return `${listed(blocked)} can reach no node that could know the decision, and may not decide alone. Two-phase commit stays safe by waiting.`;
}
