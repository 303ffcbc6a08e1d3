/**
 * Decides when this process works on which teardown. The process whose commit may have let a teardown go on continues it at once. For
 * the case that this process dies, each process with a worker also scans all teardowns, so no teardown depends on a queue.
 */

import type { StoreTransaction } from "../../../api/store.js";
import { Rounds } from "../../../async/background-loop.js";
import { eachOf } from "../../../async/each-of.js";
import { Semaphore } from "../../../async/semaphore.js";
import type { LoopHealth, Outages } from "../../../diagnostics/outages.js";
import { hiddenKey, hiddenParts } from "../../../encoding/hidden-keys.js";
import { draftOf } from "../job-draft.js";
import type { JobStore, KeyAccess } from "../job-store.js";
import { commit, entriesOf } from "../key-requests.js";
import { advanceTeardown, type Transit } from "./teardown.js";
import { SagaTransitions } from "./transitions.js";

/** It leaves most of a connection pool to the application. */
const CONCURRENCY = 4;
const SCAN_MS = 5000;
/** A teardown that this many scans have found probably waits for an operator. From then on, only every such scan works on it. */
const PATIENT_SCANS = 12;
const IDLE_ROUNDS = 50;

export class Teardowns {
  /** While the process has workers, it scans regularly. */
  hasWorkers: () => boolean = () => false;
  readonly #keys: KeyAccess;
  readonly #store: JobStore;
  readonly #health: LoopHealth;
  readonly #passes = new Semaphore(CONCURRENCY);
  readonly #rounds = new Rounds(() => this.#round());
  /** By run: the request whose pass has not begun yet, and the latest pass. */
  readonly #queued = new Map<string, Promise<void>>();
  readonly #latest = new Map<string, Promise<unknown>>();
  /** By run, how many scans have found its teardown. */
  #scans = new Map<string, number>();

  constructor(store: JobStore, keys: KeyAccess, outages: Outages) {
    this.#keys = keys;
    this.#store = store;
    this.#health = outages.loop("the children of a saga that has ended cannot be cancelled, so its compensation waits");
  }

  get isBusy(): boolean {
    return this.#latest.size > 0;
  }

  /** Resolves when the teardown of this run, and those that it leads to, have gone as far as they can. A failure is logged and retried. */
  request(run: string): Promise<void> {
    const queued = this.#queued.get(run);
    if (queued) return queued;
    const pass = Promise.resolve(this.#latest.get(run)).then(() => this.#passes.run(() => this.#pass(run)));
    const request = pass.then(async (followers) => {
      if (this.#latest.get(run) === pass) this.#latest.delete(run);
      await Promise.all(followers);
    });
    this.#latest.set(run, pass);
    this.#queued.set(run, request);
    return request;
  }

  /** Commits changes of sagas. `followers` receives the requests that the commit leads to. */
  async commit(work: Transit, followers: Promise<void>[] = []): Promise<void> {
    await commit(this.#keys, (t) => this.within(t, work, followers));
  }

  /** Like `commit`, as a part of another transaction. */
  async within(t: StoreTransaction, work: Transit, followers: Promise<void>[] = []): Promise<void> {
    const sagas = new SagaTransitions(t, this.#keys);
    await work(sagas, t);
    for (const change of sagas.changes) draftOf(t).add(change);
    draftOf(t).onEnd(() => this.follow(sagas, followers));
  }

  /** Call this when the attempt of a transaction has ended. If it has not committed, the requests find nothing new. */
  follow({ touched }: SagaTransitions, followers: Promise<void>[] = []): void {
    for (const run of touched) followers.push(this.request(run));
  }

  startScanning(): void {
    this.#rounds.wake(SCAN_MS);
  }

  async scan(): Promise<void> {
    const scans = new Map<string, number>();
    for await (const { key } of entriesOf(this.#keys, { prefix: hiddenKey(["teardown"]), values: false })) {
      const run = String(hiddenParts(String(key)).at(-1));
      scans.set(run, (this.#scans.get(run) ?? 0) + 1);
    }
    this.#scans = scans;
    const due = [...scans].filter(([, count]) => count < PATIENT_SCANS || count % PATIENT_SCANS === 0);
    await eachOf(due, CONCURRENCY, ([run]) => this.request(run));
  }

  /** Resolves when no pass is left. Busy workers can keep requesting passes, so it gives up after more rounds than a tree needs. */
  async idle(): Promise<void> {
    for (let rounds = 0; this.isBusy && rounds < IDLE_ROUNDS; rounds += 1) await Promise.all(this.#latest.values());
  }

  /** It does not wait for a scan, which may be waiting for a database that is down. */
  close(): void {
    void this.#rounds.close();
    this.#health.reset();
  }

  async #pass(run: string): Promise<Promise<void>[]> {
    const [followers, startedAt]: [Promise<void>[], number] = [[], performance.now()];
    this.#queued.delete(run);
    try {
      await advanceTeardown(
        { keys: this.#keys, store: this.#store, commit: (work) => this.commit(work, followers) },
        run,
      );
      this.#health.reset();
    } catch (error) {
      const backoffMs = this.#health.failed(error, startedAt);
      if (this.#health.failure?.code !== "closed") this.#rounds.wake(backoffMs);
    }
    return followers;
  }

  /** The workers report an engine that cannot be read. */
  async #round(): Promise<number | undefined> {
    if (!this.hasWorkers() && !this.#health.failure) return undefined;
    const isRead = await this.scan().then(
      () => true,
      () => false,
    );
    if (isRead && this.#scans.size === 0) this.#health.reset();
    return this.hasWorkers() || (!isRead && this.#health.failure?.code !== "closed") ? SCAN_MS : undefined;
  }
}
