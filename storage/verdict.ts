/**
 * The verdict that a node's storage is not current. It is a file in the node's folder, so it outlasts restarts, and it leaves with
 * the folder when the node is repaired.
 */

import { join } from "node:path";
import { Broken } from "../actors/protocol.js";
import { readText, writeDurably } from "./guard.js";

export const VERDICT_FILE = "stale";

export function writeVerdict(folder: string, reason: string): void {
  try {
    writeDurably(folder, VERDICT_FILE, `${reason}\n`);
  } catch {
    // A full disk can still take an empty file.
    writeDurably(folder, VERDICT_FILE, "");
  }
}

/** Throws `Broken` (`stale-store`) with the reason of the verdict. */
export function checkVerdict(folder: string): void {
  const path = join(folder, VERDICT_FILE);
  const reason = readText(path)?.trim();
  if (reason !== undefined) throw new Broken("stale-store", `${reason || "the storage is not current"} (see ${path})`);
}
