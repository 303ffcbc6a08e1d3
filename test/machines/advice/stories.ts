/** The failures that a seed chooses, and what the cluster has been through before them. */

import { Random } from "../../../cli/prove/simulation/random.js";

/** The coordinator's machine and node. */
export const COORDINATOR = "A";

const KINDS = ["killed", "hung", "emptied", "restored from this run", "restored from an earlier run"] as const;
const PASTS = ["repaired", "removed", "added again", "rebuilt"] as const;

export type Failure = { machine: string; kind: (typeof KINDS)[number] };

export type Story = {
  participants: string[];
  /** What the operator has done before. The snapshot of an earlier run is older than that. */
  past?: { kind: (typeof PASTS)[number]; machine: string };
  /** The participant that restarts twice while the coordinator is stopped, before the other failure. */
  restarted?: string;
  failures: Failure[];
  /** Whether the other participants reach a participant that returns before the coordinator does. */
  isCoordinatorLate?: boolean;
  /** Whether the operator removes an unreachable participant, where the advice leaves the choice. */
  removes?: boolean;
};

export function storyOf(seed: number): Story {
  const random = new Random(seed, "advice");
  const kind = random.chance(0.6) ? random.pick(PASTS) : undefined;
  // Two failures must leave one machine that knows better, or no check can see a restored disk.
  const participants = kind === "removed" || random.chance(0.35) ? ["B", "C", "D"] : ["B", "C"];
  const past = kind && { kind, machine: kind === "rebuilt" ? COORDINATOR : random.pick(participants) };
  const members = participants.filter((name) => kind !== "removed" || name !== past?.machine);
  const restarted = random.chance(0.25) ? random.pick(members) : undefined;
  const count = (random.chance(0.7) ? 2 : 1) - (restarted ? 1 : 0);
  const victims = restarted && random.chance(0.5) ? [restarted] : random.sample([COORDINATOR, ...members], count);
  const failures = victims.map((machine): Failure => ({ machine, kind: random.pick(KINDS) }));
  const choices = { isCoordinatorLate: random.chance(0.5), removes: random.chance(0.5) };
  return { participants, ...(past && { past }), ...(restarted && { restarted }), failures, ...choices };
}

/** The manual lets the advice give up only if every replica has lost data, or the coordinator and a replica have. */
export function mayBeLost(story: Story, members: readonly string[]): boolean {
  const lost = lostDisks(story);
  return members.every((name) => lost.includes(name)) || (lost.includes(COORDINATOR) && lost.length > 1);
}

export function lostDisks({ failures }: Story): string[] {
  return failures.filter(({ kind }) => kind !== "killed" && kind !== "hung").map(({ machine }) => machine);
}

/** Only then does the operator have a backup, so that advice to restore one fails in every other story. */
export function leavesNoData({ failures }: Story): boolean {
  return failures.filter(({ machine, kind }) => machine !== COORDINATOR && kind === "emptied").length === 2;
}
