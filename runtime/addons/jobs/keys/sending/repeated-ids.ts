/** Finds sends that repeat the generated id of an unfinished job. Such a job may have no data key, by which other ids deduplicate. */

import { LIMITS } from "../../../../api/limits.js";
import type { JobChange, KeyAccess, NewJob } from "../../job-store.js";
import { chunksOf, scannerOf } from "../../key-requests.js";
import type { KeyTransaction } from "../groups.js";
import { failedKey, generatedAt, indexKey, runningKey, waitingKey } from "../layout.js";
import { JobLookup } from "../lookup.js";

const KEYS_PER_JOB = 4;

/** The first reads do not count towards the limits of the transaction, because applications choose ids of the same form. */
export async function repeatedSends(
  t: KeyTransaction,
  keys: Pick<KeyAccess, "snapshot">,
  changes: readonly JobChange[],
): Promise<ReadonlySet<JobChange>> {
  const scanner = scannerOf(t, keys);
  const sends = changes.filter((change) => change.kind === "send");
  const generated = new Set(sends.flatMap(({ job }) => (job.isNamed ? [] : `${job.queue} ${job.id}`)));
  const named = sends.filter(({ job }) => job.isNamed && !job.replace && generatedAt(job.id) !== undefined);
  const repeated = new Set(named.filter(({ job }) => generated.has(`${job.queue} ${job.id}`)));
  // The id of a job that this transaction ends is free again.
  const ended = new Set(changes.map((one) => (one.kind === "cancel" ? one.id : one.kind === "done" && one.job.id)));
  const candidates = named.filter(({ job }) => !ended.has(job.id));
  for (const some of chunksOf(candidates, Math.floor(LIMITS.readKeys / KEYS_PER_JOB))) {
    const { entries } = await scanner.snapshot({ keys: some.flatMap(({ job }) => tracesOf(job)) });
    for (const [index, change] of some.entries()) {
      const traces = entries.slice(index * KEYS_PER_JOB, (index + 1) * KEYS_PER_JOB);
      if (traces.every(({ value }) => value === undefined)) continue;
      const { queued, running, replacement } = await new JobLookup(t, scanner, change.job.queue, change.job.id).find(
        false,
      );
      // A send finds a cancelled job that is still running by its data key, and then follows it.
      const canFollow = running?.row.isCancelled && running.row.data === undefined;
      if (queued ?? replacement ?? (running && !canFollow)) repeated.add(change);
    }
  }
  for (const change of named) change.job.isDuplicate = repeated.has(change);
  return repeated;
}

function tracesOf({ queue, id }: NewJob): string[] {
  const plain = waitingKey(queue, id, { sentAt: generatedAt(id) ?? 0 });
  return [plain, ...[runningKey, failedKey, indexKey].map((keyOf) => keyOf(queue, id))];
}
