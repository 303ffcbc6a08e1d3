/** Finds the files of the repository that a source file imports, starts or reads. In doubt, a file counts as used. */

import { posix } from "node:path";

export const IS_SOURCE = /\.([cm]?js|tsx?)$/;

/** What the build produces, and the source that it is made of. */
const BUILT: readonly (readonly [RegExp, string])[] = [
  [/from "ayes"|runtime-client/, "runtime/client.ts"],
  [/cli-main/, "cli/main.ts"],
  [/dashboard-page/, "cli/dashboard"],
];
const FILE_NAME = /["'`]([\w./-]+\.\w+)["'`]/g;
const OWN_URL = /new URL\(\s*"([\w./-]+)",\s*import\.meta\.url/g;

/** A folder stands for all files below it, and `.` is the whole repository. */
export type References = { files: string[]; folders: string[] };

/** Paths are relative to the root of the repository. `known` has all of its files. */
export function referencesOf(path: string, text: string, known: ReadonlySet<string>): References {
  const folder = posix.dirname(path);
  const named = [...text.matchAll(FILE_NAME)].flatMap(([, name = ""]) => [posix.join(folder, name), name]);
  // The code runs in `dist`, so a URL leads either to a compiled file or back to the sources.
  const located = [...text.matchAll(OWN_URL)].map(
    ([, url = ""]) => posix.join("dist", folder, url, ".").replace(/^dist(\/|$)/, "") || ".",
  );
  const built = BUILT.filter(([pattern]) => pattern.test(text)).map(([, source]) => source);
  const files = [...named, ...located, ...built]
    .flatMap((name) => [name, name.replace(/\.js$/, ".ts"), name.replace(/\.js$/, ".tsx")])
    .filter((name) => known.has(name));
  // The product uses its root only to find the entry files that it names.
  const folders = [...located, ...built].filter((name) => name !== "." || path.startsWith("test/"));
  // The tests of the example projects start the programs next to them by computed names, and install the whole package.
  if (path.startsWith("test/examples/projects/"))
    folders.push("test/examples/projects", "actors", "storage", "runtime", "cli");
  return { files: [...new Set(files)], folders: folders.filter((name) => !posix.extname(name)) };
}
