/** Sets the time of day for tests of expiry, and reads the expiries of an export. */

import { Exporter } from "../../../../cli/commands/export/exporter.js";
import { readBackup } from "../../../../runtime/cluster/maintenance/backup/backup-format.js";
import type { Test } from "../../../tap.js";

export const HOUR = 3_600_000;
const { now } = Date;

/** Stops the time of day of this thread at `date`, until the test ends. */
export function setDate(t: Test, date: number): void {
  Date.now = () => date;
  t.teardown(() => {
    Date.now = now;
  });
}

/** Each key in the export of a backup, with its expiry. */
export async function exportOf(backup: AsyncIterable<Uint8Array>): Promise<Record<string, number | undefined>> {
  const exporter = new Exporter();
  const expiries: Record<string, number | undefined> = {};
  for await (const entry of readBackup(backup)) {
    const lines = exporter.take(entry) as Iterable<{ key?: string; expiresAt?: number }>;
    for (const { key, expiresAt } of lines) if (key !== undefined) expiries[key] = expiresAt;
  }
  return expiries;
}
