/** The build of Ayes that a run tests. */

import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";

/** The URL of the library's module, and the path of the command. */
export type Build = { entry: string; cli: string };

/** `folder` is a built checkout, an installed package, or a copy of `dist`. The default is the build that this file belongs to. */
export function buildIn(folder = fileURLToPath(new URL("../../../", import.meta.url))): Build {
  const dist = resolve(folder, existsSync(join(folder, "dist")) ? "dist" : ".");
  // The copy in which a mutant is planted has no bundle.
  const isBundled = existsSync(join(dist, "bundled"));
  const entry = join(dist, isBundled ? "bundled/runtime-client.js" : "runtime/client.js");
  if (!existsSync(entry)) throw new Error(`${entry} does not exist. Build the package first.`);
  return { entry: pathToFileURL(entry).href, cli: join(dist, isBundled ? "bundled/cli-main.cjs" : "cli/main.js") };
}
