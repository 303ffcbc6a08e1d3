/** Reads ordinary files of this computer: never through a link, and never pipes, sockets or devices. */

import { createHash } from "node:crypto";
import { constants, type Stats } from "node:fs";
import { type FileHandle, lstat, open } from "node:fs/promises";
import { join, resolve, sep } from "node:path";
import { isOwnName, MARK_FILE } from "../../../../runtime/addons/folders/layout.js";
import { localProblem, onDisk } from "../../../terminal/local-problem.js";
import { Problem } from "../../../terminal/problem.js";

const { O_RDONLY, O_NOFOLLOW = 0, O_NONBLOCK = 0 } = constants;
/** Permissions within the mode of a file. */
const PERMISSIONS = 0o777;
const PIECE_BYTES = 1024 * 1024;
/** Attempts, while the file changes. */
const TRIES = 3;

/** Kinds of entries in a folder of this computer. */
export type EntryKind = "file" | "folder" | "symbolic link" | "named pipe" | "socket" | "device";

export function kindOf(
  found: Pick<Stats, "isFile" | "isDirectory" | "isSymbolicLink" | "isFIFO" | "isSocket">,
): EntryKind {
  if (found.isFile()) return "file";
  if (found.isDirectory()) return "folder";
  if (found.isSymbolicLink()) return "symbolic link";
  if (found.isFIFO()) return "named pipe";
  return found.isSocket() ? "socket" : "device";
}

/** `modifiedAt` in milliseconds since 1970. */
export type LocalEntry = { kind: EntryKind; size: number; mode: number; modifiedAt: number };

/** Looks at a path without following a link. Undefined when there is nothing. */
export async function lookAt(path: string): Promise<LocalEntry | undefined> {
  try {
    const found = await lstat(path);
    const { size, mode, mtimeMs } = found;
    return { kind: kindOf(found), size, mode: mode & PERMISSIONS, modifiedAt: Math.max(0, Math.round(mtimeMs)) };
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ENOENT" || code === "ENOTDIR") return undefined;
    throw localProblem(path, error);
  }
}

/** Throws for Ayes's own files in an attached folder: a copy would publish drafts, a change would lose the folder. */
export async function requireForeign(path: string): Promise<void> {
  const parts = resolve(path).split(sep);
  for (const [index, part] of parts.entries()) {
    if (!isOwnName(part)) continue;
    const own = parts.slice(0, index + 1).join(sep);
    if (!(await lookAt(join(own, MARK_FILE)))) continue;
    throw new Problem(
      `${JSON.stringify(own)} holds the internal files of an attached folder, which cannot be copied or changed`,
    );
  }
}

/**
 * Gives `use` the bytes of a file, and their number. When the file has changed meanwhile, `undo` takes back what was made
 * of a mixture of two versions, and it begins again.
 */
export async function readSteadily<T>(
  path: string,
  use: (bytes: AsyncIterable<Uint8Array>, size: number) => Promise<T>,
  undo: (made: T) => Promise<void> = async () => undefined,
): Promise<T> {
  for (let tries = 0; tries < TRIES; tries += 1) {
    const handle = await openOrdinary(path);
    try {
      const before = await handle.stat();
      const made = await use(bytesOf(handle, before.size, path), before.size);
      if (isSame(before, await handle.stat())) return made;
      await undo(made);
    } catch (error) {
      if (!(error instanceof Shorter)) throw error;
    } finally {
      await handle.close();
    }
  }
  throw new Problem(
    `${JSON.stringify(path)} kept changing while it was read. Copy it when no process is writing to it`,
  );
}

/** SHA-256 in hexadecimal. */
export function digestOf(path: string, read: (bytes: number) => void = () => undefined): Promise<string> {
  return readSteadily(path, async (bytes) => {
    const hash = createHash("sha256");
    for await (const piece of bytes) {
      hash.update(piece);
      read(piece.length);
    }
    return hash.digest("hex");
  });
}

/** The file has become shorter while it was read. */
class Shorter extends Error {}

async function openOrdinary(path: string): Promise<FileHandle> {
  await requireForeign(path);
  const found = await lookAt(path);
  if (!found) throw new Problem(`there is no local file ${JSON.stringify(path)}`);
  if (found.kind !== "file") throw notOrdinary(path, found.kind);
  try {
    // Links or pipes may replace the file before it is open. With these flags a link fails, and a pipe does not block.
    const handle = await open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK);
    const kind = kindOf(await handle.stat());
    if (kind === "file") return handle;
    await handle.close();
    throw notOrdinary(path, kind);
  } catch (error) {
    throw localProblem(path, error);
  }
}

function notOrdinary(path: string, kind: EntryKind): Problem {
  return new Problem(`${JSON.stringify(path)} is a ${kind}, not a regular file`);
}

async function* bytesOf(handle: FileHandle, size: number, path: string): AsyncGenerator<Uint8Array> {
  for (let position = 0; position < size;) {
    const buffer = Buffer.allocUnsafeSlow(Math.min(PIECE_BYTES, size - position));
    const { bytesRead } = await onDisk(path, handle.read(buffer, 0, buffer.length, position));
    if (bytesRead === 0) throw new Shorter();
    yield buffer.subarray(0, bytesRead);
    position += bytesRead;
  }
}

function isSame(before: Stats, after: Stats): boolean {
  return before.size === after.size && before.mtimeMs === after.mtimeMs && before.ctimeMs === after.ctimeMs;
}
