/** Stores outside of a cluster that take part in its transactions: databases, or whatever can keep a promise. */

import type { Outcome } from "../../actors/transaction.js";
import type { Why } from "./errors.js";
import type { OptionRules } from "./option-rules.js";

/** Options of `postgres`, `mysql`, `pglite` and `sqlite`. */
export const STORE_RULES: OptionRules<{ decides: boolean }> = { decides: "flag" };

/** How a transaction ended, for its branches. */
export type Ending = Outcome;

/** The branch of a transaction: its part in one store. */
export type BranchId = {
  /**
   * Id of the cluster or database that decides. Branches of other scopes belong to others and are never touched. Read it as
   * late as you can: until then, the function may still join the store that decides.
   */
  readonly scope: string;
  /** Id of the transaction, a ULID. */
  txn: string;
  /** The name of the store in `stores`: 1 to 64 letters, digits, `.`, `_` and `-`. */
  store: string;
};

export type Isolation = "read uncommitted" | "read committed" | "repeatable read" | "serializable";

/** Options of `t.join`. */
export type JoinOptions = {
  /** How the store keeps transactions apart (default: as it is configured). */
  isolation?: Isolation;
};

export type BranchOptions = {
  isolation?: Isolation;
  /** Milliseconds that the transaction has left. No lock may be waited for, and no statement run, for longer. */
  deadlineMs: number;
};

/** A branch that has promised and not ended. */
export type PromisedBranch = BranchId & {
  /** When it promised, in milliseconds since 1970 by the clock of the store. */
  since: number;
  /**
   * Whether the connection that promised is still there: then its program may be about to end the branch. Without it
   * only `since` tells.
   */
  isHeld?: boolean;
  /** Who promised, for people: a process, a host, a user. */
  owner?: string;
  /** What it locks, for people. */
  locks?: readonly string[];
};

/** Anything about a store that its user should know before the first transaction. */
export type Finding = {
  /** Whether it keeps the store from taking part. Otherwise it weakens a promise. */
  prevents: boolean;
  /** Whether it only keeps the store from promising: then it decides in the transactions that use it, if it can. */
  mayDecide?: boolean;
  says: string;
  /** What to change. */
  next: string;
};

/**
 * A store that can promise: after that it can commit, whatever crashes. `promised` and `end` work from every program that
 * has the store, at any time, also for what a dead one has begun. `participantContract` proves one.
 */
export interface Participant<Handle> {
  /** Begins a branch. Rejects when the store cannot be reached. */
  begin(id: BranchId, options: BranchOptions): Promise<Branch<Handle>>;
  /** All branches of this scope, or of all scopes, that have promised and not ended. */
  promised(scope?: string): Promise<PromisedBranch[]>;
  /**
   * Ends a promise, and resolves once it is promised no more. Quiet for a branch that has ended, or never was. Rejects
   * when it cannot be ended now: it is tried again.
   */
  end(id: BranchId, ending: Ending): Promise<void>;
  /**
   * Does the same as `end`, and resolves with whether the store has acknowledged this very commit or rollback. Implement it if a
   * replica can answer in place of the primary: after `false`, the decision is kept in case the transaction appears again.
   */
  endAcknowledged?(id: BranchId, ending: Ending): Promise<boolean>;
  /** Whether it can take part. Rejects when the store cannot be reached. */
  check(): Promise<Finding[]>;
  /**
   * Explains an error of the handle that is due to others, such as a deadlock or a lock that was not free in time: then the
   * function runs again. Undefined for all other errors, which are the caller's.
   */
  explain?(error: unknown): Why | undefined;
  /** Whether somebody waits for a connection of its pool, while none is free. */
  isExhausted?(): boolean;
  /** The same store as one that decides, for when it cannot promise. */
  readonly decider?: Decider<Handle>;
}

export interface Branch<Handle> {
  /** Handed to the function: a client, a transaction of an ORM, the files of a folder. */
  readonly handle: Handle;
  /** Whether its vote is certain not to be `unchanged`: then the cluster votes at the same time, which saves a flush. */
  readonly hasWritten?: boolean;
  /** Whether the function has used the handle after its vote, which was refused. Then nothing is committed. */
  readonly wasCalledLate?: boolean;
  /**
   * Whether `end` has resolved only because the prepared transaction was not found. A replica that lags can have it later, so the
   * decision is kept.
   */
  readonly isUnacknowledged?: boolean;
  /** Whether a statement of the function has failed with this error: then no other store is asked to explain it. */
  hasFailedWith?(error: unknown): boolean;
  /**
   * Votes. `promised`: all of it survives any crash and can certainly be committed. `unchanged`: it only read, so it has
   * ended, and costs no promise. Rejects to vote no, and leaves nothing behind. `end` is called only after `promised`, or
   * when there was no vote.
   */
  promise(): Promise<"promised" | "unchanged">;
  /**
   * Ends the branch, promised or not, and frees its connection. With `unknown` it lets go of a promise, so that others can
   * end it. Rejects when the promise could not be ended: it is left to recovery. After this the handle is of no use.
   */
  end(ending: Ending | "unknown"): Promise<void>;
}

/** The outcome of a transaction as the decider keeps it for its branches. */
export type Decision = {
  txn: string;
  outcome: Ending;
  /** The stores that have promised. Nobody may forget it until their branches have ended. */
  stores: readonly string[];
};

/** Keeps the outcomes of transactions for the stores that have promised. */
export interface Judge {
  /**
   * The outcome of a transaction, for ever the same. One that is not decided yet is ruled out by the question. Rejects
   * when that cannot be known now.
   */
  verdict(txn: string): Promise<Ending>;
  /** The commits that are kept. */
  decisions(): Promise<Decision[]>;
  /** Forgets commits whose branches have all ended. */
  forget(txns: readonly string[]): Promise<void>;
  /** Those among these transactions whose programs are gone for certain, if it knows of programs. */
  orphans?(txns: readonly string[]): Promise<ReadonlySet<string>>;
}

/**
 * A database that decides in the transactions that use it: it commits its own work together with the outcome. It promises
 * nothing, and needs no setting for that.
 */
export interface Decider<Handle> extends Judge {
  readonly decides: true;
  /** Makes the table of decisions if it is missing, and resolves with its scope, which is made once. */
  scope(): Promise<string>;
  /** The scope, if the table is there: others may have promised to it. */
  formerScope?(): Promise<string | undefined>;
  /** Begins its own part, before any other store promises. */
  begin(txn: string, options: BranchOptions): Promise<DecidingBranch<Handle>>;
  check(): Promise<Finding[]>;
  explain?(error: unknown): Why | undefined;
  /** See `Participant`. */
  isExhausted?(): boolean;
  /** Closes what it has opened itself. It may be used again. */
  close?(): Promise<void>;
}

export interface DecidingBranch<Handle> {
  readonly handle: Handle;
  /** See `Branch`. */
  readonly wasCalledLate?: boolean;
  hasFailedWith?(error: unknown): boolean;
  /** If statements of the function are under way: refuses further ones, and resolves when these are answered. */
  lastAnswers?(): Promise<void> | undefined;
  /** Whether its commit has freed its connection: `end` has nothing to do then, and need not be called. */
  readonly isOver?: boolean;
  /** For one that begins with its first statement: resolves once it certainly has, before others promise. Undefined if that is known. */
  start?(): Promise<unknown> | undefined;
  /**
   * Writes the decision while the stores vote, naming all that may promise, so that the commit has less to do. It takes
   * effect with the commit alone. Does nothing when it may turn out that there is nothing to decide.
   */
  foresee?(stores: readonly string[]): void;
  /**
   * Commits its work and the decision, naming the stores that have promised. Resolves with `unknown` when the answer was
   * lost. Rejects when it certainly did not commit and never will.
   */
  commit(stores: readonly string[]): Promise<"committed" | "unknown">;
  /** Rolls back, if it has not committed, and frees its connection. Called again, it waits for no answer any more. */
  end(): Promise<void>;
}

/** Stores by name, as `open`, `connect` and `join` take them. */
export type Stores = { readonly [name: string]: Participant<unknown> | Decider<unknown> };

/** A program without stores: `t.join` has nothing to give. */
export type NoStores = Record<never, never>;

/** What `t.join` gives for a store. */
export type HandleOf<Store> = Store extends { begin(...asked: never[]): Promise<{ readonly handle: infer Handle }> }
  ? Handle
  : never;
