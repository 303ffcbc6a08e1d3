/** What a store needs of any library for PostgreSQL: how a transaction begins, and how a text is run in it and outside of it. */

import { AyesError } from "../../api/errors.js";
import type { BranchOptions } from "../../api/participants.js";
import { TIMED_OUT, within } from "../../async/deadline.js";
import type { Listening } from "../database/adapter.js";
import type { Gate } from "../database/statement-gate.js";
import type { Settings } from "./prepared-transactions.js";

export type Answer = {
  rows: readonly Readonly<Record<string, unknown>>[];
  /** Its tag, such as `INSERT` or `ROLLBACK`, where the library tells. */
  command?: string | undefined;
};

/** `isLazy`: it may begin together with its first statement, which saves a round trip. */
export type BeginOptions = BranchOptions & { isLazy?: boolean };

export interface Database<Handle> {
  /** Begins a transaction with these settings. */
  begin(settings: Settings, options: BeginOptions): Promise<Begun<Handle>>;
  /** Runs a statement outside of any transaction. */
  run(statement: string): Promise<Answer>;
  /** Whether there is one connection for all, and nothing ends the wait for a lock: then no promise may be left beside it. */
  readonly isSingle?: boolean;
  /** Listens to a channel over a connection of its own, if it can spare one. `hear` is called for each message, and at the end. */
  listen?(channel: string, hear: () => void): Promise<Listening | undefined>;
  /** See `Participant`. */
  isExhausted?(): boolean;
  /** Whether statements outside of a transaction use the connection of that transaction. */
  isShared?(): Promise<boolean>;
  /** Whether a pooler between here and the server gives each transaction any of its connections, where that can be seen. */
  isMultiplexed?(): Promise<boolean>;
}

/** `connection` is the number of its connection. */
export type Begun<Handle> = { session: Session<Handle>; connection: number };

/** A connection with a transaction, until one of `commit`, `rollback`, `release` and `drop` gives it back. */
export interface Session<Handle> {
  readonly handle: Handle;
  /** Whether a statement has certainly changed rows. */
  readonly hasWritten: boolean;
  /** Whether it begins together with its first statement. */
  readonly isLazy?: boolean;
  /** What all statements of the function pass. */
  readonly gate: Gate;
  /** Runs a statement in the transaction, or after it. */
  run(statement: string): Promise<Answer>;
  /** Lets `run` of the database use its connection: the transaction has left it by a promise. */
  share?(): void;
  /**
   * Commits, after last statements if there are any, and resolves with the rows of these. Rejects when it has not committed, or when
   * the answer was lost.
   */
  commit(last?: readonly string[]): Promise<Answer>;
  /** Runs statements, in one message where the library can. Resolves with the answer to the last one that has rows. */
  ask(statements: readonly string[]): Promise<Answer>;
  rollback(): Promise<void>;
  /** Gives the connection back when its transaction is over. */
  release(): Promise<void>;
  /** Lets go of the connection, whatever it waits for. */
  drop(): void;
}

/** How long a statement outside of any transaction may take. */
const ANSWER_MS = 10_000;

/** The answer to such a statement. A line can be dead without a word, and recovery would wait for it for ever. */
export async function answered<T>(answer: Promise<T>): Promise<T> {
  const result = await within(ANSWER_MS, answer);
  if (result !== TIMED_OUT) return result;
  throw new AyesError("unavailable", `the database did not respond within ${ANSWER_MS} ms`);
}

/** Lets the role of this program use what another one makes. */
export async function grantOn(database: Database<unknown>, names: string): Promise<string> {
  const { rows } = await database.run("select quote_ident(current_user) as role");
  return `grant all on ${names} to ${rows[0]?.role}`;
}
