/**
 * Keeps in the data folder what was traced, so that a transaction can be drawn after a restart, also of a program that was
 * killed. Nothing waits for it, and nothing is flushed for it: outcomes stand in the logs.
 */

import { join } from "node:path";
import type { NodeId, TxnId } from "../../../actors/transaction.js";
import type { Life, Step } from "../../api/cluster/tracing.js";
import { RollingFile } from "../data-folder/rolling-file.js";
import { dataIn, textOf } from "./recording-format.js";

export type TraceEntry = { txn: TxnId; step: Step } | { life: Life };

const NAME = "traces";
const BYTES_MOST = 4 * 1024 * 1024;

export class TraceFile {
  readonly #file: RollingFile;
  #lines: string[] = [];

  constructor(folder: string) {
    this.#file = new RollingFile(join(folder, NAME), BYTES_MOST);
  }

  /** Writes soon: one call takes all entries of this turn of the program. */
  write(entry: TraceEntry): void {
    if (this.#lines.push(textOf(entry)) === 1) setImmediate(() => this.#flush());
  }

  /** All entries that are kept, oldest first, those of earlier runs included. */
  entries(): TraceEntry[] {
    this.#flush();
    return this.#file.entries((line) => dataIn(line) as TraceEntry);
  }

  close(): void {
    this.#flush();
    this.#file.close();
  }

  #flush(): void {
    const lines = this.#lines;
    this.#lines = [];
    if (lines.length === 0) return;
    try {
      this.#file.append(lines);
    } catch {
      // The next entries may find room.
    }
  }
}

/**
 * The changes of nodes in these entries, with those that a killed program could not write: the ends of its nodes. `over`: nodes
 * that certainly do not run.
 */
export function livesIn(entries: readonly TraceEntry[], over: readonly NodeId[] = []): Life[] {
  const last = new Map<NodeId, Life>();
  const lives: Life[] = [];
  let at = 0;
  const end = (life: Life | undefined) => {
    if (life?.state === "up")
      lives.push({ ...life, at, state: "down", reason: "its process ended some time after this" });
  };
  for (const entry of entries) {
    if ("life" in entry) {
      const { life } = entry;
      if (life.state === "starting") end(last.get(life.node));
      last.set(life.node, life);
      lives.push(life);
    }
    at = Math.max(at, "life" in entry ? entry.life.at : entry.step.at);
  }
  for (const node of over) end(last.get(node));
  return lives;
}
