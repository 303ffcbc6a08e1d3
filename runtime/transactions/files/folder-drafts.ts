/** The attached folders that one attempt of a transaction function uses. */

import type { About, AttachedFolders, FolderPart, FolderPatience } from "../../addons/folders/capabilities.js";
import { FolderDraft } from "../../addons/folders/draft.js";
import { FolderStagings } from "../../addons/folders/staging.js";
import { AyesError, type Why } from "../../api/errors.js";
import type { TransactionFolder } from "../../api/folders.js";
import type { OnRollback } from "../../participants/sql-branch/undo-log.js";

const ELSEWHERE = "t.folder() works only in the process that opened the cluster with open(), not over a connection";

export class FolderDrafts {
  readonly #service: AttachedFolders | undefined;
  readonly #stagings: FolderStagings;
  readonly #drafts = new Map<string, FolderDraft>();
  /** Whether its turn at the folders did not come in time. A retry would write its files again, and wait behind even more. */
  isCrowdedOut = false;

  /** Without a service every folder is refused. */
  constructor(service?: AttachedFolders, stagings = new FolderStagings()) {
    this.#service = service;
    this.#stagings = stagings;
  }

  /** The folder of this name. Throws `not-found`. */
  of(name: string, onRollback: OnRollback): TransactionFolder {
    if (!this.#service) throw new AyesError("invalid", ELSEWHERE);
    const known = this.#drafts.get(name);
    if (known) return known;
    const draft = new FolderDraft(this.#service.of(name), this.#stagings, onRollback);
    this.#drafts.set(name, draft);
    return draft;
  }

  /** Drafts of the folders that the function has read or changed. */
  get used(): FolderDraft[] {
    return [...this.#drafts.values()].filter(({ version }) => version !== undefined);
  }

  /** Why the attempt cannot commit. */
  get flaw(): Why | undefined {
    return [...this.#drafts.values()].find(({ flaw }) => flaw)?.flaw;
  }

  /** The part of the used folders in a commit; undefined without any. */
  part(about: About & FolderPatience): Promise<FolderPart> | undefined {
    return this.used.length > 0 ? this.#service?.partOf(this.used, about) : undefined;
  }

  end(): void {
    for (const draft of this.#drafts.values()) draft.end();
  }
}
