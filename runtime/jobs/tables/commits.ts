/** Adds job changes to the commits of transaction functions, and reports the changes that have committed. */

import type { KeyBranch } from "../../participants/database/adapter.js";
import { runScript } from "../../participants/database/jobs/script.js";
import type { JobChange } from "../job-store.js";
import { groupLocksOf, statementsFor } from "./changes.js";
import type { JobDatabase, JobHome } from "./job-database.js";
import type { Carried } from "./wake-ups/notifications.js";

/** Statements that select nothing. They run after the writes of the keys, and under the locks of the keys in `locked`. */
export type RowsPart = { locked: readonly string[]; statements: readonly string[] };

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
  rowsOf(branch: KeyBranch, changes: readonly JobChange[]): Promise<RowsPart> | RowsPart {
    const { sql } = this.database.home as JobHome;
    branch.seal();
    const locked = groupLocksOf(changes);
    const script = statementsFor(sql, changes, () => this.database.hasKeyIds);
    const statements = runScript(script, (texts) => branch.ask(texts));
    const partOf = (all: string[]): RowsPart => ({ locked, statements: [...all, ...this.#notifying(branch, changes)] });
    return Array.isArray(statements) ? partOf(statements) : statements.then(partOf);
  }

  committed(changes: readonly JobChange[]): void {
    const carried = this.#carried.get(changes);
    if (carried) carried.committed();
    else for (const listener of this.listeners) listener.committed(changes);
  }

  #notifying(branch: KeyBranch, changes: readonly JobChange[]): string[] {
    const [listener] = this.listeners;
    const queues = changes.flatMap((change) => (change.kind === "send" ? change.job.queue : []));
    if ("prepare" in branch || queues.length < changes.length || this.listeners.size > 1) return [];
    const carried = listener?.carry([...new Set(queues)]);
    if (carried) this.#carried.set(changes, carried);
    return carried ? [carried.statement] : [];
  }
}
