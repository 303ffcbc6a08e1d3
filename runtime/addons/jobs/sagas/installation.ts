/** The random id that makes the idempotency keys of this installation differ from those of every other installation. */

import { randomUUID } from "node:crypto";
import { Lazy } from "../../../async/lazy.js";
import { hiddenKey } from "../../../encoding/hidden-keys.js";
import type { KeyAccess } from "../job-store.js";
import { commit } from "../key-requests.js";
import { DAY_MS } from "../policy.js";

const KEY = hiddenKey(["installation"]);

/** The id applies to the jobs that are sent from `since` on. */
export type Installation = { id: string; since: number };

const installations = new WeakMap<KeyAccess, Lazy<Installation>>();

/** Only the first saga of a store pays for the read. */
export function installationOf(keys: KeyAccess): Promise<Installation> {
  return installations.getOrInsertComputed(keys, () => new Lazy(() => readOrCreate(keys))).get();
}

function readOrCreate(keys: KeyAccess): Promise<Installation> {
  return commit(keys, async (t) => {
    const { value } = await t.get<Installation>(KEY);
    if (value) return value;
    const { pages } = await keys.snapshot({ scans: [{ prefix: hiddenKey(["saga"]), limit: 1, values: false }] });
    // A stored job may have made a call under a key without the id. The day allows for the clock of the database.
    const isUpgrade = pages.some(({ entries, next }) => entries.length > 0 || next);
    const created = { id: randomUUID(), since: isUpgrade ? Date.now() + DAY_MS : 0 };
    t.put(KEY, created);
    return created;
  });
}
