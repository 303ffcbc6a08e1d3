/** Leases of etcd: entries that have one are deleted when it ends, by the clock of etcd. */

import type { EtcdClient } from "../../network/etcd/client.js";

/** A new lease. One that was asked for twice and is not used ends by itself. */
export async function grantLease(etcd: EtcdClient, seconds: number): Promise<string> {
  const asked = { isRepeatable: true };
  return (await etcd.gateway.ask<{ ID: string }>("/v3/lease/grant", { TTL: String(seconds) }, asked)).ID;
}

/** Ends a lease, with all entries that have it. */
export async function revokeLease(etcd: EtcdClient, lease: string): Promise<void> {
  await etcd.gateway.ask("/v3/lease/revoke", { ID: lease }, { isRepeatable: true });
}

/** When a lease ends, in milliseconds since 1970 by the clock here. */
export async function endOfLease(etcd: EtcdClient, lease: string): Promise<number> {
  const asked = { isRepeatable: true, isRead: true };
  const { TTL } = await etcd.gateway.ask<{ TTL?: string }>("/v3/lease/timetolive", { ID: lease }, asked);
  return Date.now() + Math.max(0, Number(TTL ?? 0)) * 1000;
}

/** One lease for many entries that have to stay for some time, and need not go at its end. */
export class LastingLease {
  readonly #etcd: EtcdClient;
  readonly #seconds: number;
  #lease: Promise<string> | undefined;
  #until = 0;

  constructor(etcd: EtcdClient, seconds: number) {
    this.#etcd = etcd;
    this.#seconds = seconds;
  }

  /** A lease that lasts at least so long from now on. */
  get(): Promise<string> {
    if (performance.now() > this.#until) this.renew();
    this.#lease ??= grantLease(this.#etcd, 2 * this.#seconds);
    this.#lease.catch(() => this.renew());
    return this.#lease;
  }

  /** Takes another one from now on: this one has ended earlier than it should, as for a program that has slept. */
  renew(): void {
    this.#lease = undefined;
    this.#until = performance.now() + this.#seconds * 1000;
  }
}

/** How long a shared lease takes new entries. Its entries are deleted up to twice this long after their time. */
const SHARED_S = 10;

/** Leases that the entries with about the same time to live share. */
export class SharedLeases {
  readonly #etcd: EtcdClient;
  readonly #leases = new Map<number, Promise<string>>();
  #grantedAt = 0;

  constructor(etcd: EtcdClient) {
    this.#etcd = etcd;
  }

  /** A lease that lasts at least this long from now on. */
  get(seconds: number): Promise<string> {
    // The monotonic clock may stand still while the machine sleeps, and the wall clock may step back.
    const now = Date.now();
    if (Math.abs(now - this.#grantedAt) > SHARED_S * 1000) {
      this.#leases.clear();
      this.#grantedAt = now;
    }
    const rounded = (Math.ceil(seconds / SHARED_S) + 1) * SHARED_S;
    const lease = this.#leases.getOrInsertComputed(rounded, () => grantLease(this.#etcd, rounded));
    lease.catch(() => this.#leases.delete(rounded));
    return lease;
  }

  /** Takes new leases from now on, because etcd has not found one. */
  renew(): void {
    this.#leases.clear();
  }
}
