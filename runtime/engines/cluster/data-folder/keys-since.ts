/**
 * The time since which a cluster stores a record for each idempotency key that is a ULID. Version 0.8.0 stores none, so it may have
 * committed an older key whose outcome the cluster has dropped.
 */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { tryOr } from "../../../support/thrown-values.js";
import { writeBeside } from "./cluster-file.js";

const FILE = "keys-since";
/** A client whose clock is fast has given 0.8.0 keys from after the upgrade. */
const FAST_CLOCK_MS = 3_600_000;

/** Writes the file if it is missing. A lost file gives a later time, which is safe, so a full disk is no error. */
export function keysSince(folder: string, isNewCluster: boolean): number {
  const stored = tryOr("", () => readFileSync(join(folder, FILE), "utf8"));
  if (/^\d+$/.test(stored)) return Number(stored);
  const since = isNewCluster ? 0 : Date.now() + FAST_CLOCK_MS;
  tryOr(undefined, () => writeBeside(folder, FILE, String(since)));
  return since;
}
