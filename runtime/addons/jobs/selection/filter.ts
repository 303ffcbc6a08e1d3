/** Checks the filter of a listing or a bulk action. Filters run here and not in SQL, so no collation can change what they match. */

import type { JobState } from "../../../api/jobs.js";
import { checkChoice, mustBe } from "../../../validation/expectations.js";
import { WAITING_KINDS, type WaitingKind } from "../job-store.js";
import { JOB_STATES } from "../validation.js";
import { causeOf } from "./cause.js";
import type { JobMatcher } from "./summary.js";

export const FILTER_FIELDS = ["state", "group", "error", "cause"] as const;
/** Paths and line numbers would match texts such as "400" or "worker" in every error. */
const STACK_FRAMES = /\n\s+at .*/g;

export type GivenFilter = Partial<Record<(typeof FILTER_FIELDS)[number], unknown>>;

/** `matcher` is undefined if the filter has nothing but a state. */
export type Filter = { state: JobState | undefined; only: WaitingKind | undefined; matcher: JobMatcher | undefined };

export function checkFilter(given: GivenFilter): Filter {
  const chosen =
    given.state === undefined ? undefined : checkChoice(given.state, [...JOB_STATES, ...WAITING_KINDS], "state");
  const only = WAITING_KINDS.find((kind) => kind === chosen);
  return { state: only ? "waiting" : (chosen as JobState | undefined), only, matcher: matcherOf(given) };
}

function matcherOf(given: GivenFilter): JobMatcher | undefined {
  const [group, error, cause] = (["group", "error", "cause"] as const).map((name) => checkText(given[name], name));
  if ((group ?? error ?? cause) === undefined) return undefined;
  return {
    scan: { group, onlyWithError: error !== undefined, error: error ? "whole" : cause ? "start" : undefined },
    matches: (job) =>
      (group === undefined || job.group === group) &&
      (error === undefined || job.error?.replace(STACK_FRAMES, "").includes(error) === true) &&
      (cause === undefined || causeOf(job) === cause),
  };
}

/** Every error contains the empty string, which usually comes from an unset variable. */
function checkText(text: unknown, name: string): string | undefined {
  if (text === undefined || (typeof text === "string" && text !== "")) return text;
  throw mustBe(name, "a string that is not empty", text);
}
