/** Keys and transactions in etcd, for any number of programs: with stores, each program finishes what a dead one has promised. */

import type { Check, Operation, OutcomeAnswer, Result, TransactOptions } from "../api/api.js";
import type { ConnectOptions } from "../api/connect-options.js";
import type { Doubts } from "../api/doubt-api.js";
import { AyesError } from "../api/errors.js";
import type { FileTraffic } from "../api/files-api.js";
import type { Folders } from "../api/folders-api.js";
import { Outages } from "../api/outages.js";
import type { ReadOptions, Snapshot, SnapshotQuery } from "../api/reading-api.js";
import { checkReadOptions } from "../api/requests.js";
import { readOf } from "../api/results.js";
import { checkId, checkTransaction } from "../api/validation.js";
import type { ChangesPage, ChangesQuery } from "../api/watching-api.js";
import { checkChanges } from "../api/watching-query.js";
import { checkSnapshot, snapshotOf } from "../cluster/snapshots.js";
import { EtcdClient } from "../etcd/client.js";
import { EtcdChanges } from "../stores/etcd/changes.js";
import { EtcdCommits, type Parts } from "../stores/etcd/commits.js";
import { entriesOf } from "../stores/etcd/copy.js";
import { History, placeOf } from "../stores/etcd/history.js";
import { EtcdJudge } from "../stores/etcd/judge.js";
import { Known } from "../stores/etcd/known.js";
import { Life } from "../stores/etcd/life.js";
import { requireFit } from "../stores/etcd/limits.js";
import { Moments } from "../stores/etcd/moment.js";
import type { CopiedEntry } from "../stores/keys/copy.js";
import { requireStores } from "../stores/members.js";
import { StoreService } from "../stores/store-service.js";
import { withAnswer } from "./answers.js";
import { doubtsOf, refusing } from "./group.js";
import { forgetRemovedStores } from "./removed-stores.js";
import { Verbs } from "./verbs.js";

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
