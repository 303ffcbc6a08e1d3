/** Finds the program of a thread or process: a bundle, which loads in half the time, or the module when that is newer. */

import { createHash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { VERSION } from "./version.js";

const COMPILED = new URL("../../", import.meta.url);
/** The compiler's notes on each part, which change whenever a module does. */
const NOTES = ["actors", "storage", "runtime", "cli"].map((part) => `.build/${part}.tsbuildinfo`);
/** A file beside the bundles with the digest of the notes from which they were made. */
export const MADE_OF = "made-of";
let current: boolean | undefined;

/** The file to start for an entry module. */
export function programOf(entry: URL): URL {
  current ??= isCurrent(COMPILED);
  return current ? new URL(bundleName(entry.href.slice(COMPILED.href.length)), bundlesOf(COMPILED)) : entry;
}

/** Bundles lie side by side: that of `runtime/client.js` is `runtime-client.cjs`. */
export function bundleName(module: string): string {
  return module.replaceAll("/", "-").replace(/js$/, "cjs");
}

export function bundlesOf(compiled: URL): URL {
  return new URL("bundled/", compiled);
}

/** Whether there are bundles that match the modules. A package has neither modules nor notes. */
export function isCurrent(compiled: URL): boolean {
  const file = new URL(MADE_OF, bundlesOf(compiled));
  return (
    existsSync(file) && (!existsSync(new URL(".build", compiled)) || readFileSync(file, "utf8") === digestOf(compiled))
  );
}

/** Goes by the text of the notes: copying changes their age. The version counts too, because the bundles contain it. */
export function digestOf(compiled: URL): string {
  const hash = createHash("sha256").update(VERSION);
  for (const note of NOTES) hash.update(readFileSync(new URL(note, compiled)));
  return hash.digest("hex");
}
