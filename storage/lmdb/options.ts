/** The options with which a node opens its storage, and whether its folder fits them. */

import { Broken } from "../../actors/protocol.js";
import { checkFile, checkIdentity, type Identity } from "../guard.js";
import { checkVerdict } from "../verdict.js";
import { fileOf } from "./environment.js";
import type { Trust } from "./untouched.js";

export type LmdbOptions = Trust & {
  identity: Identity;
  /** Whether a store may be made where there is none. Otherwise a missing one is refused. */
  create: boolean;
  /** The last incarnation that is known from elsewhere. An older store is refused. */
  sinceEpoch?: number | undefined;
  /** How many changes are kept for followers. */
  retainedChanges?: number | undefined;
  /** The folders of the other nodes. Those on the same disk share its room. */
  others?: readonly string[];
};

/** Returns the format of the storage, or undefined if the storage is still to be created. Throws `Broken`. */
export function checkFolder({ folder, identity, create }: LmdbOptions): number | undefined {
  const known = checkIdentity(folder, identity);
  if (!known && !create)
    throw new Broken("no-store", `${folder} does not contain the storage of node ${identity.node}`);
  checkVerdict(folder);
  checkFile(folder, fileOf(folder), known !== undefined);
  return known;
}
