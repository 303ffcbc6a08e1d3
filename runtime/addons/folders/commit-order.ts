/** Orders the commits of one attached folder, and tells a transaction whether the commits before it have touched its files. */

import { ServiceTime } from "../../async/deadline.js";
import { KeyedQueue } from "../../async/keyed-queue.js";
import type { FolderDraft } from "./draft.js";
import type { Step } from "./intent.js";
import { parentsOf } from "./plain-file.js";

/** A state of the folder, and the commit that followed it. Only drafts refer to old revisions, so the list needs no limit. */
export type Revision = { next?: { steps: readonly Step[]; revision: Revision } };

export class CommitOrder {
  /** How long a turn takes at present. */
  readonly serviceTime = new ServiceTime();
  #revision: Revision = {};
  readonly #queue = new KeyedQueue();

  get revision(): Revision {
    return this.#revision;
  }

  /** Call it when the files of a commit are published. */
  add(steps: readonly Step[]): void {
    const revision: Revision = {};
    this.#revision.next = { steps, revision };
    this.#revision = revision;
  }

  /** Resolves when it is this transaction's turn, which lasts until `ended`. Transactions that only read share their turns. */
  enter(isWriter: boolean, ended: Promise<void>): Promise<unknown> | undefined {
    const { turn, leave } = isWriter ? this.#queue.enter(["folder"], []) : this.#queue.enter([], ["folder"]);
    void ended.then(leave);
    return turn;
  }
}

/** Whether a commit since the draft's first look has changed one of its paths, a path above or below those, or one of its lists. */
export function isOvertaken({ revision, places, listed }: FolderDraft): boolean {
  if (!revision?.next) return false;
  const folders = new Set([...places.keys()].flatMap((path) => parentsOf(path)));
  const touches = ({ path: place, before, after }: Step): boolean => {
    const path = place.normalize("NFC");
    if (places.has(path) || folders.has(path) || parentsOf(path).some((parent) => places.has(parent))) return true;
    return (before === null || after === null) && [...listed.keys()].some((prefix) => path.startsWith(prefix));
  };
  for (let commit: Revision["next"] = revision.next; commit; commit = commit.revision.next)
    if (commit.steps.some(touches)) return true;
  return false;
}
