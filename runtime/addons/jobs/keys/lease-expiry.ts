/**
 * Finds the expired leases of a queue. A worker compares no clocks: a lease has expired when the worker has seen no heartbeat for the
 * length of the lease. A process that has not been watching relies on the time to live of the heartbeat's key instead.
 */

import type { ClaimedJob, Expired, KeyAccess } from "../job-store.js";
import { entriesOf, readAll } from "../key-requests.js";
import type { Heartbeats } from "./heartbeat.js";
import { allOf, idIn, type RunningRow, signKey } from "./layout.js";
import { type LeasedJob, leasedJob } from "./rows.js";

const POLL_MS = 2000;
const IDLE_POLL_MS = 30_000;
/** Each request for tickets asks for expired leases. Beyond this many leases, a poll that finds none counts for a millisecond per lease. */
const MANY_LEASES = 200;

/** The last heartbeat that was seen for a lease, and how long there has been no other. */
type Observation = { heartbeat: string | undefined; silentMs: number };

export class LeaseMonitor {
  readonly #keys: KeyAccess;
  readonly #heartbeats: Heartbeats;
  readonly #queue: string;
  #observations = new Map<string, Observation>();
  #polledAt = performance.now();
  /** Whether a job was claimed since the latest poll began, and whether the caller is going to poll again soon. */
  #hasClaims = false;
  #pollsSoon = false;
  #hasPaused = false;
  #restsUntil = 0;

  constructor(keys: KeyAccess, heartbeats: Heartbeats, queue: string) {
    this.#keys = keys;
    this.#heartbeats = heartbeats;
    this.#queue = queue;
  }

  /** Whether the last poll has found leases. They can expire only if the next poll compares them with that one. */
  get hasLeases(): boolean {
    return this.#observations.size > 0;
  }

  /** Notes that some process may have claimed a job. Returns whether the caller of `expired` must be notified. */
  noteClaim(): boolean {
    this.#hasClaims = true;
    return !this.#pollsSoon;
  }

  /** Notes that the polls have stopped for some time, as they do between two calls of `drain`. */
  pause(): void {
    this.#hasPaused = true;
  }

  /** `isWatching` is set for a worker, which polls all the time. After an outage it gives the others time for a heartbeat. */
  async expired(isHeld: (job: ClaimedJob) => boolean, isWatching: boolean): Promise<Expired> {
    const restMs = this.#restsUntil - performance.now();
    if (restMs > 0 && !this.#hasPaused) return { jobs: [], nextMs: Math.ceil(restMs) };
    const hadClaims = this.#hasClaims;
    this.#hasClaims = false;
    this.#pollsSoon = true;
    const { running, shortestMs } = await this.#running(isHeld);
    const names = [...new Set(running.flatMap((job) => heartbeatOf(job) ?? []))];
    const versions = new Map(
      (await readAll(this.#keys, names.map(signKey))).map(({ version }, n) => [names[n], version]),
    );
    const now = performance.now();
    // A long gap means that this process was suspended or the engine was down, and the other workers may have been affected too.
    const passedMs = Math.min(now - this.#polledAt, 2 * POLL_MS);
    this.#polledAt = now;
    const isContinuous = isWatching && !this.#hasPaused;
    this.#hasPaused = false;
    const earlier = this.#observations;
    this.#observations = new Map();
    let nextMs = Math.min(POLL_MS, shortestMs / 4);
    const jobs = running.filter((job) => {
      const before = earlier.get(job.lease + job.id);
      const version = versions.get(heartbeatOf(job));
      const { silentMs } = this.#observe(job, before, version, passedMs);
      const trustsExpiry = !before || !isContinuous || job.row.timer !== undefined;
      if (silentMs >= job.leaseMs || (trustsExpiry && version === undefined && isOverdue(job))) return true;
      nextMs = Math.min(nextMs, job.leaseMs - silentMs);
      return false;
    });
    this.#restsUntil = running.length > MANY_LEASES && jobs.length === 0 ? now + Math.min(nextMs, running.length) : 0;
    this.#pollsSoon = hadClaims || this.#hasClaims || running.length > 0;
    return { jobs, nextMs: this.#pollsSoon ? Math.ceil(nextMs) : IDLE_POLL_MS };
  }

  #observe(
    job: LeasedJob,
    before: Observation | undefined,
    version: string | undefined,
    passedMs: number,
  ): Observation {
    // The heartbeats of this process do not vouch for a job that it does not hold, such as one whose claim got no response.
    const heartbeat = this.#heartbeats.isOwn(job.row.program ?? "") ? undefined : (version ?? before?.heartbeat);
    const observation = {
      heartbeat,
      silentMs: before && before.heartbeat === heartbeat ? before.silentMs + passedMs : 0,
    };
    this.#observations.set(job.lease + job.id, observation);
    return observation;
  }

  /** The running jobs that this process does not hold, and the shortest lease of all running jobs. */
  async #running(isHeld: (job: ClaimedJob) => boolean): Promise<{ running: LeasedJob[]; shortestMs: number }> {
    const running: LeasedJob[] = [];
    let shortestMs = Number.POSITIVE_INFINITY;
    const prefix = allOf("running", this.#queue);
    for await (const { key, value, version } of entriesOf<RunningRow>(this.#keys, { prefix })) {
      const job = leasedJob(this.#queue, idIn(key), value, version);
      shortestMs = Math.min(shortestMs, job.leaseMs);
      if (!isHeld(job)) running.push(job);
    }
    return { running, shortestMs };
  }
}

function heartbeatOf({ row }: LeasedJob): string | undefined {
  return row.program ?? row.timer;
}

/** A missing heartbeat is not enough: a claim does not rewrite a recent heartbeat, which can then expire before the lease does. */
function isOverdue({ row, leaseMs }: LeasedJob): boolean {
  return row.since + leaseMs <= Date.now();
}
