/** Refuses calls that a token may not make, and says what it lacks. */

import { HIDDEN_ROWS } from "../../../actors/data/key-order.js";
import { AyesError } from "../../api/errors.js";
import { type Grant, includes, type Role } from "../../engines/calls/roles.js";
import { CALLS, type Call, lackFor, type Rights } from "../../engines/calls/table.js";
import { Scope } from "./scope.js";

/** Throws `no-chaos` or `forbidden`. */
export function requireCall(rights: Rights, call: Call): void {
  switch (lackFor(rights, call)) {
    case "chaos":
      throw new AyesError("no-chaos");
    case "role":
      return requireRole(rights.grant, CALLS[call].role);
    case "keys":
      throw new AyesError("forbidden", "this call covers all keys, but the token is limited to certain prefixes", {
        next: "use a token without prefixes",
      });
  }
}

/** Throws `forbidden` as a write of a job's keys would. */
export function requireJobs(grant: Grant, call: Call): void {
  if (grant.prefixes) new Scope(grant.prefixes).requireKey(HIDDEN_ROWS);
  requireCall({ grant, chaos: false }, call);
}

/** Throws `forbidden` for a lower role. */
export function requireRole({ role }: Grant, needed: Role): void {
  if (includes(role, needed)) return;
  throw new AyesError("forbidden", `this call requires the role ${needed}, but the token has the role ${role}`);
}
