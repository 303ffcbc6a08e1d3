/** Expands `~` and `$HOME` in a path that no shell has expanded: in a settings file, a variable, or after `--data=`. */

import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join, resolve } from "node:path";
import { Problem } from "./problem.js";

const HOME = /^(~|\$HOME|\$\{HOME\})(?=$|[\\/])/;
const UNEXPANDED = /^(~[\w.-]+|\$\w+|\$\{\w+\})(?=\/)/;

export function expandHome(path: string): string {
  const [start] = HOME.exec(path) ?? UNEXPANDED.exec(path) ?? [];
  if (start === undefined) return path;
  // Earlier releases took the path literally, and may have stored data there.
  if (existsSync(path)) {
    process.stderr.write(`warning: ${path} means ${resolve(path)}, because that exists. Write the full path\n`);
    return path;
  }
  if (HOME.test(path)) return join(homedir(), path.slice(start.length));
  throw new Problem(`Ayes does not expand ${start} in ${JSON.stringify(path)}. Write the full path, or ./${path}`);
}
