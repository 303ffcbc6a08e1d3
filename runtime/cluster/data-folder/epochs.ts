/** Remembers the last incarnation of each node outside of its data, which shows when these are an older copy. */

import { join } from "node:path";
import type { CleanStop } from "../../../actors/changes/outliving.js";
import type { NodeId } from "../../../actors/transaction.js";
import { readText } from "../../../storage/guard.js";
import { removeFile } from "../../../storage/system.js";
import type { Life } from "../../api/cluster/tracing.js";
import { tryOr } from "../../support/thrown-values.js";
import { readEpochs, writeBeside, writeEpochs } from "./cluster-file.js";

/** The epochs of the replicas that were in sync when the cluster was last stopped cleanly. */
const IN_SYNC_FILE = "in-sync";

export class Epochs {
  readonly #folder: string;
  #seen: Record<NodeId, number> = {};
  /** What the file says instead, for nodes whose last run was that of an older copy. */
  readonly #before: Record<NodeId, number> = {};
  readonly #running = new Set<NodeId>();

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
    delete this.#before[node];
    this.#running.add(node);
    this.#write();
  }

  /** The run of an older copy must not make the newer folder look old, if the operator puts that folder back. */
  life({ node, state, code }: Life): void {
    if (state === "up" || !this.#running.delete(node) || code !== "stale-store") return;
    this.#before[node] = this.of(node) - 1;
    this.#write();
  }

  /** UP5. Without the file, the replicas wait for each other at the next start, as they do after a crash. */
  noteCleanStop(inSync: Record<NodeId, number>): void {
    tryOr(undefined, () => writeBeside(this.#folder, IN_SYNC_FILE, `${JSON.stringify(inSync)}\n`));
  }

  /** To be called after `recall`, and before the nodes start. */
  lastCleanStop(): CleanStop {
    const read = (): Record<NodeId, number> => JSON.parse(readText(join(this.#folder, IN_SYNC_FILE)) ?? "{}");
    const noted = tryOr([], () => Object.entries(read()));
    // An archive was unpacked over the folder. The note of a later run would look current once the epochs have caught up.
    if (noted.some(([node, epoch]) => epoch > this.of(node))) {
      this.#forgetCleanStop();
      return { inSync: [], unchanged: [] };
    }
    const unchanged = noted.filter(([node, epoch]) => epoch === this.of(node));
    return { inSync: noted.map(([node]) => node), unchanged: unchanged.map(([node]) => node) };
  }

  #write(): void {
    try {
      writeEpochs(this.#folder, { ...this.#seen, ...this.#before });
    } catch {
      // A missing number only weakens the check of older copies, but it would make the note of a clean stop look current.
      this.#forgetCleanStop();
    }
  }

  #forgetCleanStop(): void {
    tryOr(undefined, () => removeFile(join(this.#folder, IN_SYNC_FILE)));
  }
}
