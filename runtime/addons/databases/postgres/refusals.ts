/** Lets a statement refuse its transaction, so that a check can travel in the same message as the commit. */

import { INEXACT_SUM } from "../../../../actors/data/value.js";
import type { AyesError } from "../../../api/errors.js";
import { refusal } from "../../../encoding/user-keys.js";
import { type Fragment, q } from "../../../participants/sql-branch/fragment.js";
import { leaseLost } from "../jobs/job-tables.js";
import { keyIn } from "../key-tables.js";
import { messageOf } from "./errors.js";

const REFUSED = /\bayes (not-a-number|out-of-range) ([0-9a-f]*): (.*)/;
const FAILED = /\bayes refuses the commit: (?:lease-lost|key-exists ([0-9a-f]+))/;

/** Selects nothing, or fails with the reason in its message. Plain SQL has no RAISE, so it casts the reason to a number. */
export function failUnless(condition: Fragment, reason: Fragment): Fragment {
  return q`select concat('ayes refuses the commit: ', ${reason})::integer as refused where not ${condition}`;
}

/** What `failUnless`, or the function that writes keys, has refused. */
export function refusedIn(error: unknown): AyesError | undefined {
  const [failed, existing] = FAILED.exec(messageOf(error)) ?? [];
  if (existing) return refusal({ code: "check-failed", key: keyIn(existing), detail: "the key exists" });
  if (failed) return leaseLost();
  const [, code, key, detail = ""] = REFUSED.exec(messageOf(error)) ?? [];
  if (code === undefined) return undefined;
  // The stored function may be that of an earlier release, whose message names no cause.
  if (code === "out-of-range") return refusal({ code, key: keyIn(key), detail: INEXACT_SUM });
  return refusal({ code: "not-a-number", key: keyIn(key), detail });
}

export function throwRefusal(error: unknown): never {
  throw refusedIn(error) ?? error;
}
