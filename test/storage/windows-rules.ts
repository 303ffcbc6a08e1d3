/**
 * Makes this process, its threads and its forked processes behave like Node on Windows, below the folder `AYES_TEST_WINDOWS`. It
 * reads from `/proc` which files are open, so it needs Linux. The rules come from the sources of libuv and LMDB:
 *
 * 1. A rename replaces no file that is open or read-only, and moves no folder with an open file. A deleted file keeps its name until
 *    it is closed, as in libuv before 1.49. A file that was opened with `UNMOVABLE` can be neither moved nor deleted.
 * 2. LMDB's files cannot be moved, deleted or shortened while they are open.
 * 3. A file that is locked by opening it cannot be opened again, and a file that is open cannot be locked.
 * 4. Every writable file has the mode 666, and `mkdirSync` returns a path that begins with `\\?\`.
 *
 * Besides, a virus scanner makes the first attempt to rename each file fail.
 */

import childProcess from "node:child_process";
import fs from "node:fs";
import { createRequire, syncBuiltinESMExports } from "node:module";
import threads from "node:worker_threads";

/** Flags of Linux that nothing else uses stand for the ways in which Windows shares a file, because `/proc` shows them. */
const LOCKED = fs.constants.O_NOATIME;
/** Opens a file as most programs of Windows do: others may read it, but not move it. */
export const UNMOVABLE: number = fs.constants.O_DSYNC;
const EXLOCK_OF_WINDOWS = 0x10000000;
const CLOSE_ON_EXEC = 0o2000000;
const DELETED = " (deleted)";
/** The reason to skip a test that needs these rules. */
export const NO_WINDOWS_RULES: string | false = process.platform !== "linux" && "the simulation of Windows reads /proc";
/** The flags of Node that load these rules. */
const PRELOAD: readonly string[] = ["--import", new URL("./windows-rules.js", import.meta.url).href];

type Handle = { path: string; inode: number | undefined; flags: number };
type Call = (...args: unknown[]) => unknown;

const real = { ...fs };
const scanned = new Set<number>();
let root = "";

function attempt<T>(fallback: T, work: () => T): T {
  try {
    return work();
  } catch {
    return fallback;
  }
}

function inodeOf(path: string): number | undefined {
  return attempt(undefined, () => real.lstatSync(path).ino);
}

function handlesOf(pid: string): Handle[] {
  const all = attempt([], () => real.readdirSync(`/proc/${pid}/fd`)).flatMap((file) =>
    attempt([], () => {
      const path = real.readlinkSync(`/proc/${pid}/fd/${file}`);
      if (!path.startsWith(`${root}/`)) return [];
      const [, flags = ""] = /^flags:\s+(\d+)/m.exec(real.readFileSync(`/proc/${pid}/fdinfo/${file}`, "utf8")) ?? [];
      const found = real.statSync(`/proc/${pid}/fd/${file}`);
      return found.isFile() ? [{ path, inode: found.ino, flags: Number.parseInt(flags, 8) }] : [];
    }),
  );
  // Only on Linux does a child inherit LMDB's data file. A process that uses the file has the lock file open too.
  const isUsed = ({ path }: Handle): boolean =>
    all.some((lock) => lock.path === path.replace(/data\.mdb$/, "lock.mdb"));
  return all.filter((handle) => handle.flags & CLOSE_ON_EXEC || isUsed(handle));
}

/** Each process has noted its number next to the root. */
function handles(): Handle[] {
  return attempt([], () => real.readdirSync(`${root}.processes`)).flatMap(handlesOf);
}

function refuse(code: string, syscall: string, path: string): never {
  throw Object.assign(new Error(`${code}: refused by Windows, ${syscall} '${path}'`), { code, syscall, path });
}

function isUnmovable({ path, flags }: Handle): boolean {
  return path.endsWith(".mdb") || (flags & (LOCKED | UNMOVABLE)) !== 0;
}

function on(path: string, all: readonly Handle[] = handles()): Handle[] {
  const inode = inodeOf(path);
  return all.filter((handle) => handle.inode === inode);
}

function below(folder: string, all: readonly Handle[]): Handle[] {
  return all.filter(({ path }) => path.startsWith(`${folder}/`));
}

function requireNotDeleted(syscall: string, path: string): void {
  if (inodeOf(path) === undefined && handles().some((handle) => handle.path === path + DELETED))
    refuse("EPERM", syscall, path);
}

function checkRename(source: string, target: string): void {
  const all = handles();
  const inode = inodeOf(source);
  if (inode === undefined) return;
  if (scanned.size < scanned.add(inode).size || on(source, all).some(isUnmovable)) refuse("EBUSY", "rename", source);
  if (source === target) return;
  requireNotDeleted("rename", target);
  const found = attempt(undefined, () => real.lstatSync(target));
  const isKept =
    found !== undefined && (found.isDirectory() || (found.mode & 0o200) === 0 || on(target, all).length > 0);
  if (isKept || below(source, all).length > 0) refuse("EPERM", "rename", source);
}

function checkRemoval(path: string): void {
  requireNotDeleted("unlink", path);
  const all = handles();
  if ([...on(path, all), ...below(path, all)].some(isUnmovable)) refuse("EBUSY", "unlink", path);
  if (below(path, all).length > 0) refuse("ENOTEMPTY", "rmdir", path);
}

function checkTruncation(path: string): void {
  if (path.endsWith(".mdb") && on(path).length > 0) refuse("EPERM", "ftruncate", path);
}

function checkOpen(path: string, flags?: unknown): void {
  requireNotDeleted("open", path);
  const locks = typeof flags === "number" && (flags & EXLOCK_OF_WINDOWS) !== 0;
  if (inodeOf(path) !== undefined && on(path).some((handle) => locks || handle.flags & LOCKED))
    refuse("EBUSY", "open", path);
}

/** Each check throws what Windows would, before the real call. */
const CHECKS: Record<string, (path: string, second: string) => void> = {
  rename: checkRename,
  rm: checkRemoval,
  rmdir: checkRemoval,
  unlink: checkRemoval,
  truncate: checkTruncation,
  ftruncate: checkTruncation,
  open: checkOpen,
  readFile: checkOpen,
  writeFile: checkOpen,
  copyFile: (source, target) => [source, target].forEach((path) => void checkOpen(path)),
  link: (_, target) => requireNotDeleted("link", target),
  lstat: (path) => requireNotDeleted("lstat", path),
};

function withModeOfWindows(found: unknown): unknown {
  if (found instanceof fs.Stats) found.mode = (found.mode & ~0o7777) | (found.mode & 0o200 ? 0o666 : 0o444);
  return found;
}

const RESULTS: Record<string, (result: unknown) => unknown> = {
  stat: withModeOfWindows,
  lstat: withModeOfWindows,
  fstat: withModeOfWindows,
  mkdir: (first) => first && `\\\\?\\${first}`,
};

function withRules(name: string, call: Call): Call {
  return (...args) => {
    const [first, second] = args;
    const path =
      typeof first === "number" ? attempt("", () => real.readlinkSync(`/proc/self/fd/${first}`)) : `${first}`;
    if (path !== root && !path.startsWith(`${root}/`)) return call(...args);
    // A call that is given an open file does not open it again.
    if (typeof first !== "number" || name === "ftruncate") CHECKS[name]?.(path, second as string);
    if (name === "open" && typeof second === "number" && second & EXLOCK_OF_WINDOWS)
      args[1] = (second & ~EXLOCK_OF_WINDOWS) | LOCKED;
    const [result, change = (same: unknown) => same] = [call(...args), RESULTS[name]];
    return result instanceof Promise ? result.then(change) : change(result);
  };
}

/** The product starts its threads and processes without the flags of their parent. */
function passOn(): void {
  const { fork } = childProcess;
  const preloading = <T extends { execArgv?: string[] | undefined }>(options: T): T => ({
    ...options,
    execArgv: [...PRELOAD, ...(options.execArgv ?? [])],
  });
  Object.assign(childProcess, {
    fork: (program: URL, args: string[], options: childProcess.ForkOptions) => fork(program, args, preloading(options)),
  });
  threads.Worker = class extends threads.Worker {
    constructor(program: string | URL, options: threads.WorkerOptions = {}) {
      super(program, preloading(options));
    }
  };
}

/** The rules apply until this process ends. `folder` must have a parent that belongs to the test. */
export function playWindows(folder: string): void {
  // lmdb chooses its binary by the platform, so it has to be loaded first.
  createRequire(import.meta.url)("lmdb");
  [root, process.env.AYES_TEST_WINDOWS] = [folder, folder];
  for (const path of [root, `${root}.processes/${process.pid}`]) fs.mkdirSync(path, { recursive: true });
  const [calls, promises] = [fs, fs.promises] as object[] as [Record<string, Call>, Record<string, Call | undefined>];
  for (const name of Object.keys({ ...CHECKS, ...RESULTS })) {
    calls[`${name}Sync`] = withRules(name, calls[`${name}Sync`] as Call);
    const call = promises[name];
    if (call) promises[name] = async (...args) => withRules(name, call)(...args);
  }
  passOn();
  syncBuiltinESMExports();
  Object.defineProperty(process, "platform", { value: "win32", configurable: true });
}

if (process.env.AYES_TEST_WINDOWS !== undefined) playWindows(process.env.AYES_TEST_WINDOWS);
