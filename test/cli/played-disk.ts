/** Lets a folder behave like one on another file system, for the calls of `node:fs/promises` in this thread. */

import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { basename, dirname, join, sep } from "node:path";
import type { Test } from "../tap.js";

/** `keyOf` is the same for names that the disk takes for one. `refuses` tells the names that it cannot create. */
export type Disk = { keyOf(name: string): string; refuses?: RegExp };

export const APFS: Disk = { keyOf: (name) => name.normalize("NFD").toLowerCase() };
export const EXFAT: Disk = { keyOf: (name) => name.toUpperCase().replace(/\.+$/, ""), refuses: /[<>:"\\|?*]/ };

const CALLS = ["access", "lstat", "mkdir", "open", "readdir", "rm", "rmdir", "link", "rename"] as const;

export function playDisk(t: Test, root: string, { keyOf, refuses }: Disk): void {
  const spelled = (path: string): string => {
    if (!path.startsWith(root + sep)) return path;
    const folder = spelled(dirname(path));
    const names = fs.statSync(folder, { throwIfNoEntry: false })?.isDirectory() ? fs.readdirSync(folder) : [];
    return join(folder, names.find((name) => keyOf(name) === keyOf(basename(path))) ?? basename(path));
  };
  const creatable = (path: string): string => {
    if (refuses?.test(basename(path))) throw Object.assign(new Error("EINVAL"), { code: "EINVAL" });
    return spelled(path);
  };
  const argumentsFor = (call: string, path: string, rest: unknown[]): unknown[] => {
    if (call !== "rename" && call !== "link") return [call === "mkdir" ? creatable(path) : spelled(path), ...rest];
    const [source, target] = [spelled(path), String(rest[0])];
    return [source, source === spelled(target) ? join(dirname(source), basename(target)) : creatable(target)];
  };
  const real = { ...fs.promises };
  for (const call of CALLS) {
    const played = async (path: string, ...rest: unknown[]): Promise<unknown> =>
      Reflect.apply(real[call], undefined, argumentsFor(call, path, rest));
    Object.assign(fs.promises, { [call]: played });
  }
  syncBuiltinESMExports();
  t.teardown(() => {
    for (const call of CALLS) Object.assign(fs.promises, { [call]: real[call] });
    syncBuiltinESMExports();
  });
}
