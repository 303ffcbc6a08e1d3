/** Names of entries in etcd, as `etcdctl get --prefix shop/` shows them. */

import { programIn } from "../../encoding/ids.js";
import { belongsToFiles } from "../../engines/files/layout.js";

/** Values of keys. */
export const DATA = "data/";
/** Outcomes of transactions, by their ids. */
export const DECISIONS = "decisions/";
/** Marks of deleted keys, so that a range that has lost one counts as changed. */
export const DELETED = "deleted/";
/** The mark of the latest commit, by which a restored etcd is known. Stands among what is watched. */
export const LATEST = "latest";
/** Programs that are alive. */
export const PROGRAMS = "programs/";
/** The id of all this, for names of branches and positions. */
export const SCOPE = "scope";
/** The rows of files and the keys of uploads. The name sorts after everything that watches receive. */
export const STORAGE = "storage/";

/** Where the entry of a key is. */
export function areaOf(key: string = ""): string {
  return belongsToFiles(key) ? STORAGE : DATA;
}

export function entryOf(key: string): string {
  return areaOf(key) + key;
}

/** The key of an entry in `DATA` or `STORAGE`. */
export function keyAt(entry: string): string {
  return entry.slice(entry.indexOf("/") + 1);
}

/** The first name after all that begin with this one, which ends with a slash. */
export function after(place: string): string {
  return `${place.slice(0, -1)}0`;
}

export function decisionOf(txn: string): string {
  return DECISIONS + txn;
}

/** The entry of the program that has begun a transaction. */
export function beginnerOf(txn: string): string {
  return PROGRAMS + programIn(txn);
}
