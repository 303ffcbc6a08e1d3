/** The branch of a transaction in an attached folder: it votes and ends as branches in other stores do. */

import type { CustomBranch } from "../../api/participants.js";
import type { FolderDraft } from "./draft.js";

export class FolderBranch implements CustomBranch<FolderDraft> {
  readonly handle: FolderDraft;
  readonly #txn: string;

  constructor(draft: FolderDraft, txn: string) {
    this.handle = draft;
    this.#txn = txn;
  }

  async prepare(): Promise<"prepared" | "unchanged"> {
    const { folder, writes } = this.handle;
    await folder.vote(this.handle, this.#txn);
    return writes.size === 0 ? "unchanged" : "prepared";
  }

  end(ending: "committed" | "aborted" | "unknown"): Promise<void> {
    return this.handle.folder.conclude(this.#txn, ending);
  }
}
