/** Finds the keys at which a write has to wait for earlier writes. A file counts as the key of its row. */

import { fileKey, pathIn } from "../../../actors/data/file.js";
import type { Operation } from "../../api/operations.js";
import { hasField } from "../../validation/file-operations.js";
import { subjectOf } from "./turn-taking.js";

export type Subjects = {
  /** The keys that it changes. */
  written: readonly string[];
  /** The files that it copies. */
  sources: readonly string[];
  /** The folders of its files, because no path can be both a file and a folder. Writes in one folder do not wait for each other. */
  folders: readonly string[];
};

/** Throws for some operations that are not valid. */
export function subjectsOf(operations: readonly Operation[]): Subjects {
  const keyOf = (path: string): string => fileKey(path.normalize());
  const [written, sources, folders]: [string[], string[], string[]] = [[], [], []];
  for (const operation of operations) {
    const key = "path" in operation ? keyOf(operation.path) : subjectOf(operation);
    if (key === undefined) continue;
    written.push(key);
    folders.push(...foldersOf(key));
    if (hasField(operation, "source")) sources.push(keyOf(operation.source));
  }
  return { written, sources, folders };
}

export function subjectsOfKey(key: string): Subjects {
  return { written: [key], sources: [], folders: foldersOf(key) };
}

function foldersOf(key: string): string[] {
  const path = pathIn(key);
  return path === undefined ? [] : [...path.matchAll(/\//g)].map(({ index }) => fileKey(path.slice(0, index)));
}
