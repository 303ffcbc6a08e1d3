/**
 * Chooses between `prepare` and `prepared` and their deprecated names, `promise` and `promised`. The deprecated name wins: an
 * application that wraps a built-in participant inherits both names, and may have overridden only the deprecated one.
 */

import { AyesError } from "../api/errors.js";
import type { AnyParticipant, Branch, CustomBranch, PreparedBranch } from "../api/participants.js";
import { describe } from "../support/json-shape.js";

export type AnyBranch<Handle> = CustomBranch<Handle> | Branch<Handle>;
export type Vote = "prepared" | "unchanged";

/** Rejects to vote no. A branch that cannot vote, or whose vote has no meaning, is rolled back. */
export async function prepareBranch(branch: AnyBranch<unknown>): Promise<Vote> {
  const name = methodOf(branch, "promise", "prepare");
  const vote: unknown = name && (await Reflect.get(branch, name).call(branch));
  if (vote === "unchanged") return vote;
  // A wrapper can pass on the vote of one method as that of the other.
  if (vote === "prepared" || vote === "promised") return "prepared";
  await branch.end("aborted").catch(() => undefined);
  const detail = name
    ? `${name}() must resolve with "${name}d" or "unchanged", not ${describe(vote)}`
    : "the branch that begin() returned has no prepare() method";
  throw new AyesError("invalid", detail);
}

export function canListPrepared(participant: object): boolean {
  return methodOf(participant, "promised", "prepared") !== undefined;
}

export function listPrepared(participant: AnyParticipant<unknown>, scope?: string): Promise<PreparedBranch[]> {
  const name = methodOf(participant, "promised", "prepared");
  if (!name) return Promise.reject(new AyesError("invalid", "the participant has no prepared() method"));
  return Reflect.get(participant, name).call(participant, scope);
}

/** The vote as the deprecated `promise` returns it. */
export function deprecatedVote(vote: Vote): "promised" | "unchanged" {
  return vote === "prepared" ? "promised" : vote;
}

function methodOf(object: object, deprecated: string, current: string): string | undefined {
  return [deprecated, current].find((name) => typeof Reflect.get(object, name) === "function");
}
