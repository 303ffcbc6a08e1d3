/** Asks a branch for its vote, and refuses an answer that has no meaning. */

import { AyesError } from "../api/errors.js";
import type { CustomBranch } from "../api/participants.js";
import { describe } from "../support/json-shape.js";

export type Vote = "prepared" | "unchanged";

/** Rejects to vote no. A branch that cannot vote, or whose vote has no meaning, is rolled back. */
export async function prepareBranch(branch: CustomBranch<unknown>): Promise<Vote> {
  let detail = "the branch that begin() returned has no prepare() method";
  // A wrapper may have overridden only `promise`, and its check must not be skipped silently.
  if (typeof Reflect.get(branch, "promise") === "function")
    detail = "Ayes does not call promise() of a branch. Rename it to prepare()";
  else if (typeof branch.prepare === "function") {
    const vote: unknown = await branch.prepare();
    if (vote === "prepared" || vote === "unchanged") return vote;
    detail = `prepare() must resolve with "prepared" or "unchanged", not ${describe(vote)}`;
  }
  await branch.end("aborted").catch(() => undefined);
  throw new AyesError("invalid", detail);
}
