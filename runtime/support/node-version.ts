/**
 * Refuses versions of Node without what the package needs. It is imported first, to say so before anything else fails.
 */

import * as zlib from "node:zlib";

/** As `package.json` has it for npm. 21 and the first releases of 22 have no `crc32`. */
export const NODE_VERSIONS = "^20.19.0 || >=22.2.0";
const NEEDED = "install Node 24, or at least 20.19 or 22.2";

/** Advice for an unsupported version of Node; undefined for a supported one. */
export function nodeAdvice(version: string): string | undefined {
  const [major = 0, minor = 0] = version.split(".").map(Number);
  const isOne = major === 20 ? minor >= 19 : major === 22 ? minor >= 2 : major > 22;
  return isOne ? undefined : NEEDED;
}

if (typeof zlib.crc32 !== "function") throw new Error(`ayes does not run on Node ${process.versions.node}: ${NEEDED}`);
