/** The options with which a node opens its storage. */

import type { Identity } from "../guard.js";
import type { Aside } from "./untouched.js";

export type LmdbOptions = {
  folder: string;
  identity: Identity;
  /** Whether a store may be made where there is none. Otherwise a missing one is refused. */
  create: boolean;
  /** The last incarnation that is known from elsewhere. An older store is refused. */
  sinceEpoch?: number | undefined;
  /** How many changes are kept for followers. */
  retainedChanges?: number | undefined;
  /** Whether to trust the rows even if others have written the file. Otherwise all are checked then. */
  scrubbed?: boolean;
  /** Runs that check, which does not use the library yet. */
  aside?: Aside;
  /** The folders of the other nodes. Those on the same disk share its room. */
  others?: readonly string[];
};
