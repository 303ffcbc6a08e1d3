/** Decides about a node that has ended: it is started again after a while, held down, or given up. */

import type { Millis } from "../../../actors/transaction.js";
import { DAMAGES, type ErrorCode } from "../../api/error-codes.js";
import { type Backoff, backoffMs } from "../../async/backoff.js";

export type Death = {
  code: ErrorCode | undefined;
  reason: string | undefined;
  /** `wasUp`: it had served in this incarnation; `everUp`: in any. */
  wasUp: boolean;
  everUp: boolean;
  /** It runs on another machine, and only the line to it was lost. */
  isElsewhere?: boolean;
  /** Why it has to stay down, if so. */
  hold: string | undefined;
  /** When it has ended recently, oldest first, this time included. */
  history: readonly Millis[];
};

export type Fate =
  { restartAfterMs: Millis; scrubbed: boolean } | { state: "held" | "gave-up"; reason: string | undefined };

/** Restarts within `PERIOD_MS`; after more, the node is given up. */
const LIMIT = 10;
const PERIOD_MS = 10_000;
const BACKOFF: Backoff = { firstMs: 20, maxMs: 1000 };

/** Errors that a restart does not heal: a person has to look at the data of the node. */
const HOPELESS: ReadonlySet<ErrorCode | undefined> = new Set([...DAMAGES, "other-version", "not-writable"]);

/** The computer was out of files, processes or memory, which passes. */
export const LACK = /\b(EMFILE|ENFILE|EAGAIN|ENOMEM)\b|Too many open files|Resource temporarily unavailable/;

/** Adds a death to the history. Old ones do not count, unless the node has not been up since. */
export function withDeath(history: readonly Millis[], wasUp: boolean, now: Millis): Millis[] {
  return [...history.filter((at) => !wasUp || at > now - PERIOD_MS), now];
}

export function fateOf({ code, reason, wasUp, everUp, isElsewhere = false, hold, history }: Death): Fate {
  if (hold !== undefined) return { state: "held", reason: `${reason}, and ${hold}` };
  if (code !== undefined && HOPELESS.has(code)) return { state: "gave-up", reason };
  // Not the node's fault: once it has been up, it comes back when there is room again. At the start of a cluster it is
  // an error.
  const isPatient = isElsewhere || (everUp && (code === "disk-full" || LACK.test(reason ?? "")));
  if (!everUp && preventsFirstStart(code, isElsewhere)) return { state: "gave-up", reason };
  if (history.length > LIMIT && !isPatient) {
    const spanMs = (history.at(-1) ?? 0) - (history[0] ?? 0);
    const often = `it failed ${history.length} times in ${Math.ceil(spanMs / 1000)} s. Last failure: ${reason}`;
    return { state: "gave-up", reason: often };
  }
  // Killed from outside, it left its data as they were.
  return { restartAfterMs: backoffMs(BACKOFF, history.length), scrubbed: wasUp && code === undefined };
}

/** `invalid` means that a module is missing from the installation. After the first start, a deployment may only be replacing it. */
function preventsFirstStart(code: ErrorCode | undefined, isElsewhere: boolean): boolean {
  return (code === "disk-full" || code === "invalid") && !isElsewhere;
}
