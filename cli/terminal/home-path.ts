/** Expands `~` and `$HOME` in a path that no shell has expanded: in a settings file, a variable, or after `--data=`. */

import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join, resolve } from "node:path";
import { tryOr } from "../../runtime/support/thrown-values.js";
import { Problem } from "./problem.js";

const HOME = /^(~|\$HOME|\$\{HOME\})(?=$|[\\/])/;
const UNEXPANDED = /^(~[\w.-]+|\$\w+|\$\{\w+\})(?=\/)/;

/** Returns a path below the home folder. A user without an account and without `HOME`, as in a container, has no such folder. */
export function atHome(path: string): string | undefined {
  const home = tryOr("", homedir);
  return home === "" ? undefined : join(home, path);
}

export function expandHome(path: string): string {
  const [start] = HOME.exec(path) ?? UNEXPANDED.exec(path) ?? [];
  if (start === undefined) return path;
  // Earlier releases took the path literally, and may have stored data there.
  if (existsSync(path)) throw new Problem(`${path} is ambiguous, because ${resolve(path)} exists. Write the full path`);
  if (HOME.test(path)) {
    const expanded = atHome(path.slice(start.length));
    if (expanded !== undefined) return expanded;
    throw new Problem(
      `${JSON.stringify(path)} needs a home folder, and this user has none. Write the full path, or set HOME`,
    );
  }
  throw new Problem(`Ayes does not expand ${start} in ${JSON.stringify(path)}. Write the full path, or ./${path}`);
}
