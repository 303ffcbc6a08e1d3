/** Renews leases. The jobs that a process runs for one queue share a heartbeat: a key that is written again and again. */

import { AyesError } from "../../../api/errors.js";
import { LIMITS } from "../../../api/limits.js";
import { eachOf } from "../../../async/each-of.js";
import { newId, newProgram } from "../../../encoding/ids.js";
import { workerOf } from "../claim.js";
import type { ClaimedJob, ClaimRequest, KeyAccess, LeaseState } from "../job-store.js";
import { chunksOf, readAll } from "../key-requests.js";
import { type RunningRow, renewalKey, runningKey, signKey } from "./layout.js";
import { type KeyWrite, type LeasedJob, leasedJob, put } from "./rows.js";

/** How far the clocks of the processes may differ where they decide when a key expires. */
export const CLOCK_SKEW_MS = 60_000;
/** Each heartbeat has two keys. */
const HEARTBEATS_PER_COMMIT = 50;
const RENEWAL_KEPT_MS = 7 * 86_400_000;
const CONCURRENCY = 4;

/** `writtenAt` is when its latest successful write began, by `performance.now()`. */
type Heartbeat = { name: string; leaseMs: number; writtenAt: number };

/** What a worker tells its dispatcher about the leases that it wants. */
export type LeaseTerms = {
  /** The worker names the leases itself, so that it can find them if the response to its claim is lost. */
  lease: string;
  leaseMs: number;
  worker: string;
  heartbeat: string;
  isRenewed: boolean;
  /** Set if the claim must write the heartbeat, with this value. */
  beat?: number | undefined;
};

/** The fields that a claim adds to the row of a job. */
export function leaseFields({ lease, leaseMs, worker, heartbeat, isRenewed }: LeaseTerms): Partial<RunningRow> {
  return { worker, [isRenewed ? "program" : "timer"]: heartbeat, limitMs: leaseMs, lease };
}

export function heartbeatWrite(
  keys: Pick<KeyAccess, "expiresByClientClocks">,
  { heartbeat, leaseMs, isRenewed, beat = 0 }: Omit<LeaseTerms, "lease" | "worker">,
): KeyWrite {
  return put(signKey(heartbeat), beat, leaseMs + (isRenewed && keys.expiresByClientClocks ? CLOCK_SKEW_MS : 0));
}

export class Heartbeats {
  readonly #keys: KeyAccess;
  readonly #process = newProgram();
  readonly #heartbeats = new Map<string, Heartbeat>();
  #count = 0;

  constructor(keys: KeyAccess) {
    this.#keys = keys;
  }

  isOwn(name: string): boolean {
    return name.startsWith(this.#process);
  }

  /** A claim writes the heartbeat unless it is recent, so that a missing key always means an expired lease. */
  termsOf(request: ClaimRequest): { terms: LeaseTerms; committed(): void } {
    const { queue, leaseMs, isRenewed } = request;
    const terms = { lease: newId(), leaseMs, worker: workerOf(request), isRenewed };
    if (!isRenewed) return { terms: { ...terms, heartbeat: newProgram(), beat: 0 }, committed: () => undefined };
    const heartbeat = this.#heartbeatOf(queue, leaseMs);
    const now = performance.now();
    const isRecent = now - heartbeat.writtenAt < leaseMs / 2;
    return {
      terms: { ...terms, heartbeat: heartbeat.name, beat: isRecent ? undefined : ++this.#count },
      committed: () => {
        if (!isRecent) heartbeat.writtenAt = now;
      },
    };
  }

  async renew(jobs: readonly ClaimedJob[]): Promise<LeaseState[]> {
    const renewed = jobs.filter((job) => (job as LeasedJob).row.program !== undefined);
    const heartbeats = new Set(renewed.map(({ queue, leaseMs }) => this.#heartbeatOf(queue, leaseMs)));
    await eachOf(chunksOf([...heartbeats], HEARTBEATS_PER_COMMIT), CONCURRENCY, (some) => this.#write(some));
    const rows = await readAll(
      this.#keys,
      jobs.map(({ queue, id }) => runningKey(queue, id)),
    );
    return jobs.map(({ queue, id, lease }, index) => {
      const { value, version } = rows[index] ?? {};
      if (version === undefined || leasedJob(queue, id, value as RunningRow, version).lease !== lease) return "lost";
      return (value as RunningRow).isCancelled ? "cancelled" : "held";
    });
  }

  async #write(heartbeats: readonly Heartbeat[]): Promise<void> {
    const startedAt = performance.now();
    const deadlineMs = Math.min(LIMITS.deadlineMs, Math.max(2000, ...heartbeats.map(({ leaseMs }) => leaseMs >> 2)));
    const result = await this.#keys.transact(
      heartbeats.flatMap((heartbeat) => [
        this.#writeOf(heartbeat),
        put(renewalKey(heartbeat.name), Date.now() + heartbeat.leaseMs, RENEWAL_KEPT_MS),
      ]),
      { deadlineMs },
    );
    if (result.outcome !== "committed") throw AyesError.ofResult(result);
    for (const heartbeat of heartbeats) heartbeat.writtenAt = startedAt;
  }

  #writeOf({ name, leaseMs }: Heartbeat): KeyWrite {
    return heartbeatWrite(this.#keys, { heartbeat: name, leaseMs, isRenewed: true, beat: ++this.#count });
  }

  #heartbeatOf(queue: string, leaseMs: number): Heartbeat {
    const key = `${queue} ${leaseMs}`;
    const name = this.#process + this.#heartbeats.size;
    return this.#heartbeats.getOrInsertComputed(key, () => ({ name, leaseMs, writtenAt: Number.NEGATIVE_INFINITY }));
  }
}
