/**
 * All that takes part in a transaction function beside the cluster itself: databases and other stores, and attached folders. To
 * the function that runs they are alike: they vote, and they end.
 */

import { AyesError, asAyesError, type Why } from "../api/errors.js";
import type { Folders, TransactionFolder } from "../api/folders.js";
import type { JoinOptions } from "../api/participants.js";
import { FolderService } from "../engines/cluster/folders/folder-service.js";
import { Branches } from "../participants/branches.js";
import type { StoreService } from "../participants/coordinator.js";
import type { KeyBranch } from "../participants/database/adapter.js";
import { FolderStagings, type Moving } from "../participants/folder/staging.js";
import {
  commitTogether,
  type DecidedAt,
  type Ended,
  type KeyCommit,
  type Send,
} from "../participants/two-phase-commit.js";
import type { OwnCommit } from "./commit.js";
import { FolderDrafts } from "./files/folder-drafts.js";

export type Invited = {
  /** Attached folders; only an embedded cluster has them. */
  readonly folders?: Folders;
  /** Stores outside of the cluster. */
  readonly stores?: StoreService | undefined;
};

/** What the cluster decides for. */
export type Promised = {
  /** The stores that have promised, and the transaction to which they have. */
  stores: readonly string[];
  txn?: string;
  /** Commits for folders, too, if some take part. */
  send?: Send | undefined;
  /** The store that decides in place of the cluster. */
  at?: DecidedAt | undefined;
};

/** The parties of all attempts of one function. */
export class Parties {
  readonly #folders: FolderService | undefined;
  readonly #stores: StoreService | undefined;
  readonly #stagings: FolderStagings;
  readonly #leftMs: () => number;
  /** Those of the last attempt. */
  #branches: Branches | undefined;

  /** `moving` runs work that moves bytes, and `leftMs` tells how long the function may still take. */
  constructor({ folders, stores }: Invited, moving: Moving, leftMs: () => number) {
    this.#folders = folders instanceof FolderService ? folders : undefined;
    this.#stores = stores;
    this.#stagings = new FolderStagings(moving);
    this.#leftMs = leftMs;
  }

  attempt(): AttemptParties {
    const stores = this.#stores;
    this.#branches = stores && new Branches(stores, stores.newTxn(), this.#leftMs, this.#branches);
    return new AttemptParties(new FolderDrafts(this.#folders, this.#stagings), this.#branches);
  }

  /** Call it when the function has ended for good. Promises stay. */
  release(): Promise<unknown> | undefined {
    return this.#folders?.release(this.#stagings);
  }
}

/** The parties of one attempt. */
export class AttemptParties {
  readonly #folders: FolderDrafts;
  readonly #branches: Branches | undefined;

  constructor(folders = new FolderDrafts(), branches?: Branches) {
    this.#folders = folders;
    this.#branches = branches;
  }

  folder(name: string): TransactionFolder {
    return this.#folders.of(name);
  }

  join(name: string, options?: JoinOptions): Promise<unknown> {
    if (this.#branches) return this.#branches.join(name, options);
    throw new AyesError(
      "invalid",
      "t.join() requires a database, but none is configured. Pass databases with open({ stores }) or connect(url, { stores })",
    );
  }

  /** Whether the function has used any of them. */
  get isUsed(): boolean {
    return this.#folders.used.length > 0 || (this.#branches?.isUsed ?? false);
  }

  /** Where it reads keys, if they lie beside the rows that it has joined. */
  get keyBranch(): KeyBranch | undefined {
    return this.#branches?.keyBranch;
  }

  /** Why the attempt cannot commit, also if the function catches the error. */
  get flaw(): Why | undefined {
    return this.#folders.flaw ?? this.#branches?.flaw;
  }

  /** Why the function may have waited in vain. */
  get shortage(): Why | undefined {
    return this.#branches?.shortage;
  }

  /** Explains an error of the function that is due to others, so that it can run again. */
  explain(error: unknown): Why | undefined {
    return this.#branches?.explain(error);
  }

  /** Refuses all further calls. */
  close(): void {
    this.#folders.end();
    this.#branches?.close();
  }

  /** All promise, the cluster decides, all end. */
  async commit(cluster: OwnCommit): Promise<Ended> {
    const branches = this.#branches?.isUsed ? this.#branches : undefined;
    const part = this.#folders.part({ txn: branches?.txn, protocol: cluster.options.protocol });
    const folders = part && (await part);
    const send = folders?.send;
    if (branches) {
      const { txn } = branches;
      const decide = (stores: readonly string[], at?: DecidedAt) => cluster.decide({ stores, txn, send, at });
      const foresee = (stores: readonly string[]) => cluster.foresee(stores, txn);
      const found = this.#keysOf(cluster, txn);
      const keys = found && "then" in found ? await found : found;
      if (keys && "why" in keys) return { outcome: "aborted", txn, why: keys.why };
      if (keys) return await branches.commit({ decide }, [], keys);
      // Folders add operations of their own when they have voted.
      return await branches.commit(folders ? { decide } : { decide, foresee }, folders?.voters);
    }
    const decide = () => cluster.decide({ stores: [], send });
    return folders ? (await commitTogether(folders.txn, folders.voters, decide)).result : await decide();
  }

  /** Its keys, where a store keeps them, or why they cannot be had now. */
  #keysOf(cluster: OwnCommit, txn: string): KeyCommit | Promise<KeyCommit> | { why: Why } | undefined {
    if (!cluster.hasKeys) return undefined;
    try {
      void this.keyBranch;
    } catch (error) {
      const { kind, why } = asAyesError(error);
      if (kind === "request") throw error;
      return { why };
    }
    return cluster.keysOf(txn);
  }

  /** Undoes everything, unless `commit` was called. */
  end(): Promise<void> | undefined {
    return this.#branches?.end();
  }
}
