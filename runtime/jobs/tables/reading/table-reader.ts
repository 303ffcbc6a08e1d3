/** Reads the job table, also with a role that may not write it. */

import type { JobCounts, JobState } from "../../../api/jobs.js";
import { runScript, type Script } from "../../../participants/database/jobs/script.js";
import type { Sql } from "../../../participants/database/jobs/sql.js";
import type { JobPage, JobReader, JobRecord, Located, QueueStats, QueueStatus } from "../../job-store.js";
import type { JobScan, SummaryPage } from "../../selection/summary.js";
import type { JobDatabase } from "../job-database.js";
import { counting, findingQueues, getting, listing, listingQueues, NO_JOBS } from "./inspection.js";
import { locating } from "./locating.js";
import { countingExpiredLeases, findingBlockers, gatheringStats } from "./stats.js";
import { SummaryCursor } from "./summaries.js";

export class TableReader implements JobReader {
  readonly #database: JobDatabase;

  constructor(database: JobDatabase) {
    this.#database = database;
  }

  async get(queue: string, ids: readonly string[]): Promise<(JobRecord | undefined)[]> {
    return (await this.#read((sql) => getting(sql, queue, ids))) ?? ids.map(() => undefined);
  }

  async locate(queue: string, ids: readonly string[]): Promise<Located[]> {
    return (await this.#read((sql) => locating(sql, queue, ids))) ?? ids.map(() => ({}));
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

  /** Resolves with undefined if there are no tables: a read does not create them. */
  async #read<Result>(script: (sql: Sql) => Script<Result>): Promise<Result | undefined> {
    const home = await this.#database.findComplete();
    if (!home) return undefined;
    const { adapter, sql } = home;
    return this.#database.use(async () => runScript(script(sql), (statements) => adapter.keys.ask(statements)), home);
  }
}
