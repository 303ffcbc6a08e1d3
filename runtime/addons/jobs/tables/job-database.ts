/** The database that holds the job tables: finds or creates them, runs statements there, and turns the driver's errors into ours. */

import { setTimeout as sleep } from "node:timers/promises";
import { AyesError } from "../../../api/errors.js";
import { within } from "../../../async/deadline.js";
import { Lazy } from "../../../async/lazy.js";
import { SingleFlight } from "../../../async/single-flight.js";
import { isPoolClosed, poolClosed, refusalOf } from "../../../participants/branch-errors.js";
import type { Coordinator } from "../../../participants/coordinator.js";
import { reasonIn } from "../../../participants/error-causes.js";
import { factsOf, namedError } from "../../../participants/error-labels.js";
import type { Member } from "../../../participants/member.js";
import { type Fragment, q } from "../../../participants/sql-branch/fragment.js";
import type { Ask, Row } from "../../../participants/sql-branch/key-branch.js";
import type { DecidingAdapter, KeyTables } from "../../databases/adapter.js";
import type { Script } from "../../databases/jobs/script.js";
import { type Sql, sqlOf } from "../../databases/jobs/sql.js";
import type { JobChange } from "../job-store.js";
import { addColumns } from "../migrations/added-columns.js";
import type { KeysToTable } from "../migrations/keys-to-table.js";
import { hasKeyIds } from "./key-jobs.js";

/** How often a statement is attempted when it meets a deadlock, a lock timeout or a serialization failure. */
const ATTEMPTS = 4;
const BACKOFF_MS = 20;
/** How long the answer to whether ids are stored as keys is trusted. It is checked again after half of that time. */
const KEY_IDS_MS = 10_000;
/** How long the start of an application waits for the tables and their migration. */
const START_MS = 5000;
const MIGRATE =
  "have the owner of the schema run `ayes migrate --url URL --grant ROLE`, with the role of this application";
const UNMIGRATED = "some jobs of this database are still stored as keys, and would be left out. Nothing was changed";
const MOVE = "run `ayes migrate --url URL` until it reports no running jobs, and then try again";
const DENIED = "this role may not read the table ayes_jobs, so its jobs would be left out. Nothing was changed";

export type JobHome = { member: Member; adapter: DecidingAdapter<unknown>; place: string; sql: Sql };
export type JobScript<Result> = (sql: Sql, home: JobHome) => Script<Result>;

export type CommitListener = (changes: readonly JobChange[]) => void;

type KeyHome = { member: Member; tables: KeyTables };

/** Finds the database that holds the keys, because that database holds the jobs too. The SQL engine implements it. */
type KeyHomes = {
  readonly isLazy: boolean;
  readonly isReadOnly: boolean;
  readonly found: KeyHome | undefined;
  readonly expected: KeyHome;
  afterCreation?(home: KeyHome): Promise<unknown>;
  find(): Promise<KeyHome>;
  findExisting(): Promise<KeyHome | undefined>;
};

export class JobDatabase {
  /** Throws `closed` once the engine is closed. */
  readonly requireOpen: () => void;
  /** The job store sets it, because a migration commits transaction functions. */
  migration: Pick<KeysToTable, "isNeeded" | "catchUp" | "wake"> | undefined;
  /** The engine calls them with the changes that a transaction function has committed. */
  readonly commitListeners = new Set<CommitListener>();
  readonly #coordinator: Coordinator;
  readonly #homes: KeyHomes;
  readonly #opening = new Lazy(() => this.#open());
  readonly #upgrading = new SingleFlight<JobHome>();
  #home: JobHome | undefined;
  #target: JobHome | undefined;
  /** Whether this role or this server has turned out not to allow the tables or their columns. */
  #isRefused = false;
  #isComplete = false;
  #readable: JobHome | undefined;
  #hasKeyIds = false;
  /** When the latest check began, and when the latest check that has an answer did. */
  #keyIdsCheckedAt = 0;
  #keyIdsKnownAt = 0;

  constructor(coordinator: Coordinator, homes: KeyHomes, requireOpen: () => void) {
    this.requireOpen = requireOpen;
    this.#coordinator = coordinator;
    this.#homes = homes;
    // Otherwise a first transaction that reads a key and sends a job would be retried. The first use of jobs reports a failure.
    homes.afterCreation = (home) => this.#findOrCreate(home).catch(() => undefined);
  }

  /** Present once the tables are ready, and the jobs have been migrated. */
  get home(): JobHome | undefined {
    return this.#home;
  }

  /** Like `home`, but also present during the migration, whose commits need the tables. */
  get target(): JobHome | undefined {
    return this.#target;
  }

  /** The database that holds the jobs or is going to, known without waiting. */
  get expected(): Pick<JobHome, "member" | "adapter"> & { hasKeyTables: boolean } {
    const { member } = this.#homes.expected;
    return { member, adapter: adapterOf(member), hasKeyTables: this.#homes.found !== undefined };
  }

  /** Whether hidden keys may hold ids, as they do for a day after an upgrade or an import. A use refreshes the answer in the background. */
  get hasKeyIds(): boolean {
    if (!this.#home) return this.#hasKeyIds;
    const now = performance.now();
    if (now - this.#keyIdsCheckedAt > KEY_IDS_MS / 2) {
      // The send that asks reports a database that is unavailable.
      this.#checkKeyIds(this.#home).catch(() => undefined);
    }
    return this.#hasKeyIds || now - this.#keyIdsKnownAt > KEY_IDS_MS;
  }

  /** A send in the application's transaction could not find the tables later, if that transaction has the pool's last connection. */
  async start(): Promise<void> {
    if (!this.#homes.found) return;
    await within(START_MS, this.findExisting()).catch((error: unknown) => {
      // The first use of jobs reports any other failure.
      if (this.#isRefused) throw error;
    });
  }

  /** Finds or creates the tables. Rejects with `invalid` if this role or this server cannot have them. */
  async open(): Promise<JobHome> {
    this.requireOpen();
    return this.#home ?? this.#opening.get();
  }

  /** Like `open`, but resolves with undefined where that would create tables that no stored job needs. */
  async findExisting(): Promise<JobHome | undefined> {
    this.requireOpen();
    if (this.#home) return this.#home;
    const found = this.#homes.found ?? (await this.#homes.findExisting());
    const home = found && (await this.#explaining(found.member, () => this.#find(found)));
    return home ?? (found && !this.#homes.isLazy && (await this.migration?.isNeeded()) ? this.open() : undefined);
  }

  /** Like `findReadable`, for callers that read only the table. */
  async findComplete(): Promise<JobHome | undefined> {
    const home = await this.findReadable();
    await this.requireMigrated();
    return home;
  }

  /** Follows `findReadable`. A command migrates nothing, so it rejects while the table lacks jobs that are stored as keys. */
  async requireMigrated(): Promise<void> {
    if (this.#isComplete || !this.#homes.isLazy || !this.#homes.found) return;
    if (await this.migration?.isNeeded())
      throw new AyesError("invalid", UNMIGRATED, { next: (this.#home ?? this.#readable) ? MOVE : MIGRATE });
    this.#isComplete = true;
  }

  /** Like `findExisting`, but also for a role that may only read the jobs. */
  async findReadable(): Promise<JobHome | undefined> {
    const home = (await this.findExisting()) ?? this.#readable;
    const { found, isReadOnly } = this.#homes;
    if (home || !found) return home;
    return this.#explaining(found.member, async () => {
      const candidate = await homeIn(found);
      const { jobs } = candidate.adapter;
      // A database without roles has no `readAccess`.
      const access =
        (await jobs.readAccess?.(candidate.place)) ?? (isReadOnly && (await jobs.find(candidate.place)) && "granted");
      // MariaDB and MySQL also deny a table that does not exist, which only a migration can grant.
      if (access === "denied")
        throw new AyesError("invalid", DENIED, { next: `grant it SELECT on ayes_jobs, or ${MIGRATE}` });
      if (access !== "granted") return undefined;
      await this.#examineReadable(candidate);
      this.#readable = candidate;
      return candidate;
    });
  }

  async #examineReadable(home: JobHome): Promise<void> {
    const { adapter, member, sql } = home;
    await this.#requireColumns(home, false);
    await adapter.keys.ask(sql.onPrimary(q`select 1 as one from ${sql.leases} where 1 = 0`)).catch((error: unknown) => {
      if (this.#coordinator.explain(member.name, error)?.code === "unavailable") throw error;
      sql.mayReadLeases = false;
    });
  }

  /** Runs work in the database, and retries it after a conflict. */
  async use<Result>(work: (home: JobHome) => Promise<Result>, known = this.#home): Promise<Result> {
    const home = known ?? (await this.open());
    for (let attempt = 1; ; attempt += 1) {
      this.requireOpen();
      try {
        return await work(home);
      } catch (thrown) {
        const error = this.explain(home.member, thrown);
        if (error.code !== "conflict" || attempt === ATTEMPTS) throw error;
      }
      await sleep(Math.random() * BACKOFF_MS);
    }
  }

  /** Runs one query on the primary. `ask` is another connection than one of the pool. */
  read(query: (sql: Sql) => Fragment, ask?: Ask): Promise<readonly Row[]> {
    return this.use(({ adapter, sql }) => {
      const statements = sql.onPrimary(query(sql));
      return ask ? ask(statements) : adapter.keys.ask(statements);
    });
  }

  /** Commits a script of one statement in one round trip. Returns undefined where the database needs `transaction` for it. */
  autocommit<Result>(script: JobScript<Result>): Promise<Result> | undefined {
    const run = this.#home?.adapter.jobs.autocommit;
    return run && this.use((home) => run(() => script(home.sql, home)));
  }

  /** A connection that is lost during the commit leaves the outcome unknown, so the script is not repeated then. */
  transaction<Result>(script: JobScript<Result>): Promise<Result> {
    return this.use(async (home) => {
      const { adapter, member, sql } = home;
      let isCommitting = false;
      try {
        return await adapter.jobs.transaction(function* () {
          if (isCommitting) throw new AyesError("unavailable", "the connection was lost");
          const result = yield* script(sql, home);
          isCommitting = true;
          return result;
        });
      } catch (thrown) {
        if (!isCommitting || this.explain(member, thrown).code === "conflict") throw thrown;
        throw new AyesError("timeout", `${member.label} did not confirm the commit: ${factsOf(thrown)}`, {
          next: "the change may have been written. It is safe to repeat the call",
        });
      }
    });
  }

  explain({ name, label }: Member, error: unknown): AyesError {
    if (isPoolClosed(error)) return poolClosed(label);
    const own = error instanceof AyesError && error.code !== "unavailable";
    if (own) return namedError(label, error);
    const why = this.#coordinator.explain(name, error) ?? refusalOf(error, label, undefined);
    const { code, detail, ...about } = why;
    return new AyesError(code, detail, about);
  }

  async #explaining<Result>(member: Member, work: () => Promise<Result>): Promise<Result> {
    try {
      return await work();
    } catch (error) {
      throw this.explain(member, error);
    }
  }

  async #open(): Promise<JobHome> {
    if (this.#homes.isReadOnly) throw new AyesError("forbidden", "jobs cannot be changed in read-only mode");
    const found = await this.#homes.find().catch((error: unknown) => {
      throw error instanceof AyesError ? error : this.explain(this.#homes.expected.member, error);
    });
    return this.#findOrCreate(found);
  }

  #findOrCreate(found: KeyHome): Promise<JobHome> {
    return this.#explaining(found.member, async () => (await this.#find(found)) ?? (await this.#create(found)));
  }

  async #find(found: KeyHome): Promise<JobHome | undefined> {
    if (this.#home || this.#homes.isReadOnly) return this.#home;
    const home = await homeIn(found);
    if (!(await home.adapter.jobs.find(home.place))) return undefined;
    return this.#upgrading.run(() => this.#upgrade(home));
  }

  /** A command alters no table and moves no job. Key tables that are still being created hold no jobs. */
  async #upgrade(home: JobHome): Promise<JobHome> {
    const { isLazy, found } = this.#homes;
    await this.#requireColumns(home, !isLazy);
    this.#target ??= home;
    if (found && !isLazy) await this.migration?.catchUp();
    await this.#checkKeyIds(home);
    this.#home = this.#target;
    return this.#home;
  }

  async #requireColumns(home: JobHome, mayAlter: boolean): Promise<void> {
    const { missing, failure } = await addColumns(home, mayAlter);
    if (missing.length === 0) return;
    if (failure !== undefined && this.#coordinator.explain(home.member.name, failure)) throw failure;
    const reason = failure === undefined ? "" : `, and Ayes could not add them: ${reasonIn(failure)}`;
    throw this.#refuse(`the table ayes_jobs lacks the columns ${missing.join(", ")}${reason}`);
  }

  async #create(found: KeyHome): Promise<JobHome> {
    const { member, tables } = found;
    const failure = await adapterOf(member)
      .jobs.create(await tables.make())
      .catch((error: unknown) => error);
    // Another process may have been faster.
    const home = await this.#find(found);
    if (home) return home;
    this.#isRefused = failure instanceof AyesError && failure.code === "invalid";
    if (failure instanceof AyesError || this.#coordinator.explain(member.name, failure)) throw failure;
    const detail =
      failure === undefined
        ? "the database has tables for jobs, but this role may not use them"
        : `the database has no tables for jobs, and Ayes could not create them: ${reasonIn(failure)}`;
    throw this.#refuse(detail);
  }

  #refuse(detail: string): AyesError {
    this.#isRefused = true;
    return new AyesError("invalid", detail, { next: MIGRATE });
  }

  async #checkKeyIds({ adapter, sql }: JobHome): Promise<void> {
    const startedAt = performance.now();
    this.#keyIdsCheckedAt = startedAt;
    this.#hasKeyIds = (await adapter.keys.ask(sql.onPrimary(hasKeyIds(sql)))).length > 0;
    this.#keyIdsKnownAt = startedAt;
  }
}

async function homeIn({ member, tables }: KeyHome): Promise<JobHome> {
  const adapter = adapterOf(member);
  const place = await tables.make();
  return { member, adapter, place, sql: sqlOf(tables.dialect, adapter.jobs.dialect, place) };
}

/** A member that holds the keys has a built-in adapter. */
function adapterOf({ decider }: Member): DecidingAdapter<unknown> {
  return decider as DecidingAdapter<unknown>;
}
