/** What one attempt of a transaction function has enlisted beside the engine's keys: participants and attached folders. */

import type { Why } from "../api/errors.js";
import { AyesError } from "../api/errors.js";
import type { JoinOptions } from "../api/participants.js";
import type { Branches } from "../participants/branches.js";
import { FolderDrafts } from "./files/folder-drafts.js";

export class Enlisted {
  readonly folders: FolderDrafts;
  /** Undefined if the application has passed no participants. */
  readonly branches: Branches | undefined;

  constructor(folders = new FolderDrafts(), branches?: Branches) {
    this.folders = folders;
    this.branches = branches;
  }

  join(name: string, options: JoinOptions | undefined, isBusy: () => boolean): Promise<unknown> {
    if (this.branches) return this.branches.join(name, options, isBusy);
    throw new AyesError(
      "invalid",
      "t.join() requires a database, but none is configured. Pass databases with open({ stores }) or connect(url, { stores })",
    );
  }

  get isUsed(): boolean {
    return this.folders.used.length > 0 || (this.branches?.isUsed ?? false);
  }

  /** Whether the attempt has waited for a folder or a connection until a retry would be too late. */
  get isCrowdedOut(): boolean {
    return this.folders.isCrowdedOut || (this.branches?.isCrowdedOut ?? false);
  }

  /** Why the attempt cannot commit, even if the function catches the error. */
  get failure(): Why | undefined {
    return this.folders.flaw ?? this.branches?.failure;
  }

  /** Refuses all further calls. */
  close(): void {
    this.folders.end();
    this.branches?.close();
  }
}
