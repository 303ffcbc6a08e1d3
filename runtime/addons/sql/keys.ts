/** The keys of the SQL engine: reads, commits and changes in the database that holds them. */

import { setTimeout as sleep } from "node:timers/promises";
import { isOwnKey } from "../../../actors/data/key-order.js";
import { lifetimeOf } from "../../../actors/data/operations.js";
import type { Key } from "../../../actors/transaction.js";
import { AyesError, asAyesError, isTransient, reasonOf, type Why } from "../../api/errors.js";
import type { OutcomeAnswer, Result } from "../../api/operations.js";
import type { ChangesPage } from "../../api/watches.js";
import { CANCELLED, commitUnlessAborted } from "../../async/abort-signals.js";
import { Deadline, TIMED_OUT, within } from "../../async/deadline.js";
import { Lazy } from "../../async/lazy.js";
import { hiddenKey } from "../../encoding/hidden-keys.js";
import { timeOf } from "../../encoding/ids.js";
import { markOf } from "../../encoding/positions.js";
import { commitDecidedByDatabase } from "../../engines/commit/database-decides.js";
import type { CopiedEntry } from "../../engines/engine.js";
import type { FileTransaction } from "../../engines/files/vote.js";
import { idReused, onceOf, type Request, sqlRecord } from "../../engines/idempotency.js";
import { retryBackoffMs } from "../../engines/retries.js";
import { alreadyEnded } from "../../participants/branch-errors.js";
import type { KeysInBranch } from "../../participants/branches.js";
import { Branches } from "../../participants/branches.js";
import type { Coordinator } from "../../participants/coordinator.js";
import { namedError } from "../../participants/error-labels.js";
import type { Statement } from "../../participants/sql-branch/fragment.js";
import { type Ask, type KeyBranch, keyBranchOf } from "../../participants/sql-branch/key-branch.js";
import type { WriteKeysIn } from "../../participants/voter.js";
import { compact } from "../../support/defined-properties.js";
import type { CheckedChanges } from "../../validation/watches.js";
import type { KeyTables } from "../databases/adapter.js";
import { CHANGES_TABLE } from "../databases/key-tables.js";
import type { WithSends } from "../jobs/capabilities.js";
import type { JobChange } from "../jobs/job-store.js";
import { type RowsPart, rowsOf } from "../jobs/tables/changes.js";
import { jobEntries } from "../jobs/tables/export.js";
import type { JobDatabase } from "../jobs/tables/job-database.js";
import { KeyChanges } from "./change-feed.js";
import { KeyMaintenance } from "./expiry.js";
import { entriesIn } from "./export.js";
import { FirstUse } from "./first-use.js";
import type { KeyHome, KeyHomes } from "./key-database.js";
import { type Moment, textOf } from "./positions.js";
import { type Found, KeyReader, mayShare, type Question, readsFiles } from "./reads.js";
import { UnknownWrites } from "./unknown-writes.js";
import { type KeyPart, KeyWriter } from "./writes.js";

const WAITING_JOBS = hiddenKey(["waiting"]);
const PAUSE_MS = 20;
/** The backoff after a standby has answered. Each attempt opens a new connection. */
const STANDBY_MS = 100;
/** How long a batch waits for the lock of one key. Its writes are then sent alone, and only one of them waits on. */
const BATCH_LOCK_MS = 100;
const EXPIRE_MS = 5000;
const COPY_MS = 24 * 60 * 60 * 1000;

type Home = KeyHome & { reader: KeyReader; writer: KeyWriter; changes: KeyChanges; maintenance: KeyMaintenance };
/** `committed` must be called after the commit. It returns the position of the change, if that is known. */
type KeyCommit = KeysInBranch & { committed(): string | undefined };
type Seen = Found & { moment: Moment; scope: string; store: string };

export class SqlKeys {
  readonly #coordinator: Coordinator;
  readonly #homes: KeyHomes;
  readonly #jobs: JobDatabase;
  readonly #firstUse = {
    keys: new FirstUse(() => this.#homes.find()),
    jobs: new FirstUse(() => this.#jobs.open()),
  };
  /** Set up on the first use of a key, so that an application without keys needs no tables for them. */
  readonly #home = new Lazy(() => this.#find());
  /** The same once it is ready, so that most commits need not await it. */
  #found: Home | undefined;
  /** The transactions in progress, by the ids that their callers know. */
  readonly #running = new Set<string>();
  readonly #unknown = new UnknownWrites();

  constructor(coordinator: Coordinator, homes: KeyHomes, jobs: JobDatabase) {
    this.#jobs = jobs;
    this.#coordinator = coordinator;
    this.#homes = homes;
  }

  /**
   * Outside of a transaction, a read is retried while the database is unavailable. A chunk gets a statement of its own, with all of
   * `withinMs`, so that no key waits for it.
   */
  async read(question: Question & { isChunk?: boolean }, withinMs: number, branches?: Branches): Promise<Seen> {
    const homes = this.#homes;
    if (branches?.isOpen && !homes.found)
      await this.#firstUse.keys.beforeRead(branches, !homes.expected.tables.isSingle);
    // A pending join may take the pool's last connection. Keys do not wait for it, because the function may have to send the first statement.
    if (branches?.isOpen && readsFiles(question)) await branches.afterJoin(homes.expected.member.name);
    const branch = branches?.isOpen ? branches.keyBranchIn(homes.expected.member.name) : undefined;
    const read = async ({ reader, member, tables }: Home) => {
      const alone: Ask | undefined = question.isChunk ? (texts) => tables.ask(texts, withinMs) : undefined;
      const ask = branch ? (texts: readonly Statement[]) => branch.ask(texts) : alone;
      return { ...(await reader.read(question, ask)), scope: member.scope ?? "", store: member.name };
    };
    if (branch) return this.#during(read);
    return this.#persist(mayShare(question) ? read : this.#queued(read, withinMs), withinMs);
  }

  /** Runs statements that are safe to repeat, and retries them while the database is unavailable. */
  run<Answer>(work: (tables: KeyTables) => Promise<Answer>, withinMs: number): Promise<Answer> {
    return this.#persist(({ tables }) => work(tables), withinMs);
  }

  /** Begins the branches that a commit of keys would begin. The result runs statements in the database that holds the keys. */
  async askIn(branches: Branches): Promise<Ask> {
    if (!this.#homes.found) await this.#firstUse.keys.beforeCommit(branches);
    const { name } = this.#homes.expected.member;
    const begun = await branches.beginMissing(name);
    if ("code" in begun) throw new AyesError(begun.code, begun.detail);
    // Code that the function has not awaited could otherwise roll these statements back to a savepoint.
    branches.keyBranchIn(name)?.seal();
    return async (statements) => {
      // After a timeout or a cancellation, the connection may already serve another transaction.
      const branch = branches.isOpen && branches.keyBranchIn(name);
      if (!branch) throw alreadyEnded();
      return branch.ask(statements);
    };
  }

  /** Lets a read that needs a connection of its own wait in front of the pool, where it costs nothing if it times out. */
  #queued<Answer>(read: (home: Home) => Promise<Answer>, withinMs: number): (home: Home) => Promise<Answer> {
    const deadline = new Deadline(withinMs);
    const refuse = (): Promise<Answer> => Promise.reject(this.#timedOut(withinMs));
    return (home) => home.member.poolQueue.run(deadline, { send: () => read(home), refuse, isServed: () => true });
  }

  async #persist<Answer>(read: (home: Home) => Promise<Answer>, withinMs: number): Promise<Answer> {
    const until = performance.now() + withinMs;
    for (let failures = 1, lastError: unknown; ; failures += 1) {
      const backoffMs = PAUSE_MS + retryBackoffMs(failures);
      try {
        const answer = await within(Math.max(1, until - performance.now()), this.#during(read));
        if (answer !== TIMED_OUT) return answer;
      } catch (error) {
        // Where serializable is the default, even a single query can be aborted for a conflict.
        if (!isTransient(asAyesError(error).why, "seconds") || performance.now() + backoffMs >= until) throw error;
        lastError = error;
        await sleep(backoffMs);
        continue;
      }
      throw lastError ?? this.#timedOut(withinMs);
    }
  }

  #timedOut(withinMs: number): AyesError {
    const name = this.#found?.member.name;
    const database = name === undefined ? "the database that holds the keys" : `database ${JSON.stringify(name)}`;
    const isBusy = name !== undefined && this.#coordinator.isExhausted(name);
    const reason = isBusy ? "had no free connection in its pool" : "did not respond";
    return new AyesError("store-away", `${database} ${reason} within ${Math.round(withinMs)} ms`);
  }

  /** Commits keys without rows of the application. It retries after a conflict. */
  async transact(checked: FileTransaction): Promise<Result> {
    const named = { txn: checked.id ?? this.#coordinator.newTxn() };
    return commitUnlessAborted(
      checked,
      () => named.txn,
      () => this.#transact(checked, named),
    );
  }

  async #transact(transaction: FileTransaction & WithSends, named: { txn: string }): Promise<Result> {
    const { id, deadline, sends = [], ...checked } = transaction;
    const earlier = id === undefined ? undefined : await this.#earlierUnnamed(id, checked, deadline.deadlineMs);
    if (earlier) return earlier;
    const once = id === undefined ? undefined : onceOf(id, checked);
    for (;;) {
      const own = this.#coordinator.newTxn();
      const txn = id ?? own;
      named.txn = txn;
      const keys = await this.#keysOf({ txn, ...checked, ...once }, sends);
      const result = await this.#commit(own, keys, () => deadline.leftMs, id, checked);
      if (result.outcome === "committed") return { ...result, txn };
      if (result.outcome === "aborted" && result.why.code === "repeated") return { outcome: "committed", txn };
      if (result.outcome === "aborted" && result.why.code === "id-reused") throw idReused(txn);
      const backoffMs = backoffAfter(result, checked.batchSize !== undefined);
      if (backoffMs + PAUSE_MS >= deadline.leftMs) return { ...result, txn };
      await sleep(backoffMs);
    }
  }

  /** A write without an `id` leaves no idempotency record. So if it ended as unknown, a repetition under its id asks for the outcome. */
  async #earlierUnnamed(txn: string, request: Request, deadlineMs: number): Promise<Result | undefined> {
    const write = this.#unknown.get(txn);
    if (write?.fingerprint === undefined && !this.#unknown.mayHaveDropped(txn)) return undefined;
    const { outcome } = await this.outcome(txn);
    if (outcome === "expired") return { outcome: "unknown", txn, why: { code: "expired" } };
    // After an abort, the id belongs to the first request that commits its record.
    if (write && outcome === "aborted") write.fingerprint = undefined;
    if (outcome !== "committed" || (write && write.fingerprint === undefined)) return undefined;
    if (write?.fingerprint === sqlRecord.encode(request)) return { outcome, txn };
    if (write) throw idReused(txn);
    // This process has dropped the fingerprint, so only an idempotency record can tell which request has committed.
    const [record] = (await this.read({ keys: [sqlRecord.keyOf(txn)], ranges: [], checks: [] }, deadlineMs)).values;
    return record ? undefined : { outcome: "unknown", txn, why: { code: "expired" } };
  }

  /** Commits the keys and the jobs of a transaction function together with the rows of its branches. */
  async commitWith(branches: Branches, part: FileTransaction, changes: readonly JobChange[]): Promise<Result> {
    const { txn } = branches;
    const [hasKeys, hasJobs, jobs] = [part.operations.length + part.checks.length > 0, changes.length > 0, this.#jobs];
    if (!hasKeys && !hasJobs) return await commitDecidedByDatabase(branches);
    try {
      if (hasJobs) jobs.requireOpen();
      // The commits of the migration come before the tables count as ready.
      if (hasJobs && !jobs.home && changes[0]?.kind !== "adopt") await this.#firstUse.jobs.beforeCommit(branches);
      if (!this.#homes.found) await this.#firstUse.keys.beforeCommit(branches);
    } catch (error) {
      return { outcome: "aborted", txn, why: this.#whyNotReady(error) };
    }
    const found = this.#keysOf({ txn, ...part }, changes);
    const keys = "then" in found ? await found : found;
    return withPosition(await commitDecidedByDatabase(branches, keys), keys);
  }

  /** Throws an error that a retry cannot help with. */
  #whyNotReady(error: unknown): Why {
    const { kind, why } = asAyesError(error);
    if (kind === "request") throw error;
    return why;
  }

  #keysOf(part: KeyPart, changes: readonly JobChange[]): KeyCommit | Promise<KeyCommit> {
    const inHome = (home: Home): KeyCommit => commitIn(home, part, this.#jobs, changes);
    return this.#found ? inHome(this.#found) : this.#during(async (home) => inHome(home));
  }

  async changes(query: CheckedChanges): Promise<ChangesPage> {
    return this.#during((home) => home.changes.next(query));
  }

  /** The outcome is known as long as the change is kept. Asking for an attempt with an unknown outcome aborts it, unless it has committed. */
  outcome(txn: string): Promise<OutcomeAnswer> {
    if (this.#running.has(txn)) return Promise.resolve({ outcome: "undecided", txn });
    return this.#during((home) => this.#outcome(txn, home));
  }

  async #outcome(txn: string, { tables, member, reader, order }: Home): Promise<OutcomeAnswer> {
    const { moment: _, values } = await reader.read({ keys: [sqlRecord.keyOf(txn)], ranges: [], checks: [] });
    const said = tables.dialect.text(txn);
    const table = (await tables.make()) + CHANGES_TABLE;
    const query = tables.dialect.onPrimary(`select 1 as one from ${table} where txn = ${said} limit 1`);
    const isThere = values[0] ?? (await tables.ask(query))[0];
    // A request with the header `Idempotency-Key` has written its record under another id.
    if (isThere) return { outcome: "committed", txn: values[0]?.version ?? txn };
    const attempts = this.#unknown.get(txn)?.attempts;
    if (!attempts) return { outcome: "expired", txn };
    // The deciding database may differ from the one that holds the keys.
    const { asDecider } = this.#coordinator.defaultDecider ?? member;
    const endings = await Promise.all(attempts.map((attempt) => asDecider.verdict(attempt)));
    if (endings.includes("committed")) return { outcome: "committed", txn };
    // A missing change proves an abort only if the remaining changes reach back to the time before the first attempt.
    const oldest = await order.oldest();
    const ageMs = Date.now() - (timeOf(attempts[0] ?? "") ?? 0);
    if (oldest && !oldest.isFirst && oldest.ageMs <= ageMs) return { outcome: "expired", txn };
    return { outcome: "aborted", txn, why: { code: "abandoned" } };
  }

  /** The id of the keys. */
  async scope(): Promise<string> {
    return (await this.#home.get()).member.scope ?? "";
  }

  /** All keys as they were at one moment, and the jobs of that moment as hidden keys. */
  async *entries(): AsyncGenerator<CopiedEntry> {
    const { tables, member } = await this.#home.get();
    const jobs = await this.#jobs.findReadable();
    const options = { deadlineMs: COPY_MS, isolation: "repeatable read" } as const;
    const branch = await member.asDecider.begin(this.#coordinator.newTxn(), options);
    try {
      const snapshot = keyBranchOf(branch);
      yield* entriesIn(tables, snapshot);
      if (jobs) yield* jobEntries(jobs.sql, (statements) => snapshot.ask(statements));
    } finally {
      await branch.end();
    }
  }

  async close(): Promise<void> {
    const home = await this.#home.current?.catch(() => undefined);
    home?.changes.close();
    await home?.maintenance.close();
  }

  /** `id` is the id that the caller knows, which can be an idempotency key. */
  async #commit(
    txn: string,
    keys: KeyCommit,
    leftMs: () => number,
    id = txn,
    request?: Request & Pick<FileTransaction, "batchSize" | "signal">,
  ): Promise<Result> {
    // The caller has left with an earlier id, for which `outcome` may already have reported an abort.
    if (request?.signal?.aborted) return { outcome: "aborted", txn, why: CANCELLED };
    const branches = new Branches(this.#coordinator, txn, leftMs);
    if (request?.batchSize) branches.lockMs = BATCH_LOCK_MS;
    this.#running.add(id);
    try {
      const result = withPosition(await commitDecidedByDatabase(branches, keys), keys);
      if (result.outcome === "unknown")
        this.#unknown.add(id, txn, request && id === txn ? sqlRecord.encode(request) : undefined);
      return result;
    } finally {
      this.#running.delete(id);
      await branches.end();
    }
  }

  async #expire(home: Omit<Home, "maintenance">, keys: readonly Key[]): Promise<void> {
    const txn = this.#coordinator.newTxn();
    const until = performance.now() + EXPIRE_MS;
    const write: WriteKeysIn = (branch) => home.writer.expire(branch, txn, keys);
    const committed = () => void home.changes.news.note();
    const expiring = { store: home.member.name, write, committed };
    const result = await this.#commit(txn, expiring, () => until - performance.now());
    // The maintenance reports it, and backs off.
    if (result.outcome === "aborted") throw new AyesError(result.why.code, result.why.detail);
  }

  async #find(): Promise<Home> {
    const found = await this.#homes.find();
    const { tables, member, order } = found;
    const { name } = member;
    const reportOf = (task: string) => (error: unknown) => this.#coordinator.noteTask(name, task, error);
    const place = await tables.make();
    const reader = new KeyReader(tables, order, (statements) =>
      this.#coordinator.admission.second(name, tables.ask(statements), () => this.#coordinator.isExhausted(name)),
    );
    const scope = () => member.scope ?? "";
    const changes = new KeyChanges({ tables, reader, order, scope, report: reportOf("notifying watches") });
    const home = { ...found, reader, writer: new KeyWriter(tables, place, reader), changes };
    const maintenance = new KeyMaintenance({
      tables,
      expire: (keys) => this.#expire(home, keys),
      // The read keeps the known position recent, so that no read within a transaction has to search for it.
      refresh: () => Promise.resolve(tables.refresh?.()).then(() => reader.latest()),
      settle: () => order.settle(),
      report: reportOf("key maintenance"),
    });
    if (!this.#homes.isReadOnly) maintenance.wake(0);
    this.#found = { ...home, maintenance };
    return this.#found;
  }

  /** Runs work in the database that holds the keys, and turns the driver's errors into those of Ayes. */
  async #during<Answer>(work: (home: Home) => Promise<Answer>): Promise<Answer> {
    const { member } = await this.#homes.find();
    try {
      return await work(await this.#home.get());
    } catch (error) {
      const why = error instanceof AyesError ? undefined : this.#coordinator.explain(member.name, error);
      if (!why) throw namedError(member.label, error);
      const { code, detail, ...about } = why;
      throw new AyesError(code, detail, about);
    }
  }
}

/** Infinite for a result that is not retried. */
function backoffAfter({ outcome, why }: Exclude<Result, { outcome: "committed" }>, isBatch: boolean): number {
  if (outcome === "aborted" && why.code === "conflict" && !isBatch) return Math.random() * PAUSE_MS;
  return outcome === "aborted" && reasonOf(why) === "standby" ? STANDBY_MS : Number.POSITIVE_INFINITY;
}

function commitIn(
  { member, writer, changes, maintenance }: Home,
  part: KeyPart,
  jobs: JobDatabase,
  jobChanges: readonly JobChange[],
): KeyCommit {
  const [hasKeys, hasJobs] = [part.operations.length + part.checks.length > 0, jobChanges.length > 0];
  let numbered: number | undefined;
  const enter = (branch: KeyBranch, rows?: RowsPart) =>
    writer.enter(branch, rows ? { ...part, rows } : part, (number) => {
      numbered = number;
    });
  return {
    store: member.name,
    write: (branch) => {
      const rows = hasJobs ? rowsOf(jobs, branch, jobChanges, hasKeys) : undefined;
      return rows && "then" in rows ? rows.then((found) => enter(branch, found)) : enter(branch, rows);
    },
    committed: () => {
      if (hasJobs) jobs.commitListeners.forEach((listener) => void listener(jobChanges));
      if (part.operations.some(({ key }) => mayBeWatched(key))) changes.news.note();
      for (const operation of part.operations) {
        const { ttlMs, expiresAt } = lifetimeOf(operation);
        if (ttlMs !== undefined) maintenance.wake(ttlMs);
        else if (expiresAt !== undefined) maintenance.wake(Math.max(0, expiresAt - Date.now()));
      }
      return numbered === undefined
        ? undefined
        : textOf(member.scope ?? "", { number: numbered, mark: markOf(part.txn), beyond: [] });
    },
  };
}

/** Of the hidden keys, only waiting jobs have a watch. The steps of sagas and the results of transactions need no notification. */
function mayBeWatched(key: Key): boolean {
  return !isOwnKey(key) || key.startsWith(WAITING_JOBS);
}

function withPosition(result: Result, keys: KeyCommit): Result {
  return result.outcome === "committed" ? { ...result, ...compact({ position: keys.committed() }) } : result;
}
