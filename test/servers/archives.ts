/** Keeps archives of empty databases until the next `npm ci`. To unpack a database is several times cheaper than to initialize it. */

import { createHash, randomUUID } from "node:crypto";
import { existsSync, mkdirSync, renameSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";

/** This module also runs from its source and from the copies of mutants, so the path cannot be relative to the module. */
const FOLDER = join(createRequire(import.meta.url).resolve("typescript/package.json"), "../../.cache/ayes-databases");

/** Resolves with the path of an archive, which `write` creates if it is missing. `inputs` lists all that its content depends on. */
export async function archiveOf(inputs: readonly unknown[], write: (path: string) => unknown): Promise<string> {
  const path = join(FOLDER, `${createHash("sha256").update(JSON.stringify(inputs)).digest("hex")}.tar`);
  if (existsSync(path)) return path;
  mkdirSync(FOLDER, { recursive: true });
  // Several test files can write the same archive concurrently, and no reader may see a partial file.
  const partial = `${path}.${randomUUID()}`;
  await write(partial);
  renameSync(partial, path);
  return path;
}
