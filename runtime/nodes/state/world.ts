/** What the core of a node can see. */

import type { World } from "../../../actors/protocol.js";
import type { ChangesFound, Millis } from "../../../actors/transaction.js";
import type { Storage } from "../../../storage/storage.js";
import { misfit } from "../../validation/json-schema.js";
import type { NodeContents } from "./node-contents.js";

/** Inputs of the core in a turn: the time, the store, and the contents of files. */
export function worldOf(
  now: Millis,
  storage: Storage,
  contents: Pick<NodeContents, "holds"> | undefined,
  { lagMs, stepMs }: Pick<World, "lagMs" | "stepMs"> = {},
): World {
  // Followers that are up to date all ask for the same changes.
  let found: Map<string, ChangesFound> | undefined;
  return {
    now,
    lagMs,
    stepMs,
    lean: storage.lean,
    isHeld: false,
    read: (key) => storage.get(key),
    scan: (range, limit, reverse) => storage.scan(range, limit, reverse),
    changes: (query) => {
      const name = JSON.stringify(query);
      found ??= new Map();
      return found.getOrInsertComputed(name, () => storage.changes(query));
    },
    room: () => storage.room(),
    spare: () => storage.spare(),
    misfit,
    holds: (content) => contents?.holds(content) ?? false,
  };
}
