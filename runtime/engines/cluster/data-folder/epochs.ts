/** Remembers the last incarnation of each node outside of its data, which shows when these are an older copy. */

import type { NodeId } from "../../../../actors/transaction.js";
import { readEpochs, writeEpochs } from "./cluster-file.js";

export class Epochs {
  readonly #folder: string;
  #seen: Record<NodeId, number> = {};

  constructor(folder: string) {
    this.#folder = folder;
  }

  /** Reads those of the last run of the cluster. */
  recall(): Record<NodeId, number> {
    this.#seen = readEpochs(this.#folder);
    return this.#seen;
  }

  /** The last incarnation of a node, which may have left the cluster. */
  of(node: NodeId): number {
    return this.#seen[node] ?? 0;
  }

  /** Notes an incarnation. On a full disk the older number has to do. */
  remember(node: NodeId, epoch: number): void {
    this.#seen = { ...this.#seen, [node]: epoch };
    try {
      writeEpochs(this.#folder, this.#seen);
    } catch {
      // A missing number only weakens the check.
    }
  }
}
