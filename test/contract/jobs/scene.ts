/** Two processes with a job store each, and short forms of the calls that the rules of the contract make on one queue. */

import { poll } from "../../../cli/terminal/polling.js";
import { type JobCapabilities, openJobStore } from "../../../runtime/addons/jobs/capabilities.js";
import { draftOf } from "../../../runtime/addons/jobs/job-draft.js";
import type {
  Claim,
  ClaimedJob,
  ClaimRequest,
  JobChange,
  JobRecord,
  JobStore,
  NewJob,
} from "../../../runtime/addons/jobs/job-store.js";
import { AttemptMeter } from "../../../runtime/addons/jobs/observability/attempt-meter.js";
import { JobReports } from "../../../runtime/addons/jobs/reports.js";
import { Sagas } from "../../../runtime/addons/jobs/sagas/sagas.js";
import type { JobState } from "../../../runtime/api/jobs.js";
import type { StoreTransaction } from "../../../runtime/api/store.js";
import type { FunctionResult } from "../../../runtime/api/transactions.js";
import { Outages } from "../../../runtime/diagnostics/outages.js";
import { newId } from "../../../runtime/encoding/ids.js";
import type { Engine } from "../../../runtime/engines/engine.js";
import { EngineStore } from "../../../runtime/transactions/store.js";
import type { Test } from "../../tap.js";
import { type FlatStore, flatStore } from "./flat-store.js";

export const KEEP_MS = 60_000;
export const HOUR_MS = 3_600_000;
export const FULL_POOL = "had no free connection in its pool";

export type Rules = Record<string, (t: Test, scene: Scene) => Promise<void>>;
type Process = { keys: EngineStore; store: FlatStore; open(): FlatStore };

export class Processes {
  readonly warnings: string[] = [];
  readonly all: Process[];
  readonly hasOwnStore: boolean;
  readonly #stores: JobStore[] = [];

  constructor(engines: readonly Engine[], usesKeys: boolean) {
    const outages = new Outages((message) => this.warnings.push(message));
    this.hasOwnStore = engines.some(({ capabilities }) => "jobStore" in capabilities);
    this.all = engines.map((engine) => {
      const capabilities: JobCapabilities = engine.capabilities;
      if (usesKeys) delete capabilities.jobStore;
      const keys = new EngineStore(engine, { log: ({ says }) => void this.warnings.push(says) });
      const open = (): FlatStore => {
        const store = openJobStore(capabilities, keys, outages);
        this.#stores.push(store);
        return flatStore({
          store,
          sagas: new Sagas(store, keys, outages, new JobReports(undefined, new AttemptMeter())),
          internal: keys.jobs.internal,
          stats: keys.jobs.stats,
          keepMsOf: (queue) => keys.jobs.keepMsOf(queue),
        });
      };
      return { keys, store: flatStore(keys.jobs), open };
    });
  }

  async close(): Promise<void> {
    for (const store of this.#stores) await store.close();
    for (const { keys } of this.all) await keys.close();
  }
}

let queues = 0;

export class Scene {
  readonly queue = `queue-${++queues}`;
  readonly store: FlatStore;
  readonly other: FlatStore;
  readonly keys: EngineStore;
  readonly #processes: readonly [Process, Process];
  readonly #warnings: string[];

  constructor({ all, warnings }: Processes) {
    this.#warnings = warnings;
    this.#processes = all as [Process, Process];
    const [first, second] = this.#processes;
    this.store = first.store;
    this.other = second.store;
    this.keys = first.keys;
  }

  /** Ends a rule that has filled the pools on purpose. Background work that has waited ten seconds for a connection is right to warn. */
  forgetFullPools(): void {
    const others = this.#warnings.filter((warning) => !warning.includes(FULL_POOL));
    this.#warnings.splice(0, this.#warnings.length, ...others);
  }

  /** The store of a process that has just started. */
  fresh(): FlatStore {
    return this.#processes[1].open();
  }

  job(data: unknown, options: Partial<NewJob> = {}): NewJob {
    const encoded = data instanceof Uint8Array ? data : JSON.stringify(data);
    const defaults = { replace: false, priority: 0, group: undefined, delayMs: undefined, at: undefined };
    return { queue: this.queue, id: newId(), isNamed: "id" in options, data: encoded, ...defaults, ...options };
  }

  /** Resolves with the id. */
  async send(data: unknown, options?: Partial<NewJob>): Promise<string> {
    const job = this.job(data, options);
    const result = await this.store.send(job);
    if (result.outcome !== "committed") throw new Error(`the job was not sent: ${JSON.stringify(result)}`);
    return job.id;
  }

  /** Commits the changes in a transaction function of one of the two processes, after `work`. */
  write(
    changes: readonly JobChange[],
    work?: (t: StoreTransaction) => unknown,
    process: 0 | 1 = 0,
  ): Promise<FunctionResult<void>> {
    const { keys } = this.#processes[process];
    const run = async (t: StoreTransaction): Promise<void> => {
      await work?.(t);
      for (const change of changes) draftOf(t).add(change);
    };
    return keys.transaction(run, { deadlineMs: 60_000 });
  }

  sending(data: unknown, options?: Partial<NewJob>): JobChange {
    return { kind: "send", job: this.job(data, options) };
  }

  request(options: Partial<ClaimRequest> = {}, store: FlatStore = this.store): Promise<Claim> {
    return store.claim({
      queue: this.queue,
      limit: 10,
      leaseMs: 60_000,
      isRenewed: true,
      allowsSuspects: true,
      ...options,
    });
  }

  async claim(options?: Partial<ClaimRequest>, store?: FlatStore): Promise<ClaimedJob[]> {
    return (await this.request(options, store)).jobs;
  }

  /** Waits until a job can be claimed. */
  async claimOne(options?: Partial<ClaimRequest>, store?: FlatStore): Promise<ClaimedJob> {
    const [job] = await poll(
      () => this.claim({ limit: 1, ...options }, store),
      (jobs) => jobs.length > 0,
    );
    if (!job) throw new Error("no job could be claimed");
    return job;
  }

  /** Claims and completes jobs until none is due. Resolves with their data. */
  async drain(limit = 1): Promise<unknown[]> {
    const all: unknown[] = [];
    for (let jobs = await this.claim({ limit }); jobs.length > 0; jobs = await this.claim({ limit })) {
      all.push(...dataOf(jobs));
      await this.complete(...jobs);
    }
    return all;
  }

  complete(...jobs: readonly ClaimedJob[]): Promise<boolean[]> {
    return this.store.finish(jobs.map((job) => ({ kind: "done", job, result: undefined, keepMs: KEEP_MS })));
  }

  async fail(job: ClaimedJob, retryMs?: number, error = "it broke"): Promise<boolean | undefined> {
    return (await this.store.finish([{ kind: "failed", job, error, retryMs, keepMs: KEEP_MS }]))[0];
  }

  /** Reads in the other process. */
  async get(id: string): Promise<JobRecord | undefined> {
    return (await this.other.get(this.queue, [id]))[0];
  }

  async list(state: JobState, limit = 100, offset = 0): Promise<unknown[]> {
    return dataOf(await this.other.list(this.queue, state, { limit, offset }));
  }

  /** The counts that are not zero. */
  async counts(): Promise<Record<string, number>> {
    return Object.fromEntries(Object.entries(await this.other.counts(this.queue)).filter(([, count]) => count !== 0));
  }
}

export function dataOf(jobs: readonly Pick<ClaimedJob, "data">[]): unknown[] {
  return jobs.map(({ data }) => (typeof data === "string" ? JSON.parse(data) : data));
}

export function numbers(count: number): number[] {
  return Array.from({ length: count }, (_, number) => number);
}
