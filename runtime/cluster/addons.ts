/** What an embedded cluster needs from attached folders and from jobs. `open-embedded.ts` passes both in. */

import type { ProtocolName } from "../../actors/transaction.js";
import type { Folders } from "../api/folders.js";
import type { Log } from "../api/log.js";
import type { Result } from "../api/operations.js";
import type { ReadAnswer } from "../encoding/results.js";
import type { Capabilities } from "../engines/engine.js";
import type { KnownPromises } from "../participants/recovery/in-doubt-list.js";
import type { ReadQuestion } from "../validation/reads.js";
import type { CheckedTransaction } from "../validation/transactions.js";
import type { Sharing } from "./reads/sharing.js";

export type Addons = {
  folders(options: FolderServiceOptions): ClusterFolders;
  /** Returns the function that formats the metrics of the job queues. */
  queueMetrics(cluster: () => Sharing): () => Promise<string>;
};

export interface ClusterFolders extends Folders<"return"> {
  /** What the engine offers to transaction functions if all replicas run on this machine. */
  readonly capabilities: Partial<Capabilities>;
  readonly promised: KnownPromises[];
  begin(copiedFrom: string | undefined): Promise<void>;
  save(): void;
  close(): Promise<void>;
}

/** The calls of the cluster that a row needs. */
export type RowGround = {
  ask(question: ReadQuestion): Promise<ReadAnswer>;
  run(transaction: CheckedTransaction): Promise<Result>;
};

export type FolderServiceOptions = RowGround & {
  /** The data folder, and the cluster in it. */
  data: string;
  cluster: string;
  log: Log | undefined;
  freshId(protocol: ProtocolName | undefined): string;
  complete(transaction: CheckedTransaction): CheckedTransaction;
};
