/** The dispatcher that runs in this process. It has one watch for all queues. */

import { Semaphore } from "../../../../async/semaphore.js";
import type { Outages } from "../../../../diagnostics/outages.js";
import type { Claim, KeyAccess } from "../../job-store.js";
import { QueueMap } from "../../queue-map.js";
import { Claimer, type ClaimOrder } from "../claiming.js";
import type { Claimant, Dispatcher } from "./dispatcher.js";
import { Notifications, type Subscriber } from "./notifications.js";
import { QueueDispatcher } from "./queue-dispatcher.js";

/** The most queues with a claim in progress. A cluster claims for all its clients. */
const CONCURRENCY = 6;
const CLUSTER_CONCURRENCY = 32;

export class LocalDispatcher implements Dispatcher {
  readonly #keys: KeyAccess;
  readonly #notifications: Notifications;
  readonly #claims: Semaphore;
  readonly #queues = new QueueMap<QueueDispatcher>(({ hasSubscribers }) => hasSubscribers);
  #isClosed = false;

  constructor(keys: KeyAccess, outages: Outages) {
    this.#keys = keys;
    this.#claims = new Semaphore(keys.isCluster ? CLUSTER_CONCURRENCY : CONCURRENCY);
    this.#notifications = new Notifications(keys, outages, (queue, key) => this.#of(queue).claimer.notify(key));
  }

  claim(order: ClaimOrder, claimant: Claimant): Promise<Claim> {
    return this.#of(order.queue).claim(order, claimant);
  }

  subscribe(queue: string, subscriber: Subscriber): () => void {
    if (this.#isClosed) return () => undefined;
    const dispatcher = this.#of(queue);
    dispatcher.add(subscriber);
    this.#notifications.add(queue, (event) => dispatcher.report(event));
    return () => {
      dispatcher.remove(subscriber);
      if (!dispatcher.hasSubscribers) this.#notifications.remove(queue);
    };
  }

  close(): Promise<void> {
    this.#isClosed = true;
    for (const [, dispatcher] of this.#queues.entries()) dispatcher.removeAll();
    return this.#notifications.close();
  }

  #of(queue: string): QueueDispatcher {
    return this.#queues.of(queue, () => new QueueDispatcher(new Claimer(this.#keys, queue), this.#claims));
  }
}
