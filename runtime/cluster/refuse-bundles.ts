/**
 * Refuses to open a cluster from a bundle: bundlers leave out the files that nodes start from, and the native part of LMDB.
 */

import { existsSync } from "node:fs";
import { AyesError } from "../api/errors.js";

/** The files that nodes in threads start from: in a package, and in a checkout. */
const BEGINNINGS = ["../../bundled/runtime-nodes-hosts-thread-entry.cjs", "../nodes/hosts/thread-entry.js"];
const BUNDLED =
  "open() does not work when ayes is bundled into another file. Mark the package as external: " +
  'esbuild --packages=external, or serverExternalPackages: ["ayes"] for Next.js. A bundled application can still call connect()';

/** Throws `invalid`, and says how to bundle a program that opens a cluster. */
export function requireUnbundled(): void {
  // Empty in a bundle of the format CommonJS.
  const place: string | undefined = import.meta.url;
  const isWhole = place !== undefined && BEGINNINGS.some((file) => existsSync(new URL(file, place)));
  if (!isWhole) throw new AyesError("invalid", BUNDLED);
}
