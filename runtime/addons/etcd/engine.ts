/** The etcd engine. Any number of processes share it, and each resolves the transactions that a dead one has prepared. */

import type { ConnectOptions } from "../../api/connect-options.js";
import { AyesError } from "../../api/errors.js";
import type { Doubts } from "../../api/in-doubt.js";
import type { OutcomeAnswer, Result } from "../../api/operations.js";
import type { ReadOptions, Snapshot, SnapshotQuery } from "../../api/reads.js";
import type { ChangesPage, ChangesQuery } from "../../api/watches.js";
import { Outages } from "../../diagnostics/outages.js";
import { readOf } from "../../encoding/results.js";
import type { Capabilities, Engine } from "../../engines/engine.js";
import { EngineFiles, type FilesOptions } from "../../engines/files/engine-files.js";
import { withRecords } from "../../engines/idempotency.js";
import { SharedReads } from "../../engines/shared-reads.js";
import { EtcdClient } from "../../network/etcd/client.js";
import { Coordinator } from "../../participants/coordinator.js";
import { requireStores } from "../../participants/member.js";
import { doubtsOf } from "../../participants/removed-participants.js";
import { checkSnapshot, snapshotOf } from "../../validation/reads.js";
import { checkReadOptions } from "../../validation/requests.js";
import { type CheckedTransaction, checkId, checkTransaction } from "../../validation/transactions.js";
import { checkChanges } from "../../validation/watches.js";
import { EtcdChanges } from "./change-feed.js";
import { EtcdCommits, type Parts } from "./commits.js";
import { EtcdJudge } from "./decision-log.js";
import { entriesOf } from "./export.js";
import { etcdFiles } from "./files.js";
import { Life } from "./heartbeat.js";
import { SCOPE } from "./key-layout.js";
import { requireFit, STEPS_MOST } from "./limits.js";
import { Moments } from "./reads.js";
import { History, placeOf } from "./restore-detection.js";
import { Known } from "./version-cache.js";

/** What reads name as their replica. */
const REPLICA = "etcd";

/** With `isReadOnly`, opening writes nothing, and the engine has no lease with which it could commit. */
export async function openEtcdEngine(
  url: string,
  options: Omit<ConnectOptions, "aborts">,
  isReadOnly = false,
): Promise<EtcdEngine> {
  const { ca, cert, key, stores, log, ...others } = options;
  const [unknown] = Object.entries(others).find(([, value]) => value !== undefined) ?? [];
  if (unknown !== undefined) {
    throw new AyesError(
      "invalid",
      `the option ${unknown} is not supported with etcd. To authenticate, put the user and password in the etcd URL`,
    );
  }
  requireStores(stores ?? {});
  const etcd = new EtcdClient(url, { ca, cert, key });
  try {
    const scope = await (isReadOnly ? existingScope(etcd) : new EtcdJudge(etcd).scope());
    const known = new Known();
    const history = new History(etcd, () => known.forget());
    const outages = Outages.inLog(log);
    const health = outages.loop("the lease of this process in etcd cannot be renewed");
    const events = { onWake: () => known.forgetRanges(), onSign: () => history.look(), health };
    const life = isReadOnly ? Life.withoutLease(etcd, events) : await Life.begin(etcd, events);
    const judge = new EtcdJudge(etcd, life);
    const parts = { etcd, life, judge, known, moments: new Moments(etcd, known, history), history, scope, outages };
    const newTxn = () => life.newTxn();
    const service = stores && new Coordinator({ stores, scope, judge, isAlone: false, log, newTxn });
    const engine = new EtcdEngine(parts, service, { log, isReadOnly });
    await service?.open().catch(async (error: unknown) => {
      await engine.close();
      throw error;
    });
    return engine;
  } catch (error) {
    etcd.close();
    throw error;
  }
}

async function existingScope(etcd: EtcdClient): Promise<string> {
  const scope = await etcd.get(SCOPE);
  if (scope !== undefined) return scope;
  throw new AyesError("invalid", "etcd holds no Ayes keys or jobs under this prefix", {
    next: "check the prefix at the end of the URL, or start the application once",
  });
}

export class EtcdEngine implements Engine {
  readonly name = "etcd";
  readonly capabilities: Capabilities & Required<Pick<Capabilities, "export">>;
  readonly doubt: Doubts;
  readonly #parts: Parts;
  readonly #commits: EtcdCommits;
  readonly #changes: EtcdChanges;
  readonly #files: EngineFiles;
  #isClosed = false;

  constructor(parts: Parts, participants: Coordinator | undefined, options: FilesOptions) {
    this.#parts = parts;
    this.#commits = new EtcdCommits(parts);
    this.#changes = new EtcdChanges(parts);
    this.#files = new EngineFiles(this, etcdFiles(parts, this.#commits), options);
    this.#files.start();
    this.doubt = doubtsOf(participants, parts.judge);
    this.capabilities = {
      participants,
      files: this.#files.traffic,
      // A delete takes two steps, and the outcome takes one.
      maxBatchEntries: () => STEPS_MOST / 2 - 1,
      sortsReverseScans: true,
      expiresByClientClocks: true,
      export: { scope: async () => parts.scope, entries: () => entriesOf(parts.etcd) },
      requireFit(operations, checks) {
        if (operations.length + checks.length > 0) requireFit(checkTransaction(operations, { checks }));
      },
    };
  }

  readonly snapshot: Engine["snapshot"] = new SharedReads((query, options) => this.#read(query, options)).snapshot;

  async #read(query: SnapshotQuery, options?: ReadOptions): Promise<Snapshot> {
    this.#requireOpen();
    const asked = checkSnapshot(query);
    const { read, deadlineMs } = checkReadOptions(options);
    const { flaw, mark, ...seen } = await this.#parts.moments.read({
      ...asked,
      checks: asked.held,
      withinMs: deadlineMs,
    });
    const answer = { waited: false, position: seen.position };
    const found = readOf(flaw ? { ...answer, changed: flaw } : { ...answer, ...seen }, REPLICA);
    return snapshotOf(asked, found, { read, cluster: placeOf(this.#parts.scope, mark) });
  }

  async commit(transaction: CheckedTransaction): Promise<Result> {
    this.#requireOpen();
    return this.#files.commit(transaction, (checked) => this.#commits.run(checked));
  }

  async changes(query?: ChangesQuery): Promise<ChangesPage> {
    this.#requireOpen();
    return this.#changes.next(checkChanges(query));
  }

  async outcome(txn: string): Promise<OutcomeAnswer> {
    this.#requireOpen();
    return withRecords(await this.#commits.outcome(checkId(txn)), this);
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    await this.#files.close();
    await this.capabilities.participants?.close();
    this.#changes.close();
    if (await this.#parts.life.end()) await this.#commits.close();
    this.#parts.etcd.close();
  }

  #requireOpen(): void {
    if (this.#isClosed) throw new AyesError("closed");
  }
}
