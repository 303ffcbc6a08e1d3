/** Reads the job table, also with a role that may not write it. */

import type { JobCounts, JobState } from "../../../../api/jobs.js";
import { runScript, type Script } from "../../../databases/jobs/script.js";
import type { Sql } from "../../../databases/jobs/sql.js";
import type { JobPage, JobReader, JobRecord, KeyAccess, Located, QueueStats, QueueStatus } from "../../job-store.js";
import { getJobs } from "../../keys/inspection.js";
import { locateJobs } from "../../keys/locating.js";
import type { JobScan, SummaryPage } from "../../selection/summary.js";
import type { JobDatabase, JobHome } from "../job-database.js";
import { counting, findingQueues, getting, listing, listingQueues, NO_JOBS } from "./inspection.js";
import { locating } from "./locating.js";
import { countingExpiredLeases, findingBlockers, gatheringStats } from "./stats.js";
import { SummaryCursor } from "./summaries.js";

type Lookup<Found> = (ids: readonly string[]) => Promise<Found[]>;
type Query<Result> = (sql: Sql) => Script<Result>;

export class TableReader implements JobReader {
  readonly #database: JobDatabase;
  readonly #keys: KeyAccess;

  constructor(database: JobDatabase, keys: KeyAccess) {
    this.#database = database;
    this.#keys = keys;
  }

  get(queue: string, ids: readonly string[]): Promise<(JobRecord | undefined)[]> {
    const inTable: Lookup<JobRecord | undefined> = async (some) =>
      (await this.#readById((sql) => getting(sql, queue, some))) ?? some.map(() => undefined);
    return this.#find(
      ids,
      (job) => !job,
      inTable,
      (some) => getJobs(this.#keys, queue, some),
    );
  }

  locate(queue: string, ids: readonly string[]): Promise<Located[]> {
    const inTable: Lookup<Located> = async (some) =>
      (await this.#readById((sql) => locating(sql, queue, some))) ?? some.map(() => ({}));
    return this.#find(
      ids,
      ({ newest, lease }) => !newest && !lease,
      inTable,
      (some) => locateJobs(this.#keys, queue, some),
    );
  }

  /** A saga must not take a job that has yet to be migrated for a deleted one. The job can move between two reads, so the table is read twice. */
  async #find<Found>(
    ids: readonly string[],
    isMissing: (found: Found) => boolean,
    inTable: Lookup<Found>,
    inKeys: Lookup<Found>,
  ): Promise<Found[]> {
    let found = await inTable(ids);
    if (!found.some(isMissing)) return found;
    const { hasKeyIds } = this.#database;
    if (!hasKeyIds) await this.#database.requireMigrated();
    for (const lookUp of hasKeyIds ? [inKeys, inTable] : []) {
      const missing = ids.filter((_, index) => isMissing(found[index] as Found));
      const more = missing.length > 0 ? await lookUp(missing) : [];
      found = found.map((one) => (isMissing(one) ? (more.shift() as Found) : one));
    }
    return found;
  }

  async list(queue: string, state: JobState, page: JobPage): Promise<JobRecord[]> {
    return (await this.#read((sql) => listing(sql, queue, state, page))) ?? [];
  }

  async *scan(queue: string, state: JobState, scan: JobScan): AsyncGenerator<SummaryPage> {
    const cursor = new SummaryCursor(queue, state, scan, true);
    for (;;) {
      const page = await this.#read((sql) => cursor.next(sql));
      if (!page) return;
      yield page;
    }
  }

  async queuesWith(id: string): Promise<string[]> {
    return (await this.#read((sql) => findingQueues(sql, id))) ?? [];
  }

  async blockers(queue: string, groups: readonly string[]): Promise<Map<string, string>> {
    return (await this.#read((sql) => findingBlockers(sql, queue, groups))) ?? new Map();
  }

  async expiredLeases(): Promise<Map<string, number>> {
    return (await this.#read(countingExpiredLeases)) ?? new Map();
  }

  async counts(queue: string): Promise<JobCounts> {
    return (await this.#read((sql) => counting(sql, queue))) ?? { ...NO_JOBS };
  }

  async queues(): Promise<QueueStatus[]> {
    return (await this.#read(listingQueues)) ?? [];
  }

  async stats(): Promise<QueueStats[]> {
    return (await this.#read(gatheringStats)) ?? [];
  }

  async #read<Result>(script: Query<Result>): Promise<Result | undefined> {
    return this.#readIn(await this.#database.findComplete(), script);
  }

  /** The table may lack jobs, because `#find` looks for those among the keys. */
  async #readById<Result>(script: Query<Result>): Promise<Result | undefined> {
    return this.#readIn(await this.#database.findReadable(), script);
  }

  /** Resolves with undefined if there are no tables: a read does not create them. */
  async #readIn<Result>(home: JobHome | undefined, script: Query<Result>): Promise<Result | undefined> {
    if (!home) return undefined;
    const { adapter, sql } = home;
    return this.#database.use(async () => runScript(script(sql), (statements) => adapter.keys.ask(statements)), home);
  }
}
