/** What a kind of database provides for the session cases: its settings, its libraries, and a server to try them on. */

import type { Isolation } from "../../../runtime/api/participants.js";
import type { ClientOptions, Library } from "../client.js";

/** How the statements of a case reach their commit. */
export const PATHS = [
  "one database",
  "deciding database",
  "prepared",
  "deciding for a cluster",
  "prepared for a cluster",
  "job.transaction",
  "send with { transaction }",
] as const;
export type Path = (typeof PATHS)[number];

export const PREPARED_PATHS: readonly Path[] = ["prepared", "prepared for a cluster"];

/** The transaction function reads a key here. A plain transaction skips this step. */
export const READ_KEY = Symbol("read a key");

/**
 * A text is a statement of the transaction, and its error ends the transaction. The transaction continues after the error of a `caught`
 * statement. Another session runs and commits an `outside` statement. A statement reports what it sees by inserting it into a table.
 */
export type Step = string | { caught: string } | { outside: string } | typeof READ_KEY;

export type Setting = {
  name: string;
  /** Each of the subject's `setters` sets these variables in some case. Without variables, only the steps change the session. */
  variables?: Readonly<Record<string, string>>;
  /** Replaces the subject's `setters`, for variables that not all of them can set. */
  setters?: readonly string[];
  /** The libraries that have no case with this setting. A comment at the setting gives the reason. */
  without?: readonly string[];
  /** The libraries whose pool may replace the connection, so that the session afterwards is not compared. */
  replacedBy?: readonly string[];
  /** The option of `t.join`. A plain transaction begins with SET TRANSACTION instead. */
  isolation?: Isolation;
  steps: readonly Step[];
  /** The plain transaction rolls back after its steps. Ayes aborts during the commit, because it cannot write a key. */
  aborts?: boolean;
  /** On these paths, Ayes must refuse the transaction with this message, and leave what a plain rollback leaves. */
  refusal?: { paths: readonly Path[]; message: RegExp };
};

export type Case = { setting: Setting; setter: string; path: Path; library: string };

export type Subject = {
  skip: string | false;
  /** Each client must have `begin`. A driver with an unusual configuration or with instrumentation is one more library. */
  libraries: Readonly<Record<string, Library>>;
  /** Who can set a variable, such as the pool, the role or the transaction function. */
  setters: readonly string[];
  settings: readonly Setting[];
  start(): Promise<Stage>;
};

/** A server with two databases. The first one has the tables of Ayes and those that the steps use. */
export type Stage = {
  /** The second database has default settings and no key tables. */
  second: { driver: Library; address: ClientOptions["address"]; write: string };
  /**
   * Empties the application's tables and sets the variables of the case. Resolves with the options for the pool, and with the
   * statements by which the transaction sets the variables itself.
   */
  arrange(one: Case): Promise<{ options: Pick<ClientOptions, "address" | "variables">; first: readonly string[] }>;
  /** Runs a statement as the administrator of the first database. */
  outside(text: string): Promise<unknown>;
  /** A statement that inserts the state of its session into a table. */
  recordSession: string;
  /** Resolves with everything that a transaction can leave behind, such as rows and notifications. */
  effects(): Promise<unknown>;
  /** Lists the prepared transactions of the server. */
  prepared(): Promise<string[]>;
  /** Returns the server's own code and message, however a library has wrapped them. */
  describe(error: unknown): { code: unknown; message: string };
  stop(): Promise<void>;
};
