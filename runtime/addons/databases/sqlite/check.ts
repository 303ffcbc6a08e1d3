/** Finds what weakens an SQLite file, and says what to change. */

import type { Finding } from "../../../api/participants.js";
import type { SqliteFile } from "./connection.js";

export async function findingsOf(file: SqliteFile): Promise<Finding[]> {
  const mode = await file.journalMode();
  if (mode === "wal") return [];
  const says = `the database uses journal mode ${mode} because its file system does not support WAL, so readers block writers`;
  return [{ prevents: false, says, next: "move the file to a local disk" }];
}
