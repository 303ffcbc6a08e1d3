/** Keys and transactions in etcd, for any number of programs: with stores, each program finishes what a dead one has promised. */

import type { ConnectOptions } from "../../api/connect-options.js";
import { AyesError } from "../../api/errors.js";
import type { FileTraffic } from "../../api/files.js";
import type { Folders } from "../../api/folders.js";
import type { Doubts } from "../../api/in-doubt.js";
import type { Check, Operation, OutcomeAnswer, Result, TransactOptions } from "../../api/operations.js";
import type { ReadOptions, Snapshot, SnapshotQuery } from "../../api/reads.js";
import type { ChangesPage, ChangesQuery } from "../../api/watches.js";
import { Outages } from "../../diagnostics/outages.js";
import { readOf } from "../../encoding/results.js";
import { StoreService } from "../../participants/coordinator.js";
import { requireStores } from "../../participants/member.js";
import { forgetRemovedStores } from "../../participants/removed-participants.js";
import { withAnswer } from "../../transactions/idempotent-functions.js";
import { Verbs } from "../../transactions/store.js";
import { checkSnapshot, snapshotOf } from "../../validation/reads.js";
import { checkReadOptions } from "../../validation/requests.js";
import { checkId, checkTransaction } from "../../validation/transactions.js";
import { checkChanges } from "../../validation/watches.js";
import { doubtsOf, refusing } from "../sql/engine.js";
import type { CopiedEntry } from "../sql/export.js";
import { EtcdChanges } from "./change-feed.js";
import { EtcdClient } from "./client/client.js";
import { EtcdCommits, type Parts } from "./commits.js";
import { EtcdJudge } from "./decision-log.js";
import { entriesOf } from "./export.js";
import { Life } from "./heartbeat.js";
import { requireFit } from "./limits.js";
import { Moments } from "./reads.js";
import { History, placeOf } from "./restore-detection.js";
import { Known } from "./version-cache.js";

/** What reads name as their replica. */
const REPLICA = "etcd";
const NO_FILES = "files are not available with etcd";

export async function connectEtcd(url: string, options: Omit<ConnectOptions, "aborts">): Promise<EtcdStore> {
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
    const scope = await new EtcdJudge(etcd).scope();
    const known = new Known();
    const history = new History(etcd, () => known.forget());
    const outages = Outages.inLog(log);
    const health = outages.loop("the lease of this process in etcd cannot be renewed");
    const life = await Life.begin(etcd, { onWake: () => known.forgetRanges(), onSign: () => history.look(), health });
    const judge = new EtcdJudge(etcd, life);
    const parts = { etcd, life, judge, known, moments: new Moments(etcd, known, history), history, scope, outages };
    const newTxn = () => life.newTxn();
    const service = stores && new StoreService({ stores, scope, judge, isAlone: false, log, newTxn });
    const store = new EtcdStore(parts, service);
    await service?.open().catch(async (error: unknown) => {
      await store.close();
      throw error;
    });
    return store;
  } catch (error) {
    etcd.close();
    throw error;
  }
}

export class EtcdStore extends Verbs {
  readonly traffic: FileTraffic = refusing(NO_FILES);
  readonly folders: Folders = refusing(NO_FILES);
  readonly stores: StoreService | undefined;
  readonly doubt: Doubts;
  readonly #parts: Parts;
  readonly #commits: EtcdCommits;
  readonly #changes: EtcdChanges;
  #isClosed = false;

  constructor(parts: Parts, stores: StoreService | undefined) {
    super();
    this.#parts = parts;
    this.#commits = new EtcdCommits(parts);
    this.#changes = new EtcdChanges(parts);
    this.stores = stores;
    this.doubt = {
      ...doubtsOf(stores, parts.judge),
      forget: (...asked) => forgetRemovedStores(asked, stores, parts.judge),
    };
  }

  async snapshot(query: SnapshotQuery, options?: ReadOptions): Promise<Snapshot> {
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

  async transact(operations: readonly Operation[], options?: TransactOptions): Promise<Result> {
    this.#requireOpen();
    const checked = checkTransaction(operations, options);
    if (checked.protocol !== undefined)
      throw new AyesError("invalid", "the protocol option applies only to clusters, not to etcd");
    return this.#commits.run(checked);
  }

  requireFit(operations: readonly Operation[], checks: readonly Check[]): void {
    if (operations.length + checks.length > 0) requireFit(checkTransaction(operations, { checks }));
  }

  readonly changes = async (query?: ChangesQuery): Promise<ChangesPage> => {
    this.#requireOpen();
    return this.#changes.next(checkChanges(query));
  };

  async outcome(txn: string): Promise<OutcomeAnswer> {
    this.#requireOpen();
    return withAnswer(await this.#commits.outcome(checkId(txn)), (key) => this.get(key));
  }

  /** The id of all that is under this prefix. */
  async scope(): Promise<string> {
    return this.#parts.scope;
  }

  /** All keys as they were at one moment. */
  entries(): AsyncIterable<CopiedEntry> {
    return entriesOf(this.#parts.etcd);
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    await this.stores?.close();
    this.#changes.close();
    if (await this.#parts.life.end()) await this.#commits.close();
    this.#parts.etcd.close();
  }

  #requireOpen(): void {
    if (this.#isClosed) throw new AyesError("closed");
  }
}
