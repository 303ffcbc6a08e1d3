/** Errors of this computer's disk, as problems that a person can solve. */

import { AyesError, sentences } from "../../runtime/api/errors.js";
import { systemCodeOf } from "../../runtime/support/thrown-values.js";
import { Problem } from "./problem.js";

const SAYS: Readonly<Record<string, string>> = {
  ENOENT: "no such file or folder",
  EEXIST: "the file already exists",
  EACCES: "permission denied",
  EPERM: "permission denied",
  EISDIR: "the path is a folder, not a file",
  ENOTDIR: "a part of the path is not a folder",
  ELOOP: "the path is a symbolic link",
  ENXIO: "not a regular file",
  ENOSPC: "the disk is full",
  EDQUOT: "the disk quota is exceeded",
  EROFS: "the file system is read-only",
  ENAMETOOLONG: "the name is too long",
  EMFILE: "too many open files",
};

/** Turns an error of the disk into a problem that names the path. Returns any other error as it is. */
export function localProblem(path: string, error: unknown): unknown {
  const { code, syscall, message } = Object(error) as Partial<NodeJS.ErrnoException>;
  if (syscall === undefined || code === undefined) return error;
  return new Problem(`${JSON.stringify(path)}: ${SAYS[String(systemCodeOf(error))] ?? message ?? code}`);
}

/** Resolves like `work`, but rejects with a problem that names the path if the disk fails. */
export function onDisk<T>(path: string, work: Promise<T>): Promise<T> {
  return work.catch((error: unknown) => Promise.reject(localProblem(path, error)));
}

/** Adds to an error how many files have changed before it. */
export function partly(error: unknown, done: number, of: number): unknown {
  if (done === 0 || !(error instanceof Error)) return error;
  const state = `${done} of ${of} files were changed, and the others are unchanged`;
  const message = sentences(error.message, state, "Fix the problem and run the copy again");
  return error instanceof AyesError ? new AyesError(error.code, message, error.why) : new Problem(message);
}

/** Turns an error of the disk into a problem, with the path if the system names one. Undefined for any other error. */
export function diskProblem(error: unknown): Problem | undefined {
  const { syscall, path } = Object(error) as Partial<NodeJS.ErrnoException>;
  const says = SAYS[String(systemCodeOf(error))];
  if (syscall === undefined || says === undefined) return undefined;
  const place = syscall === "uv_cwd" ? "the current folder" : path && JSON.stringify(path);
  return new Problem(place === undefined ? says : `${place}: ${says}`);
}
