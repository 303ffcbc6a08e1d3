/** Turns the operations of a transaction into steps of etcd. */

import { isHiddenKey } from "../../../actors/data/key-order.js";
import { lifetimeOf, writeOf } from "../../../actors/data/operations.js";
import type { ClientOperation, Stored, TxnId, Why } from "../../../actors/transaction.js";
import type { EtcdClient } from "../../network/etcd/client.js";
import type { Action } from "../../network/etcd/messages.js";
import { DELETED, entryOf } from "./key-layout.js";
import { grantLease, type LastingLease, SharedLeases } from "./leases.js";
import { valueText } from "./values.js";

/** `begunAt`: from when keys live, by the clock here. `seen`: the keys that its operations read. `leases`: of keys that expire, by when they do, for all tries. */
export type Writing = {
  txn: TxnId;
  begunAt: number;
  operations: readonly ClientOperation[];
  seen: ReadonlyMap<string, Stored | undefined>;
  leases: Map<number, Promise<string>>;
};

export class Steps {
  readonly #etcd: EtcdClient;
  readonly #marked: LastingLease;
  readonly shared: SharedLeases;

  /** `marked`: for the marks of deleted keys. */
  constructor(etcd: EtcdClient, marked: LastingLease) {
    this.#etcd = etcd;
    this.#marked = marked;
    this.shared = new SharedLeases(etcd);
  }

  /** The steps, or why one of them cannot be. */
  async of({ txn, begunAt, operations, seen, leases }: Writing): Promise<Action[] | Why> {
    const steps: Action[] = [];
    for (const operation of operations) {
      const write = writeOf(operation, txn, (key) => seen.get(key)?.value);
      if ("code" in write) return write;
      const { key, value } = write;
      if (value === undefined) {
        const lease = await this.#marked.get();
        steps.push({ remove: entryOf(key) }, { put: DELETED + key, value: txn, lease });
      } else {
        const old = seen.get(key);
        const expiresAt = expiryIn(operation, begunAt, old);
        const put = { put: entryOf(key), value: valueText(txn, value, expiresAt) };
        if (expiresAt === undefined) steps.push(put);
        else if (expiresAt === old?.expiresAt) steps.push({ ...put, keepsLease: true });
        else steps.push({ ...put, lease: await this.#leaseOf(key, expiresAt, leases) });
      }
    }
    return steps;
  }

  /**
   * Each finished job leaves a hidden key that expires. A lease for each commit would cost one more write in etcd, which also revokes
   * only 1,000 leases a second. Readers skip expired keys, and nobody waits for the deletion of a hidden key, so its lease may end late.
   */
  #leaseOf(key: string, expiresAt: number, leases: Map<number, Promise<string>>): Promise<string> {
    if (!isHiddenKey(key)) return this.#leaseUntil(expiresAt, leases);
    const seconds = Math.max(1, Math.ceil((expiresAt - Date.now()) / 1000));
    return this.shared.get(seconds);
  }

  /** A lease that ends when the key has expired, not before. */
  #leaseUntil(expiresAt: number, leases: Map<number, Promise<string>>): Promise<string> {
    const seconds = Math.max(1, Math.ceil((expiresAt - Date.now()) / 1000));
    return leases.getOrInsertComputed(expiresAt, () => grantLease(this.#etcd, seconds));
  }
}

/** When a key that is written expires, if it does. `old` is what the operation has read of the key. */
export function expiryIn(operation: ClientOperation, begunAt: number, old: Stored | undefined): number | undefined {
  const { ttlMs, expiresAt } = lifetimeOf(operation, old);
  return ttlMs === undefined ? expiresAt : begunAt + ttlMs;
}
