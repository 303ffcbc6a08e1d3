/** The interfaces of participants: databases and other resources outside a cluster that take part in its transactions. */

import type { Outcome } from "../../actors/transaction.js";
import type { Why } from "./errors.js";
import type { OptionRules } from "./option-rules.js";

/** The options that all database adapters have. */
export const STORE_RULES: OptionRules<{ decides: boolean }> = { decides: "flag" };

/** The option of `postgres` and `pglite` that places the tables of Ayes. */
export type SchemaOption = {
  /**
   * The schema for all tables and functions of Ayes, which Ayes creates if it is missing. Default: the installation on the `search_path`,
   * or else `ayes`. A `search_path` that begins with a schema other than `public` gets the tables in that schema.
   */
  schema?: string | undefined;
};

/** The outcome of a transaction: `"committed"` or `"aborted"`. */
export type Ending = Outcome;

/** Identifies a branch, which is the part of a transaction that runs in one participant. */
export type BranchId = {
  /**
   * The id of the cluster or database that decides the transaction. Never touch the branches of another scope. Read this
   * property as late as possible, because it can change when the transaction function joins a deciding database.
   */
  readonly scope: string;
  /** The id of the transaction, a ULID. */
  txn: string;
  /** The participant's name in `stores`: 1 to 64 letters, digits, `.`, `_` and `-`. */
  store: string;
};

/** An SQL isolation level. */
export type Isolation = "read uncommitted" | "read committed" | "repeatable read" | "serializable";

/** Options of `t.join`. */
export type JoinOptions = {
  /** The isolation level of the transaction in this database. Default: the database's own setting. */
  isolation?: Isolation;
};

/** Options that Ayes passes to a participant's `begin`. */
export type BranchOptions = {
  /** The isolation level that was passed to `t.join`, if any. */
  isolation?: Isolation;
  /** The milliseconds left until the transaction's deadline. No statement or lock wait may take longer. */
  deadlineMs: number;
  /** A shorter limit for each wait for a lock, which a batch of writes has. A participant may ignore it. */
  lockMs?: number;
};

/** A branch that is prepared and has not been committed or rolled back yet. */
export type PreparedBranch = BranchId & {
  /** When the branch was prepared, in milliseconds since 1970 by the participant's clock. */
  since: number;
  /**
   * Whether the connection that prepared the branch is still open. If it is `false`, recovery resolves the branch at once.
   * Otherwise recovery may wait, because the process that owns the branch could be about to commit it.
   */
  isHeld?: boolean;
  /**
   * `true` if the branch is in another database of the same server than the one that this participant was given. Recovery never
   * resolves such a branch, because a copy of an installation has the scope of its original. It is only shown to operators.
   */
  isElsewhere?: boolean;
  /** The process, host or user that prepared the branch. It is shown to operators. */
  owner?: string;
  /** What the branch has locked, such as the names of tables. It is shown to operators. */
  locks?: readonly string[];
};

/** A problem with a participant's configuration, as `check` reports it. */
export type Finding = {
  /** `true`: the participant cannot be used, and Ayes throws an `invalid` error. `false`: Ayes logs a warning. */
  prevents: boolean;
  /** `true`: the problem only rules out prepared transactions. Ayes then uses the participant's `decider`, if it has one. */
  mayDecide?: boolean;
  /** `true`: the warning concerns the client library, not durability. Without a `log`, it becomes a process warning. */
  isAboutClient?: boolean;
  /** What is wrong. Start in lower case, and omit the final full stop. */
  says: string;
  /** What to change, in the same format. */
  next: string;
};

/**
 * Implement this interface to make a resource of your own take part in two-phase commit. Once a branch is prepared, it must
 * survive any crash, and every process that uses the resource must be able to list it with `prepared` and resolve it with `end`.
 * `participantContract` tests these rules.
 */
export interface CustomParticipant<Handle> {
  /** Begins a branch, on the first `t.join` of a transaction. Rejects if the participant is unavailable. */
  begin(id: BranchId, options: BranchOptions): Promise<CustomBranch<Handle>>;
  /** Lists the prepared branches of this scope, or of all scopes. Recovery calls it about once a second. */
  prepared(scope?: string): Promise<PreparedBranch[]>;
  /**
   * Commits or rolls back a prepared branch, and resolves once the branch is no longer prepared. Does nothing if the branch has
   * already ended or never existed. If it rejects, Ayes calls it again later.
   */
  end(id: BranchId, ending: Ending): Promise<void>;
  /**
   * Does the same as `end`, and resolves with whether the participant has acknowledged this very commit or rollback. Implement it
   * if a replica can answer in place of the primary: after `false`, Ayes keeps the decision in case the branch reappears.
   */
  endAcknowledged?(id: BranchId, ending: Ending): Promise<boolean>;
  /** Checks the configuration before the first transaction, and resolves with any problems. Rejects if the participant is unavailable. */
  check(): Promise<Finding[]>;
  /**
   * Classifies an error that the handle has thrown. Return `{ code: "conflict", detail }` for a deadlock or a lock timeout, and Ayes
   * retries the transaction function. Return `undefined` for an application error, and Ayes rethrows it.
   */
  explain?(error: unknown): Why | undefined;
  /** Whether the connection pool has no free connection and a request is waiting for one. */
  isExhausted?(): boolean;
  /** The same participant in the role of the deciding database. Ayes uses it if the participant cannot prepare transactions. */
  readonly decider?: Decider<Handle>;
}

/** What `postgres`, `mysql` and `pglite` return. */
export interface DatabaseParticipant<Handle> extends CustomParticipant<Handle> {
  /**
   * Lists the transactions that Ayes has prepared in this database, for this scope or for all scopes. MariaDB and MySQL
   * also list those of the server's other databases, with `isElsewhere`.
   */
  prepared(scope?: string): Promise<PreparedBranch[]>;
}

/** The part of a transaction that runs in a `CustomParticipant`. */
export interface CustomBranch<Handle> {
  /** What `t.join` resolves with, such as a database client or the transaction object of an ORM. */
  readonly handle: Handle;
  /** `true` if the branch will certainly not vote `"unchanged"`. The cluster then prepares in parallel, which saves a flush. */
  readonly hasWritten?: boolean;
  /** `true` if the handle has refused a call because voting had already begun. Ayes then aborts the transaction. */
  readonly wasCalledLate?: boolean;
  /**
   * `true` if `end` has resolved only because the prepared transaction was not found. A lagging replica can show it later, so Ayes
   * keeps the decision.
   */
  readonly isUnacknowledged?: boolean;
  /** Whether this error came from a call on the handle. If so, Ayes asks only this participant to `explain` it. */
  hasFailedWith?(error: unknown): boolean;
  /**
   * Commits or rolls back the branch, and releases its connection. The handle must not work afterwards. With `"unknown"`, a
   * prepared branch stays prepared so that recovery can resolve it, and any other branch is rolled back. If this method rejects,
   * recovery takes over.
   */
  end(ending: Ending | "unknown"): Promise<void>;
  /**
   * Votes in the first phase of the commit.
   *
   * - Resolve with `"prepared"` to vote yes. The changes must then survive any crash, and committing them must not fail.
   * - Resolve with `"unchanged"` if the branch has only read. Release its resources first, because Ayes does not call `end`.
   * - Reject to vote no. Roll back first, because Ayes does not call `end`.
   */
  prepare(): Promise<"prepared" | "unchanged">;
}

/** An entry in a decision log. */
export type Decision = {
  /** The id of the transaction. */
  txn: string;
  outcome: Ending;
  /** The names of the participants that prepared the transaction. The entry is kept until all of their branches have ended. */
  stores: readonly string[];
};

/** A decision log: it records the outcomes that recovery needs to resolve prepared transactions. */
export interface Judge {
  /**
   * Resolves with the outcome of a transaction, which never changes afterwards. If the transaction is undecided, this call aborts
   * it (presumed abort). Rejects if the outcome cannot be determined now.
   */
  verdict(txn: string): Promise<Ending>;
  /** Lists the committed transactions in the log. */
  decisions(): Promise<Decision[]>;
  /** Deletes the entries of committed transactions whose branches have all ended. */
  forget(txns: readonly string[]): Promise<void>;
  /** Resolves with those of the given transactions whose processes have certainly exited or disconnected. */
  orphans?(txns: readonly string[]): Promise<ReadonlySet<string>>;
}

/**
 * A deciding database (last-resource commit). Ayes prepares the other participants first, and then commits this database together
 * with a row that records the decision. The database needs no support for prepared transactions, but a transaction can include
 * only one deciding database.
 */
export interface Decider<Handle> extends Judge {
  readonly decides: true;
  /** Creates the decision log if it is missing, and resolves with its scope: an id that is generated once and stored in the log. */
  scope(): Promise<string>;
  /** Resolves with the scope if the decision log already exists. Creates nothing. */
  formerScope?(): Promise<string | undefined>;
  /** Begins this database's part of a transaction. Ayes calls it before any other participant prepares. */
  begin(txn: string, options: BranchOptions): Promise<DecidingBranch<Handle>>;
  /** Checks the configuration before the first transaction, and resolves with any problems. */
  check(): Promise<Finding[]>;
  /** Classifies an error that the handle has thrown, like `explain` of a `CustomParticipant`. */
  explain?(error: unknown): Why | undefined;
  /** Whether the connection pool has no free connection and a request is waiting for one. */
  isExhausted?(): boolean;
  /** Closes the connections that this object has opened itself. The object can be used again afterwards. */
  close?(): Promise<void>;
}

/** The part of a transaction that runs in the deciding database. */
export interface DecidingBranch<Handle> {
  /** What `t.join` resolves with. */
  readonly handle: Handle;
  /** `true` if the handle has refused a call because the commit had already begun. Ayes then aborts the transaction. */
  readonly wasCalledLate?: boolean;
  /** Whether this error came from a call on the handle. */
  hasFailedWith?(error: unknown): boolean;
  /** If statements are still running, refuses further ones and resolves when they have finished. Otherwise returns `undefined`. */
  lastAnswers?(): Promise<void> | undefined;
  /** `true` once `commit` has released the connection. Ayes then does not call `end`. */
  readonly isOver?: boolean;
  /**
   * For a branch that delays its BEGIN until the first statement: resolves once the transaction has begun in the database. Returns
   * `undefined` if it has already begun. Ayes calls it before any other participant prepares.
   */
  start?(): Promise<unknown> | undefined;
  /**
   * An optimization: writes the decision row while the named participants are still voting. The row takes effect only with
   * `commit`. Does nothing if the transaction may turn out to be read-only.
   */
  foresee?(stores: readonly string[]): void;
  /**
   * Commits the branch together with the decision, which names the prepared participants. Resolves with `"unknown"` if the response
   * was lost. Rejects only if the transaction has certainly not committed and never will.
   */
  commit(stores: readonly string[]): Promise<"committed" | "unknown">;
  /** Rolls back unless the branch has committed, and releases its connection. A second call stops waiting for the database. */
  end(): Promise<void>;
}

/** Databases and custom participants by name, as `open`, `connect` and `join` take them. `t.join(name)` uses these names. */
export type Stores = { readonly [name: string]: CustomParticipant<unknown> | Decider<unknown> };

/** The type of `stores` when the application has passed none. `t.join` then accepts no name. */
export type NoStores = Record<never, never>;

/** The type that `t.join` resolves with for this database or participant. */
export type HandleOf<Store> = Store extends { begin(...asked: never[]): Promise<{ readonly handle: infer Handle }> }
  ? Handle
  : never;
