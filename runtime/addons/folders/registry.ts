/** Remembers the folders that are attached to a cluster, and checks new ones. */

import { lstatSync, realpathSync } from "node:fs";
import { join, resolve, sep } from "node:path";
import { sealText, unsealText } from "../../../storage/codec.js";
import { readText } from "../../../storage/guard.js";
import { AyesError } from "../../api/errors.js";
import { writeBeside } from "../../cluster/data-folder/cluster-file.js";
import { mustBe } from "../../validation/expectations.js";

/** A folder as it is remembered. Its id is a name that no other folder has, and that its row in the cluster has. */
export type Registered = {
  name: string;
  id: string;
  dir: string;
  /** In a copy of a data folder: the data folder that the folder is attached to. */
  original?: string | undefined;
};

const FILE = "folders.json";
const FORMAT = 1;

export function readFolders(data: string): Registered[] {
  const path = join(data, FILE);
  const sealed = readText(path);
  if (sealed === undefined) return [];
  const text = unsealText(sealed);
  if (text === undefined) {
    const help = "restore the file from a copy, or delete it and attach each folder again";
    throw new AyesError("damaged-store", `${path} is damaged`, { next: help });
  }
  const { format, folders } = JSON.parse(text) as { format: number; folders: Registered[] };
  if (format === FORMAT) return folders;
  throw new AyesError("other-version", `${path} has format ${format}, and this version of Ayes reads format ${FORMAT}`);
}

export function writeFolders(data: string, folders: readonly Registered[]): void {
  writeBeside(data, FILE, sealText(JSON.stringify({ format: FORMAT, folders })));
}

/** Checks a folder that is to be attached under this name, and returns its real path. */
export function checkPlace(dir: unknown, name: string, data: string, others: readonly Registered[]): string {
  const place = realFolder(dir);
  if (lieTogether(place, realpathSync(data))) {
    throw new AyesError("invalid", `${place} contains the data folder or is inside it. Choose another folder`);
  }
  for (const other of others) {
    if (other.name === name && other.dir === place) continue;
    const about = `as ${JSON.stringify(other.name)}`;
    if (other.dir === place) throw new AyesError("invalid", `${place} is already attached ${about}`);
    if (other.name === name)
      throw new AyesError("invalid", `another folder is already attached ${about}: ${other.dir}`);
    if (lieTogether(place, other.dir)) {
      throw new AyesError(
        "invalid",
        `${place} contains or is inside ${other.dir}, which is attached ${about}. Attached folders cannot be nested`,
      );
    }
  }
  return place;
}

function realFolder(dir: unknown): string {
  if (typeof dir !== "string" || dir === "" || dir.includes("\0")) throw mustBe("the folder", "a path", dir);
  const path = resolve(dir);
  try {
    const found = lstatSync(path);
    if (found.isSymbolicLink())
      throw new AyesError("invalid", `${path} is a symbolic link. Pass the path of the folder that it points to`);
    if (!found.isDirectory()) throw new AyesError("invalid", `${path} is not a folder`);
    return realpathSync(path);
  } catch (error) {
    if (error instanceof AyesError) throw error;
    if ((error as NodeJS.ErrnoException).code === "ENOENT")
      throw new AyesError("invalid", `folder ${path} does not exist`);
    throw new AyesError("invalid", `${path} cannot be attached: ${(error as Error).message}`);
  }
}

function lieTogether(one: string, other: string): boolean {
  return isIn(one, other) || isIn(other, one);
}

function isIn(inner: string, outer: string): boolean {
  return inner === outer || inner.startsWith(outer.endsWith(sep) ? outer : outer + sep);
}
