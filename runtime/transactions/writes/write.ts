/** A write between its public call and the engine: the checked transaction, and what Ayes knows about its caller. */

import { setImmediate } from "node:timers/promises";
import type { WithSends } from "../../addons/jobs/capabilities.js";
import type { Why } from "../../api/errors.js";
import type { Result } from "../../api/operations.js";
import { newId } from "../../encoding/ids.js";
import type { Engine } from "../../engines/engine.js";
import type { HeaderKey } from "../../engines/idempotency.js";
import type { CheckedTransaction } from "../../validation/transactions.js";
import type { TurnTaking } from "../contention/turn-taking.js";
import { NO_ROOM } from "../write-budget.js";

/** What a server or a command knows about a call. No application can pass it. */
export type Origin = {
  /** The name of a request's token. Writes of different senders never share a batch. */
  sender?: unknown;
  header?: HeaderKey | undefined;
  /** Whether a command has made the `id`, so that its user needs no advice about that id. */
  isIdGenerated?: boolean;
};

export type Write = CheckedTransaction &
  Origin &
  WithSends & {
    /** How many of the checks Ayes has added, as `files.delete` does. They do not make the write conditional. */
    ownChecks?: number;
    ofFunction?: FunctionCommit;
  };

/** What the commit of a transaction function adds to a write. */
export type FunctionCommit = {
  turns: TurnTaking;
  /** Whether `inOrder` holds the first place at its key for it. */
  hasTurn: boolean | undefined;
  /** Whether a conflict concerns something that the function has read. The function itself must then be retried. */
  hasRead(why: Why): boolean;
  /** Replaces the engine's `commit` if attached folders have prepared, which fixes the id of the transaction. */
  commit: Engine["commit"] | undefined;
};

/** The characters of its keys, values and jobs. */
export function sizeOf({ operations, checks, sends }: Write): number {
  let size = 0;
  if (sends) for (const change of sends) size += change.kind === "send" ? change.job.data.length : 0;
  for (const entry of checks.length === 0 ? operations : [...operations, ...checks])
    size += ("key" in entry ? entry.key.length : 0) + ("value" in entry ? entry.value.length : 0);
  return size;
}

/** The result of a write that was never sent. An earlier call with the same idempotency key may have committed. */
export function refused({ id }: Partial<Pick<Write, "id">>, why: Why): Result {
  return id === undefined ? { outcome: "aborted", txn: newId(), why } : { outcome: "unknown", txn: id, why };
}

/** It waits for a turn of the event loop, so that a caller who retries at once lets the other writes finish. */
export function refusedForMemory(options: Partial<Pick<Write, "id">> = {}): Promise<Result> {
  return setImmediate(refused(options, NO_ROOM));
}
