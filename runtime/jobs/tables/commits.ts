/** Adds job changes to the commits of transaction functions, and reports the changes that have committed. */

import type { KeyBranch } from "../../participants/database/adapter.js";
import type { Fragment } from "../../participants/database/fragment.js";
import { runScript } from "../../participants/database/jobs/script.js";
import type { JobChange } from "../job-store.js";
import { groupLocksOf, type JobStatements, statementsFor } from "./changes.js";
import type { JobDatabase, JobHome } from "./job-database.js";
import type { Carried } from "./wake-ups/notifications.js";

/** The statements need the locks of the keys in `locked`. */
export type RowsPart = JobStatements & { locked: readonly string[] };

export type CommitListener = {
  /** Is asked before a commit that only sends jobs, and is not prepared. If it takes that commit, `committed` is not called. */
  carry(queues: readonly string[]): Carried | undefined;
  committed(changes: readonly JobChange[]): void;
};

export class JobCommits {
  readonly database: JobDatabase;
  readonly listeners = new Set<CommitListener>();
  readonly #carried = new WeakMap<readonly JobChange[], Carried>();

  constructor(database: JobDatabase) {
    this.database = database;
  }

  /** Reads what the changes depend on, in the branch that is going to write them. The tables must be ready. Throws why they cannot commit. */
  rowsOf(branch: KeyBranch, changes: readonly JobChange[], hasKeys: boolean): Promise<RowsPart> | RowsPart {
    const home = this.database.home as JobHome;
    branch.seal();
    const locked = groupLocksOf(changes);
    const setting = { home, locksKeys: hasKeys || locked.length > 0, hasKeyIds: () => this.database.hasKeyIds };
    const found = runScript(statementsFor(setting, changes), (statements) => branch.ask(statements));
    const partOf = ({ guards, statements }: JobStatements): RowsPart => ({
      locked,
      guards,
      statements: [...statements, ...this.#notifying(branch, changes)],
    });
    return "then" in found ? found.then(partOf) : partOf(found);
  }

  committed(changes: readonly JobChange[]): void {
    const carried = this.#carried.get(changes);
    if (carried) carried.committed();
    else for (const listener of this.listeners) listener.committed(changes);
  }

  #notifying(branch: KeyBranch, changes: readonly JobChange[]): Fragment[] {
    const [listener] = this.listeners;
    const queues = changes.flatMap((change) => (change.kind === "send" ? change.job.queue : []));
    if ("prepare" in branch || queues.length < changes.length || this.listeners.size > 1) return [];
    const carried = listener?.carry([...new Set(queues)]);
    if (carried) this.#carried.set(changes, carried);
    return carried ? [carried.statement] : [];
  }
}
