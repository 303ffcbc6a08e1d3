/** The SQL engine behind `join()`. There is no cluster: one of the databases decides, and one holds the keys. */

import { AyesError } from "../../api/errors.js";
import type { Doubts } from "../../api/in-doubt.js";
import type { Log } from "../../api/log.js";
import type { OutcomeAnswer, Result } from "../../api/operations.js";
import type { Stores } from "../../api/participants.js";
import type { ReadOptions, Snapshot, SnapshotQuery } from "../../api/reads.js";
import type { ChangesPage, ChangesQuery } from "../../api/watches.js";
import { readOf } from "../../encoding/results.js";
import type { Capabilities, Engine } from "../../engines/engine.js";
import { EngineFiles } from "../../engines/files/engine-files.js";
import { withRecords } from "../../engines/idempotency.js";
import type { Branches } from "../../participants/branches.js";
import { Coordinator } from "../../participants/coordinator.js";
import type { Member } from "../../participants/member.js";
import { requireStores } from "../../participants/member.js";
import { doubtsOf } from "../../participants/removed-participants.js";
import { checkSnapshot, snapshotOf } from "../../validation/reads.js";
import { checkReadOptions } from "../../validation/requests.js";
import { type CheckedTransaction, checkId, checkTransaction } from "../../validation/transactions.js";
import { checkChanges } from "../../validation/watches.js";
import type { JobCapabilities } from "../jobs/capabilities.js";
import { JobDatabase } from "../jobs/tables/job-database.js";
import { TableJobStore } from "../jobs/tables/table-job-store.js";
import { sqlFiles } from "./files.js";
import { KeyHomes } from "./key-database.js";
import { SqlKeys } from "./keys.js";
import { placeOf } from "./positions.js";
import { TurnLocks } from "./turn-locks.js";

/** PostgreSQL has room for 64 locks for each connection by default, and each key takes one. */
const MAX_BATCH_ENTRIES = 64;

export type SqlOptions = {
  log?: Log | undefined;
  /** Whether nothing is created in a database before the first write, for commands that only read. */
  isLazy?: boolean;
  /** Whether recovery and maintenance are left to other processes, so that reads write nothing. It requires `isLazy`. */
  isReadOnly?: boolean;
  /** Is called last when the engine closes, for pools that were opened for it. */
  onClose?: (() => unknown) | undefined;
};

/** Rejects with `invalid` if no database can decide, or if one cannot take part. */
export async function openSqlEngine(stores: Stores, options: SqlOptions): Promise<SqlEngine> {
  const { log, isLazy = false, isReadOnly = false, onClose } = options;
  requireStores(stores);
  const migration = (member: Member): Promise<string | undefined> => homes.migrationFor(member);
  const coordinator = new Coordinator({ stores, isAlone: false, log, isLazy, isReadOnly, migration });
  const homes = new KeyHomes(coordinator, isLazy, isReadOnly);
  const engine = new SqlEngine(coordinator, homes, { onClose, log });
  await coordinator.open(() => homes.look());
  engine.files.start();
  return engine;
}

export class SqlEngine implements Engine {
  readonly name = "join()";
  readonly capabilities: Capabilities & JobCapabilities & Required<Pick<Capabilities, "export">>;
  readonly doubt: Doubts;
  readonly files: EngineFiles;
  readonly #keys: SqlKeys;
  readonly #turnLocks: TurnLocks;
  readonly #onClose: SqlOptions["onClose"];
  #isClosed = false;

  constructor(participants: Coordinator, homes: KeyHomes, { onClose, log }: Pick<SqlOptions, "onClose" | "log">) {
    const jobs = new JobDatabase(participants, homes, () => this.#requireOpen());
    const keys = new SqlKeys(participants, homes, jobs);
    this.#keys = keys;
    const files = new EngineFiles(this, sqlFiles(keys, homes), { log, isReadOnly: homes.isReadOnly });
    this.files = files;
    this.#turnLocks = new TurnLocks(participants, homes);
    this.#onClose = onClose;
    this.doubt = doubtsOf(participants);
    this.capabilities = {
      participants,
      export: keys,
      files: files.traffic,
      functionFiles: (current) => files.forFunction(current),
      lockTurn: (wanted) => (this.#isClosed ? undefined : this.#turnLocks.take(wanted)),
      forgetsAborts: true,
      maxBatchEntries: () => MAX_BATCH_ENTRIES,
      minBatchDeadlineMs: () => (homes.found ?? homes.expected).tables.minBatchDeadlineMs,
      commitInBranch: (branches, operations, checks, changes) =>
        files.commit(checkTransaction(operations, { checks }), (checked) =>
          keys.commitWith(branches, checked, changes),
        ),
      hasJobTables: () => jobs.home !== undefined,
      jobStore: (access, outages) => new TableJobStore(jobs, access, outages),
      // Opening does not wait for a slow database, so the tables may not have been found yet.
      hasTables: async () => (homes.found ?? (await homes.findExisting())) !== undefined,
    };
  }

  async snapshot(query: SnapshotQuery, options?: ReadOptions, branches?: Branches): Promise<Snapshot> {
    this.#requireOpen();
    const asked = checkSnapshot(query);
    const { read, deadlineMs } = checkReadOptions(options);
    const question = { ...asked, checks: asked.held };
    const { store, scope, moment, flaw, ...seen } = await this.#keys.read(question, deadlineMs, branches);
    const answer = { waited: false, position: moment.number };
    const found = readOf(flaw ? { ...answer, changed: flaw } : { ...answer, ...seen }, store);
    return snapshotOf(asked, found, { read, cluster: placeOf(scope, moment) });
  }

  async commit(transaction: CheckedTransaction): Promise<Result> {
    this.#requireOpen();
    return this.files.commit(transaction, (checked) => this.#keys.transact(checked));
  }

  async changes(query?: ChangesQuery): Promise<ChangesPage> {
    this.#requireOpen();
    return this.#keys.changes(checkChanges(query));
  }

  async outcome(txn: string): Promise<OutcomeAnswer> {
    this.#requireOpen();
    return withRecords(await this.#keys.outcome(checkId(txn)), this);
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    try {
      await this.files.close();
      await Promise.all([this.#keys.close(), this.#turnLocks.close()]);
      await this.capabilities.participants?.close();
    } finally {
      await this.#onClose?.();
    }
  }

  #requireOpen(): void {
    if (this.#isClosed) throw new AyesError("closed");
  }
}
