/**
 * Finds out whether the key of a header `Idempotency-Key` is used. A key that was the `id` of a call counts as used for every token.
 * Releases up to 0.11.0 have stored all keys in that way.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { asAyesError, isTransient, type Why } from "../../api/errors.js";
import type { OutcomeAnswer } from "../../api/operations.js";
import { type Deadline, TIMED_OUT, within } from "../../async/deadline.js";
import { lacksOnlyCoordinator } from "../../encoding/results.js";
import type { Engine } from "../../engines/engine.js";
import { functionRecord, type HeaderKey, sqlRecord } from "../../engines/idempotency.js";
import { retryBackoffMs } from "../../engines/retries.js";

/** `id` is a write that had the key as its id, and whose outcome a cluster or etcd keeps instead of a record. */
export type Use =
  | { by: "write"; fingerprint: unknown; txn: string }
  | { by: "function"; id: string }
  | { by: "id" }
  | { by: "unknown"; why: Why };

export type Lookups = Pick<Engine, "capabilities" | "snapshot" | "outcome">;

export const RUNNING: Why = {
  code: "timeout",
  detail: "an earlier request with this idempotency key is still in progress",
};
const LATE: Why = { code: "timeout", detail: "Ayes could not find out in time whether the idempotency key is used" };
/** How long a lookup may take at least. An abort, which is followed by a lookup, often arrives at the deadline. */
const LOOKUP_MS = 1000;

/** The records that exclude each other: of a write, of a deletion with `existed`, and of a job. */
export function recordsOf({ writeId, digest }: HeaderKey): string[] {
  return [sqlRecord.keyOf(writeId), ...[...new Set([writeId, digest])].map(functionRecord.keyOf)];
}

/** Resolves with undefined if the key is unused. Without `asksForId`, it reads only the records. */
export async function useOf(
  engine: Lookups,
  header: HeaderKey,
  deadline: Deadline,
  asksForId: boolean,
): Promise<Use | undefined> {
  for (let tries = 1; ; tries += 1) {
    const deadlineMs = Math.max(deadline.deadlineMs, LOOKUP_MS);
    const asking =
      asksForId && !engine.capabilities.forgetsAborts
        ? engine.outcome(header.key).then((known) => byId(known, header), withoutOutcome)
        : undefined;
    const looking = byRecord(engine, header, deadlineMs).then((use) => use ?? asking, failure);
    const use = await within(deadlineMs, looking);
    if (use === TIMED_OUT) return { by: "unknown", why: LATE };
    const backoffMs = retryBackoffMs(tries);
    if (!mayPass(use) || backoffMs >= deadline.patienceMs()) return use;
    await sleep(backoffMs);
  }
}

function mayPass(use: Use | undefined): boolean {
  return use?.by === "unknown" && (use.why === RUNNING || isTransient(use.why, "moment"));
}

async function byRecord(engine: Lookups, header: HeaderKey, deadlineMs: number): Promise<Use | undefined> {
  const ids = [header.digest, header.key];
  const keys = ids.flatMap((id) => [functionRecord.keyOf(id), sqlRecord.keyOf(id)]);
  const { entries } = await engine.snapshot({ keys }, { deadlineMs });
  const index = entries.findIndex(({ version }) => version !== undefined);
  const { value, version } = entries[index] ?? {};
  if (version === undefined) return undefined;
  return index % 2 === 1
    ? { by: "write", fingerprint: value, txn: version }
    : { by: "function", id: ids[index / 2] as string };
}

/** A commit under another id has a record, which is newer than the snapshot, and which the checks of the attempt will find. */
function byId(known: OutcomeAnswer, { key }: HeaderKey): Use | undefined {
  if (known.outcome === "undecided") return { by: "unknown", why: RUNNING };
  if (known.outcome === "expired" && known.wasUsed) return { by: "unknown", why: { code: "expired" } };
  return known.outcome === "committed" && known.txn === key ? { by: "id" } : undefined;
}

function withoutOutcome(error: unknown): Use | undefined {
  return lacksOnlyCoordinator(error) ? undefined : { by: "unknown", why: asAyesError(error).why };
}

/** A client whose token has prefixes gets `forbidden`, because it has no access to the records. */
function failure(thrown: unknown): Use {
  const { kind, why } = asAyesError(thrown);
  if (why.code === "closed" || (kind === "request" && why.code !== "forbidden")) throw thrown;
  return { by: "unknown", why };
}
