/** Opens the storage of a node, and brings an earlier format up to date. */

import { FORMAT, refusalOf, writeIdentity } from "./guard.js";
import { guarded } from "./lmdb/failure.js";
import { LmdbStorage } from "./lmdb/lmdb.js";
import { checkFolder, type LmdbOptions } from "./lmdb/options.js";
import { ExpiryMigration } from "./migrations/expiries.js";
import { convertLargePages } from "./migrations/large-pages.js";
import type { Storage } from "./storage.js";

/**
 * Opens, or makes, the store of one node, and raises its incarnation. Throws `Broken` with what was found and what to
 * do: `no-store`, `empty-store`, `stale-store`, `foreign-store`, `other-version`, `damaged-store`, `storage-failed`.
 */
export function openLmdb(options: LmdbOptions): Storage {
  const { folder, identity } = options;
  const known = checkFolder(options);
  if (known) guarded(folder, "cannot convert the storage", () => convertLargePages(options), refusalOf);
  const opened = () => new LmdbStorage(options, known);
  const store = guarded(folder, "cannot open the storage", opened, refusalOf);
  // Before the first commit: an earlier version would miss what is in the journal, and could not read migrated rows.
  if (known !== FORMAT)
    guarded(folder, "cannot write the storage format", () => writeIdentity(folder, identity), refusalOf);
  store.migrate((tables) => new ExpiryMigration(folder, tables));
  return store;
}
