/** Sends the job of a request that has the header `Idempotency-Key`. */

import { Hash } from "../../../../../actors/data/hash.js";
import type { JobRecord, NewJob } from "../../../../addons/jobs/job-store.js";
import { jobsIn } from "../../../../addons/jobs/jobs.js";
import { sentKey } from "../../../../addons/jobs/keys/layout.js";
import { checkNewJob } from "../../../../addons/jobs/validation.js";
import type { ReturningCluster } from "../../../../api/cluster/cluster.js";
import type { SendOptions } from "../../../../api/jobs.js";
import type { Value } from "../../../../api/operations.js";
import type { FunctionResult } from "../../../../api/transactions.js";
import { type HeaderKey, idReused } from "../../../../engines/idempotency.js";
import { writesFrom } from "../../../../transactions/store.js";

/** Resolves with the id of the job. With a token, that is a part of the digest, so that it differs from the id of the record. */
export async function sendOnce(
  cluster: ReturningCluster,
  header: HeaderKey,
  queue: string,
  data: Value,
  options: SendOptions,
): Promise<FunctionResult<string>> {
  const { key, writeId, digest } = header;
  const id = writeId === key ? key : digest.slice(0, 32);
  const call = fingerprintOf(checkNewJob(queue, data, { ...options, id }));
  const earlier = await earlierJob(cluster, queue, [id, key]);
  const result = await writesFrom(cluster, { header: { ...header, call } }).transaction(
    (t) => {
      if (earlier && (earlier.call ?? call) !== call) throw idReused(key);
      return earlier?.id ?? t.send(queue, data, { ...options, id });
    },
    { id: key },
  );
  // A function of 0.11.0 with the key as its id has stored a result that names no call.
  if (result.outcome === "committed" && result.value !== id && result.value !== key) throw idReused(key);
  return result;
}

/** A job can outlive the record of its key, or have the key as its own id. A queue keeps an id for longer than the data of its job. */
async function earlierJob(
  cluster: ReturningCluster,
  queue: string,
  ids: readonly [own: string, key: string],
): Promise<{ id: string; call?: number } | undefined> {
  const { reader } = jobsIn(cluster).store;
  const [own, key] = ids;
  const job = (await reader.get(queue, [...new Set(ids)])).find((one) => one !== undefined);
  if (job) return { id: job.id, call: fingerprintOf({ ...job, queue }) };
  // The queue itself drops a send whose id it still keeps.
  if (own === key) return undefined;
  const [[located], sent] = await Promise.all([reader.locate(queue, [key]), cluster.get(sentKey(queue, key))]);
  return located?.newest || sent.version ? { id: key } : undefined;
}

/** A retry may compute its delay again, and may write the fields of its data in another order. */
function fingerprintOf({ queue, group = "", data }: Pick<NewJob, "queue" | "data"> & Pick<JobRecord, "group">): number {
  const sorted = (_: string, value: unknown): unknown =>
    value && typeof value === "object" && !Array.isArray(value)
      ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
      : value;
  const content = typeof data === "string" ? JSON.stringify(JSON.parse(data), sorted) : data;
  return new Hash().text(queue).text(group).value(content).digest();
}
