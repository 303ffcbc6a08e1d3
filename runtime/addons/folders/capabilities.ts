/** What attached folders add to the capabilities of an embedded cluster. */

import type { ProtocolName } from "../../../actors/transaction.js";
import type { Why } from "../../api/errors.js";
import type { Capabilities, Engine } from "../../engines/engine.js";
import type { Voter } from "../../participants/two-phase-commit.js";
import type { AttachedFolder } from "./attached-folder.js";
import type { FolderDraft } from "./draft.js";
import type { FolderStagings } from "./staging.js";

export type FolderCapabilities = Partial<Capabilities> & {
  /** The attached folders that `t.folder` can enlist. */
  folders?: AttachedFolders;
};

/** The votes of folders, and a `commit` that adds their rows to the cluster's transaction `txn`. */
export type FolderPart = {
  txn: string;
  voters: readonly Voter[];
  send: Engine["commit"];
  /** Why the transaction did not get its turn at the folders. It must not commit then. */
  refusal?: Why;
  /** Ends the turn. It must be called when the commit has ended in any way. */
  leave(): void;
};

/** How long a transaction may wait for its turn at folders, if a commit there takes `serviceMs`. */
export type FolderPatience = { patienceMs(serviceMs: number): number; signal?: AbortSignal | undefined };

/** The id of a transaction, if it has one already, or else its protocol. */
export type About = { txn?: string | undefined; protocol?: ProtocolName | undefined };

/** The folders that are attached to a cluster, as transaction functions use them. */
export interface AttachedFolders {
  /** Throws `not-found`. */
  of(name: unknown): AttachedFolder;
  partOf(drafts: readonly FolderDraft[], about: About & FolderPatience): Promise<FolderPart>;
  /** Deletes the staged files of a function that has ended, except those of prepared transactions. */
  release(stagings: FolderStagings): Promise<unknown> | undefined;
}
