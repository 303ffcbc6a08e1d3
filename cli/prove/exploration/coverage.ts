/**
 * Finds states that need no exploration. A letter may always be lost, so a state can do all that another state can do if it has the
 * same nodes and at least the same letters.
 */

/** `nodes` stands for all of a state but its letters. Each text in `letters` is their bit set under one naming of the replicas. */
export type Shape = { nodes: string; letters: readonly string[] };

export class Coverage {
  readonly #largest = new Map<string, string[]>();

  /** Whether a state that was noted has the same nodes and more letters. */
  isCovered({ nodes, letters }: Shape): boolean {
    const known = this.#largest.get(nodes) ?? [];
    return known.some((other) => !letters.includes(other) && letters.some((own) => isSubset(own, other)));
  }

  note({ nodes, letters }: Shape): void {
    const known = this.#largest.getOrInsert(nodes, []);
    const kept = known.filter((other) => !letters.some((own) => isSubset(other, own)));
    this.#largest.set(nodes, [...kept, letters[0] ?? ""]);
  }
}

function isSubset(small: string, large: string): boolean {
  for (let at = 0; at < small.length; at += 1) if (small.charCodeAt(at) & ~large.charCodeAt(at)) return false;
  return true;
}
