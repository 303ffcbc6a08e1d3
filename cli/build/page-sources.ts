/** Identifies the sources of the dashboard's pages, so that a build can skip pages that are current. */

import { createHash } from "node:crypto";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { digestOf } from "../../runtime/support/entry-files.js";

/** The pages also import modules of the other folders, so the digest includes the compiler's notes. `root` is a compiled checkout. */
export function pagesDigest(root: URL): string {
  const hash = createHash("sha256").update(digestOf(new URL("dist/", root)));
  hash.update(readFileSync(new URL("package-lock.json", root)));
  const folder = fileURLToPath(new URL("cli/dashboard", root));
  for (const name of readdirSync(folder, { recursive: true, encoding: "utf8" }).sort()) {
    const path = join(folder, name);
    if (statSync(path).isFile()) hash.update(name).update(readFileSync(path));
  }
  return hash.digest("hex");
}
