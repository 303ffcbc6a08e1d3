/**
 * The time since which a cluster stores a record for each idempotency key that is a ULID. Version 0.8.0 stores none, so it may have
 * committed an older key whose outcome the cluster has dropped.
 */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { tryOr } from "../../../support/thrown-values.js";
import { writeBeside } from "./cluster-file.js";

const FILE = "keys-since";

/** Writes the file if it is missing. A lost file gives a later time, which is safe, so a full disk is no error. */
export function keysSince(folder: string, isNewCluster: boolean): number {
  const stored = tryOr("", () => readFileSync(join(folder, FILE), "utf8"));
  if (/^\d+$/.test(stored)) return Number(stored);
  const since = isNewCluster ? 0 : Date.now();
  tryOr(undefined, () => writeBeside(folder, FILE, String(since)));
  return since;
}
