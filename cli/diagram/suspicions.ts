/** Finds where a node's belief differs from the truth: a cut link makes a running node look dead. */

import type { Order } from "./causality.js";

/** From `turn` on, `lane` wrongly believes that `suspect` is dead. */
export type Suspicion = { lane: string; suspect: string; turn: number };

export function suspicionsOf({ trace, points }: Order): Suspicion[] {
  if (!trace.partitioned) return [];
  return points.flatMap(({ lane, step, row }) => {
    const reported = (step?.inputs ?? []).flatMap((event) => (event.kind === "peer" && !event.up ? [event.node] : []));
    const hasCrashed = (node: string) => points.slice(0, row).some((point) => point.lane === node && point.life);
    return reported.filter((node) => !hasCrashed(node)).map((suspect) => ({ lane, suspect, turn: row }));
  });
}

export function separates({ lane, suspect }: Suspicion, one: string, other: string): boolean {
  return (lane === one && suspect === other) || (lane === other && suspect === one);
}

/** Returns the first suspicion on each link, which is when the cut shows. */
export function cutsIn(suspicions: readonly Suspicion[]): Suspicion[] {
  return suspicions.filter((one) => suspicions.find((first) => separates(first, one.lane, one.suspect)) === one);
}

export function cutText({ lane, suspect }: Suspicion): string {
  return `The link between ${lane} and ${suspect} is cut.`;
}

export function beliefText({ lane, suspect }: Suspicion): string {
  return `${lane} wrongly believes that ${suspect} is dead.`;
}
