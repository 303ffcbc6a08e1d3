/** Keeps the reserved connection for as long as this process has subscriptions or leases. Heartbeats and polls use it. */

import type { Ask } from "../../../participants/sql-branch/key-branch.js";
import type { Reserved } from "../../databases/connections.js";
import type { ClaimedJob } from "../job-store.js";
import type { JobDatabase } from "./job-database.js";

export class Reserve {
  readonly #database: JobDatabase;
  readonly #leases = new Set<string>();
  #isSubscribed = false;
  #isClosed = false;
  #held: { reserved: Reserved | undefined } | undefined;

  constructor(database: JobDatabase) {
    this.#database = database;
  }

  /** Undefined if statements must use the pool. */
  get ask(): Ask | undefined {
    this.#update();
    return this.#held?.reserved?.ask;
  }

  set isSubscribed(isSubscribed: boolean) {
    this.#isSubscribed = isSubscribed;
    // A worker unsubscribes after its last job, so a lease that is left has been abandoned.
    if (!isSubscribed) this.#leases.clear();
    this.#update();
  }

  add(jobs: readonly ClaimedJob[]): void {
    if (!this.#isSubscribed) for (const { lease } of jobs) this.#leases.add(lease);
    this.#update();
  }

  delete({ lease }: ClaimedJob): void {
    if (this.#leases.size > 0 && this.#leases.delete(lease)) this.#update();
  }

  close(): void {
    this.#isClosed = true;
    this.#update();
  }

  #update(): void {
    const home = this.#database.home;
    if (home && !this.#isClosed && (this.#isSubscribed || this.#leases.size > 0)) {
      this.#held ??= { reserved: home.adapter.connections.reserve() };
      return;
    }
    this.#held?.reserved?.release();
    this.#held = undefined;
  }
}
