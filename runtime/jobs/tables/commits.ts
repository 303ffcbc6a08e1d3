/** Adds job changes to the commits of transaction functions, and reports the changes that have committed. */

import type { KeyBranch } from "../../participants/database/adapter.js";
import { runScript } from "../../participants/database/jobs/script.js";
import type { JobChange } from "../job-store.js";
import { groupLocksOf, type JobStatements, statementsFor } from "./changes.js";
import type { JobDatabase, JobHome } from "./job-database.js";

/** The statements need the locks of the keys in `locked`. */
export type RowsPart = JobStatements & { locked: readonly string[] };

export type CommitListener = (changes: readonly JobChange[]) => void;

export class JobCommits {
  readonly database: JobDatabase;
  readonly listeners = new Set<CommitListener>();

  constructor(database: JobDatabase) {
    this.database = database;
  }

  /** Reads what the changes depend on, in the branch that is going to write them. The tables must be ready. Throws why they cannot commit. */
  rowsOf(branch: KeyBranch, changes: readonly JobChange[], hasKeys: boolean): Promise<RowsPart> | RowsPart {
    const home = this.database.target as JobHome;
    branch.seal();
    const locked = groupLocksOf(changes);
    const setting = {
      home,
      hasKeys,
      locksKeys: hasKeys || locked.length > 0,
      hasKeyIds: () => this.database.hasKeyIds,
    };
    const found = runScript(statementsFor(setting, changes), (statements) => branch.ask(statements));
    return "then" in found ? found.then((rows) => ({ ...rows, locked })) : { ...found, locked };
  }

  committed(changes: readonly JobChange[]): void {
    for (const listener of this.listeners) listener(changes);
  }
}
