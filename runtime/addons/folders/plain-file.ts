/** Reads ordinary files of an attached folder. It follows no link and opens only regular files. */

import { createHash } from "node:crypto";
import { constants } from "node:fs";
import { access, type FileHandle, lstat, open } from "node:fs/promises";
import { join } from "node:path";
import { AyesError } from "../../api/errors.js";
import { CHUNK_BYTES } from "../../encoding/file-contents.js";
import { bytesBeyond } from "../../support/json-shape.js";
import { checkPath } from "../../validation/file-paths.js";
import { escapeIn } from "./disk-names.js";
import { isOwnName, missing, OWN_FOLDER } from "./layout.js";

const { O_RDONLY, O_NOFOLLOW = 0, O_NONBLOCK = 0, W_OK, X_OK } = constants;
/** The longest name that file systems take. */
const PART_LIMIT_BYTES = 255;

/** A regular file as it was when it was read. */
export type Seen = { digest: string; size: number; modifiedAt: number };

/** A path that may name a file in a folder. */
export function checkFolderPath(given: unknown): string {
  const path = checkPath(given);
  const why = escapeIn(path);
  if (why) throw new AyesError("invalid", `the path ${JSON.stringify(path)} is not allowed in a folder. ${why}`);
  const parts = path.split("/");
  if (parts.some(isOwnName))
    throw new AyesError(
      "invalid",
      `the path ${JSON.stringify(path)} is not allowed, because the name ${OWN_FOLDER} is reserved for Ayes`,
    );
  const long = parts.find((part) => bytesBeyond(part, PART_LIMIT_BYTES));
  if (long === undefined) return path;
  throw new AyesError("too-large", `a file or folder name in the path exceeds the limit of ${PART_LIMIT_BYTES} bytes`);
}

/** The path of each folder that a file lies in, from the outermost on. */
export function parentsOf(path: string): string[] {
  const parts = path.split("/");
  return parts.slice(1).map((_, index) => parts.slice(0, index + 1).join("/"));
}

/** Whether a folder is there. No link is followed. */
export async function isFolder(dir: string, place: string): Promise<boolean> {
  for (const folder of [...parentsOf(place), place]) {
    if (!(await lstat(join(dir, folder)).catch(missing))?.isDirectory()) return false;
  }
  return true;
}

/** The file at a place in a folder; undefined when there is none. Rejects with `path-taken` for what is no regular file. */
export async function look(dir: string, path: string, take?: (bytes: Uint8Array) => void): Promise<Seen | undefined> {
  for (const parent of parentsOf(path)) {
    const found = await lstat(join(dir, parent)).catch(missing);
    if (!found) return undefined;
    if (!found.isDirectory()) return refuseUnless(found.isFile(), path);
  }
  const found = await lstat(join(dir, path)).catch(missing);
  if (!found) return undefined;
  if (!found.isFile()) refuseUnless(false, path);
  return digest(join(dir, path), take);
}

/** Rejects with `path-taken` where no file could be written, also once these places are empty. */
export async function requireWay(dir: string, path: string, emptied: ReadonlySet<string>): Promise<void> {
  const { dev } = await lstat(join(dir, OWN_FOLDER));
  let last = dir;
  for (const parent of parentsOf(path)) {
    const found = await lstat(join(dir, parent)).catch(missing);
    if (!found || emptied.has(parent)) break;
    if (!found.isDirectory()) throw obstacle(path, `${JSON.stringify(parent)} is not a folder`);
    if (found.dev !== dev) throw obstacle(path, `${JSON.stringify(parent)} is on another file system`);
    last = join(dir, parent);
  }
  await access(last, W_OK | X_OK).catch(() => {
    throw obstacle(path, `${last} is not writable`);
  });
}

/** Reads a regular file. Undefined when it is gone. */
export async function digest(file: string, take?: (bytes: Uint8Array) => void): Promise<Seen | undefined> {
  const handle = await open(file, O_RDONLY | O_NOFOLLOW | O_NONBLOCK).catch(missing);
  if (!handle) return undefined;
  try {
    return await digestOf(handle, file, take);
  } finally {
    await handle.close();
  }
}

async function digestOf(handle: FileHandle, file: string, take?: (bytes: Uint8Array) => void): Promise<Seen> {
  const about = await handle.stat();
  refuseUnless(about.isFile(), file);
  const hash = createHash("sha256");
  let size = 0;
  for (let more = true; more;) {
    const buffer = Buffer.allocUnsafe(Math.min(CHUNK_BYTES, Math.max(1, about.size - size)));
    const { bytesRead } = await handle.read(buffer, 0, buffer.length, size);
    hash.update(buffer.subarray(0, bytesRead));
    take?.(buffer.subarray(0, bytesRead));
    size += bytesRead;
    more = bytesRead > 0;
  }
  return { digest: hash.digest("hex"), size, modifiedAt: Math.floor(about.mtimeMs) };
}

function refuseUnless(fine: boolean, path: string): undefined {
  if (!fine)
    throw obstacle(path, "the path is a symbolic link, a folder or a device, and Ayes opens only regular files");
}

function obstacle(path: string, detail: string): AyesError {
  return new AyesError("path-taken", detail, { file: path });
}
