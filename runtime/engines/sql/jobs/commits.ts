/** Adds job changes to the commits of transaction functions, and reports the changes that have committed. */

import type { JobChange } from "../../../jobs/job-store.js";
import type { KeyBranch } from "../../../participants/database/adapter.js";
import { runScript } from "../../../participants/database/jobs/script.js";
import type { RowsPart } from "../writes.js";
import { groupLocksOf, statementsFor } from "./changes.js";
import type { JobDatabase, JobHome } from "./job-database.js";

export type CommitListener = (changes: readonly JobChange[]) => void;

export class JobCommits {
  readonly database: JobDatabase;
  readonly listeners = new Set<CommitListener>();

  constructor(database: JobDatabase) {
    this.database = database;
  }

  /** Reads what the changes depend on, in the branch that is going to write them. The tables must be ready. Throws why they cannot commit. */
  rowsOf(branch: KeyBranch, changes: readonly JobChange[]): Promise<RowsPart> | RowsPart {
    const { sql } = this.database.home as JobHome;
    branch.seal();
    const locked = groupLocksOf(changes);
    const script = statementsFor(sql, changes, () => this.database.hasKeyIds);
    const statements = runScript(script, (texts) => branch.ask(texts));
    return Array.isArray(statements)
      ? { locked, statements }
      : statements.then((statements) => ({ locked, statements }));
  }

  committed(changes: readonly JobChange[]): void {
    for (const listener of this.listeners) listener(changes);
  }
}
