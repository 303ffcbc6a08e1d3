/**
 * The sign of life of this program in etcd: an entry with a lease. A transaction commits only while the program that began it
 * has its entry. So one that has slept for longer cannot commit, and what was ruled out may be forgotten with the entry.
 */

import { asAyesError } from "../../api/errors.js";
import { SingleFlight } from "../../async/single-flight.js";
import type { LoopHealth } from "../../diagnostics/outages.js";
import { namedIds, newProgram, programIn } from "../../encoding/ids.js";
import type { EtcdClient } from "../../network/etcd/client.js";
import { PROGRAMS } from "./key-layout.js";
import { grantLease, revokeLease } from "./leases.js";

/** How long a program that says nothing counts as alive. */
export const LEASE_S = 6;
const RENEW_MS = (LEASE_S * 1000) / 3;
/** How often the entry is written again, so that idle watches get a position that is not compacted yet. */
const PULSE_MS = 30_000;

type Lease = { ID: string; TTL?: string };
/** `onWake`: others may have taken this program for dead. `onSign`: etcd has heard of it, every two seconds. `health` is told of failed renewals. */
type LifeEvents = { onWake(): void; onSign(): Promise<void>; health?: LoopHealth };

export class Life {
  readonly #etcd: EtcdClient;
  /** The names that it has had: a new one after each lease that has ended. */
  readonly #names = new Set<string>();
  #lease = "";
  #hasLease = false;
  #newId: () => string;
  /** Transactions of which a request may still arrive, since its answer was lost. */
  readonly #late = new Set<string>();
  #timer: NodeJS.Timeout | undefined;
  readonly #renewing = new SingleFlight();
  readonly #beginning = new SingleFlight();
  #pulsedAt = 0;
  #isClosed = false;

  readonly #events: LifeEvents;

  private constructor(etcd: EtcdClient, events: LifeEvents) {
    this.#etcd = etcd;
    this.#events = events;
    // This name never gets an entry. So a transaction that begins before the first lease cannot commit, as recovery assumes.
    const name = newProgram();
    this.#names.add(name);
    this.#newId = namedIds(name);
  }

  /** A full etcd grants no lease, but answers reads. The process then starts without a lease, and each renewal asks for one. */
  static async begin(etcd: EtcdClient, events: LifeEvents): Promise<Life> {
    const life = new Life(etcd, events);
    await life.requireLease().catch((error: unknown) => {
      if (asAyesError(error).code !== "disk-full") throw error;
    });
    life.#wait();
    return life;
  }

  /** For a process that only reads, and may lack the permission to write. */
  static withoutLease(etcd: EtcdClient, events: LifeEvents): Life {
    const life = new Life(etcd, events);
    // A closed heartbeat neither asks for a lease nor writes.
    life.#isClosed = true;
    return life;
  }

  /** The lease with which everything goes that only matters while this program is alive. */
  get lease(): string {
    return this.#lease;
  }

  /** The entry of this program. */
  get entry(): string {
    return PROGRAMS + ([...this.#names].at(-1) ?? "");
  }

  /** A new id for a transaction, by which others know who has begun it. */
  newTxn(): string {
    return this.#newId();
  }

  /** Whether this program has made the id, under any of its names. */
  hasMade(txn: string): boolean {
    return this.#names.has(programIn(txn));
  }

  /** Whether all that was ever asked about a transaction has an answer. */
  isFresh(txn: string): boolean {
    return this.entry === PROGRAMS + programIn(txn) && !this.#late.has(txn);
  }

  /** To be called when an answer about a transaction was lost. */
  noteLate(txn: string): void {
    this.#late.add(txn);
  }

  /** Whether a request of this program about a transaction may still arrive, and take effect. */
  isLate(txn: string): boolean {
    return this.#late.has(txn);
  }

  /** Ends it at once, for all others to see. Resolves with whether etcd has answered. */
  async end(): Promise<boolean> {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    await this.#renewing.running;
    if (this.#lease === "") return false;
    return revokeLease(this.#etcd, this.#lease).then(
      () => true,
      () => false,
    );
  }

  /** Gets a lease if this process is known to have none. Rejects with the reason if etcd grants none. */
  async requireLease(): Promise<void> {
    if (!this.#hasLease && !this.#isClosed) await this.#beginning.run(() => this.#begin());
  }

  async #begin(): Promise<void> {
    const name = newProgram();
    const lease = await grantLease(this.#etcd, LEASE_S);
    await this.#etcd.transact({ do: [{ put: PROGRAMS + name, value: `${process.pid}`, lease }] });
    this.#names.add(name);
    // What was sent under an earlier name has no effect any more.
    this.#late.clear();
    this.#lease = lease;
    this.#hasLease = true;
    this.#newId = namedIds(name);
    this.#pulsedAt = performance.now();
  }

  #wait(): void {
    if (!this.#isClosed) this.#timer = setTimeout(() => void this.renew().then(() => this.#wait()), RENEW_MS).unref();
  }

  /** Says that this program is alive, under a new name if others could take it for dead. Never rejects. */
  renew(): Promise<void> {
    return this.#renewing.run(() => this.#renew());
  }

  async #renew(): Promise<void> {
    const startedAt = performance.now();
    try {
      if (this.#hasLease) await this.#keepAlive();
      await this.requireLease();
      // This read comes before the write, which a full etcd refuses.
      await this.#events.onSign();
      if (this.#hasLease && performance.now() - this.#pulsedAt > PULSE_MS) await this.#pulse();
      this.#events.health?.reset();
    } catch (error) {
      // The next renewal follows without backoff, because the lease is short.
      if (!this.#isClosed) this.#events.health?.failed(error, startedAt);
    }
  }

  /** The rest of the lease leaves time for a second member, if the first one is silent. */
  async #keepAlive(): Promise<void> {
    const how = { isRepeatable: true, withinMs: LEASE_S * 1000 - RENEW_MS };
    const { result } = await this.#etcd.gateway.ask<{ result: Lease }>("/v3/lease/keepalive", { ID: this.#lease }, how);
    if (Number(result.TTL ?? 0) > 0) return;
    this.#hasLease = false;
    this.#events.onWake();
  }

  async #pulse(): Promise<void> {
    await this.#etcd.transact({ do: [{ put: this.entry, value: `${process.pid}`, lease: this.#lease }] });
    this.#pulsedAt = performance.now();
  }
}
