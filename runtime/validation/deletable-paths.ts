/** Refuses a folder in which this version of Node could not delete files. */

import { resolve } from "node:path";
import { AyesError } from "../api/errors.js";

/** On Windows, their `rmSync` crashes or silently does nothing for a path beyond ASCII (nodejs/node#61067). */
const FAULTY_VERSIONS = /^(23\.|24\.(\d|1[0-2])\.|24\.13\.0|25\.[0-3]\.)/;

export function requireDeletable(folder: string): void {
  const { node } = process.versions;
  if (process.platform !== "win32" || !FAULTY_VERSIONS.test(node) || !/\P{ASCII}/u.test(resolve(folder))) return;
  const detail = `Node ${node} for Windows cannot delete files in ${resolve(folder)}, because the path has characters beyond ASCII`;
  throw new AyesError("invalid", detail, { next: "install Node 24.13.1 or a later 24, or use another folder" });
}
