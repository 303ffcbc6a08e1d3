/** A group of databases whose transactions commit together without a cluster: one of them decides, and one keeps the keys. */

import { AyesError } from "../../api/errors.js";
import type { FileTraffic } from "../../api/files.js";
import type { Folders } from "../../api/folders.js";
import type { Doubts } from "../../api/in-doubt.js";
import type { GroupOptions } from "../../api/join-options.js";
import type { Check, Key, Operation, OutcomeAnswer, Result, TransactOptions } from "../../api/operations.js";
import type { Judge, Stores } from "../../api/participants.js";
import type { ReadOptions, Snapshot, SnapshotQuery } from "../../api/reads.js";
import type { ChangesPage, ChangesQuery } from "../../api/watches.js";
import { readOf } from "../../encoding/results.js";
import { StoreService } from "../../participants/coordinator.js";
import type { KeyBranch } from "../../participants/database/adapter.js";
import { requireStores } from "../../participants/member.js";
import { withStoreDoubts } from "../../participants/recovery/in-doubt-list.js";
import { forgetRemovedStores } from "../../participants/removed-participants.js";
import type { KeyCommit } from "../../participants/two-phase-commit.js";
import { withAnswer } from "../../transactions/idempotent-functions.js";
import { Verbs } from "../../transactions/store.js";
import { checkScan, checkSnapshot, snapshotOf } from "../../validation/reads.js";
import { checkReadOptions } from "../../validation/requests.js";
import { checkId, checkTransaction } from "../../validation/transactions.js";
import { checkChanges } from "../../validation/watches.js";
import type { CopiedEntry } from "./export.js";
import { GroupKeys } from "./keys.js";
import { placeOf } from "./positions.js";
import { LOCKS_MOST } from "./writes.js";

/** Opens a group. Rejects with `invalid` when no store can decide, or one cannot take part. */
export async function joinStores(
  stores: Stores,
  options: Omit<GroupOptions, "aborts">,
  isLazy = false,
): Promise<Group> {
  requireStores(stores);
  const service = new StoreService({ stores, isAlone: false, log: options.log, isLazy });
  await service.open();
  return new Group(service);
}

export class Group extends Verbs {
  readonly traffic: FileTraffic = refusing("files are not available with join()");
  readonly folders: Folders = refusing("attached folders are not available with join()");
  readonly keysBesideOthers = LOCKS_MOST;
  readonly stores: StoreService;
  readonly doubt: Doubts;
  readonly #keys: GroupKeys;
  #isClosed = false;

  constructor(stores: StoreService) {
    super();
    this.stores = stores;
    this.#keys = new GroupKeys(stores);
    this.doubt = { ...doubtsOf(stores, stores), forget: (...asked) => forgetRemovedStores(asked, stores) };
  }

  async snapshot(query: SnapshotQuery, options?: ReadOptions, branch?: KeyBranch): Promise<Snapshot> {
    this.#requireOpen();
    const asked = checkSnapshot(query);
    const { read, deadlineMs } = checkReadOptions(options);
    const { store, scope, moment, flaw, ...seen } = await this.#keys.read(
      { ...asked, checks: asked.held },
      deadlineMs,
      branch,
    );
    const answer = { waited: false, position: moment.number };
    const found = readOf(flaw ? { ...answer, changed: flaw } : { ...answer, ...seen }, store);
    return snapshotOf(asked, found, { read, cluster: placeOf(scope, moment) });
  }

  async count(prefix: Key = "", options?: ReadOptions): Promise<number> {
    this.#requireOpen();
    const { range } = checkScan({ prefix });
    return this.#keys.count(range, checkReadOptions(options).deadlineMs);
  }

  async transact(operations: readonly Operation[], options?: TransactOptions): Promise<Result> {
    this.#requireOpen();
    const checked = checkTransaction(operations, options);
    if (checked.protocol !== undefined)
      throw new AyesError("invalid", "the protocol option applies only to clusters, not to join()");
    return this.#keys.transact(checked);
  }

  /** The keys of a transaction function, which commit with the rows of its stores. */
  keysOf(operations: readonly Operation[], checks: readonly Check[], txn: string): KeyCommit | Promise<KeyCommit> {
    return this.#keys.commitOf({ txn, ...checkTransaction(operations, { checks }) });
  }

  readonly changes = async (query?: ChangesQuery): Promise<ChangesPage> => {
    this.#requireOpen();
    return this.#keys.changes(checkChanges(query));
  };

  async outcome(txn: string): Promise<OutcomeAnswer> {
    this.#requireOpen();
    return withAnswer(await this.#keys.outcome(checkId(txn)), (key) => this.get(key));
  }

  scope(): Promise<string> {
    return this.#keys.scope();
  }

  entries(): AsyncIterable<CopiedEntry> {
    return this.#keys.entries();
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    await this.#keys.close();
    await this.stores.close();
  }

  #requireOpen(): void {
    if (this.#isClosed) throw new AyesError("closed");
  }
}

/** What stores have promised, where no nodes are. */
export function doubtsOf(
  service: StoreService | undefined,
  judge: Pick<Judge, "decisions">,
): Pick<Doubts, "list" | "resolve"> {
  return {
    list: async () => withStoreDoubts([], (await service?.lookForAll()) ?? [], await (service ?? judge).decisions()),
    resolve: async (...order) => {
      const resolved = await service?.resolveLost(...order);
      if (resolved) return resolved;
      throw new AyesError(
        "not-found",
        `there is no prepared transaction ${order[0]} whose deciding database is lost. Ayes resolves all other in-doubt transactions automatically`,
      );
    },
  };
}

/** Parts that are there for programs without types alone: each call says why it does nothing. */
export function refusing<Part extends object>(says: string): Part {
  const refuse = () => {
    throw new AyesError("invalid", `${says}. They require a cluster, which \`open\` or \`ayes up\` creates`);
  };
  return new Proxy({} as Part, {
    get: (_, name) => (typeof name === "string" && name !== "then" ? refuse : undefined),
  });
}
