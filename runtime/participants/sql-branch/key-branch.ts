/** How a commit writes keys in the transaction of a database. */

import { AyesError } from "../../api/errors.js";
import type { Statement } from "./fragment.js";

/** What a branch provides so that keys commit together with the application's rows. */
export interface KeyBranch {
  /** Runs statements inside the transaction, also after `seal`. */
  ask: Ask;
  /** Refuses further statements of the transaction function. */
  seal(): void;
  /** Runs `last` with the vote or the commit, and passes its rows to `take`. `last` is a `Closing` only if the tables have `write`. */
  append(last: readonly Statement[] | Closing, take: (rows: readonly Row[]) => void): void;
}

/** The values of a row, in the order of its columns. */
export type Row = readonly unknown[];
/** Runs statements in order, in one message where the driver can. Resolves with the rows of the last statement that has any. */
export type Ask = (statements: readonly Statement[]) => Promise<readonly Row[]>;
/** Builds the last statements of a transaction, which also write its decision if there is one. They fail beyond an age of `oldestS`. */
export type Closing = (decision?: { txn: string; said: string; oldestS: number }) => readonly Statement[];

/** The same branch, for reading and writing keys. Throws if a wrapper around the database has hidden these methods. */
export function keyBranchOf(branch: object): KeyBranch {
  if (isKeyBranch(branch)) return branch;
  throw new AyesError("invalid", "the database that holds the keys has begun a branch that cannot write them");
}

function isKeyBranch(branch: object): branch is KeyBranch {
  return "ask" in branch && "seal" in branch && "append" in branch;
}
