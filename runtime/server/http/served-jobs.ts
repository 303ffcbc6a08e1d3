/** Connects the workers of one client to the dispatcher of the cluster. Their subscriptions end with the connection. */

import { jobsIn } from "../../addons/jobs/jobs.js";
import {
  checkOrder,
  checkSubscriptions,
  type DispatchCalls,
  type SentClaim,
  writeClaim,
} from "../../addons/jobs/keys/dispatch/calls.js";
import type { QueueEvent, Subscriber } from "../../addons/jobs/keys/dispatch/notifications.js";
import type { KeyJobStore } from "../../addons/jobs/keys/key-job-store.js";
import type { ReturningCluster } from "../../api/cluster/cluster.js";
import { Waiters } from "../../async/wake-up.js";
import type { Grant } from "../../engines/calls/roles.js";
import { requireJobs } from "../access/rights.js";

/** It is below the time for which a client waits for the response to a call. */
const POLL_MS = 4000;

type Subscribed = { subscriber: Subscriber; unsubscribe(): void };

export class ServedJobs implements DispatchCalls {
  readonly #store: KeyJobStore;
  readonly #grant: Grant;
  /** Undefined until the client has sent its subscriptions. */
  #subscriptions: Map<number, Subscribed> | undefined;
  readonly #events = new Map<number, Set<QueueEvent>>();
  readonly #polls = new Waiters();
  #hasLeft = false;

  constructor(cluster: ReturningCluster, grant: Grant) {
    this.#store = jobsIn(cluster).store as KeyJobStore;
    this.#grant = grant;
  }

  /** The client may have died, so the server hands back the jobs that the client cannot have received. */
  async claim(given: unknown, subscription: number | undefined): Promise<SentClaim> {
    requireJobs(this.#grant, "claimJobs");
    const order = checkOrder(given);
    const handBack = (): void => this.#store.handBack(order);
    const claim = await this.#store.dispatcher.claim(order, {
      subscriber: subscription === undefined ? undefined : this.#subscriptions?.get(subscription)?.subscriber,
      onLost: handBack,
      hasLeft: () => this.#hasLeft,
    });
    if (this.#hasLeft && claim.jobs.length > 0) handBack();
    return writeClaim(claim);
  }

  async subscribe(given: unknown): Promise<void> {
    requireJobs(this.#grant, "subscribeJobs");
    if (!this.#hasLeft) this.#replace(new Map(checkSubscriptions(given)));
  }

  async poll(): ReturnType<DispatchCalls["poll"]> {
    requireJobs(this.#grant, "pollJobs");
    if (!this.#subscriptions) return null;
    if (this.#events.size === 0 && this.#subscriptions.size > 0) await this.#polls.wait(POLL_MS);
    const reported = [...this.#events].map(([number, events]): [number, QueueEvent[]] => [number, [...events]]);
    this.#events.clear();
    return reported;
  }

  /** Is called when no further response can reach the client. */
  leave(): void {
    this.#hasLeft = true;
    this.#replace(new Map());
  }

  #replace(queues: ReadonlyMap<number, string>): void {
    const earlier = this.#subscriptions;
    this.#subscriptions = new Map(
      [...queues].map(([number, queue]) => [number, earlier?.get(number) ?? this.#subscribe(number, queue)]),
    );
    for (const [number, { unsubscribe }] of earlier ?? []) if (!queues.has(number)) unsubscribe();
    if (queues.size === 0) this.#polls.wakeAll();
  }

  #subscribe(number: number, queue: string): Subscribed {
    const subscriber: Subscriber = (event) => {
      this.#events.set(number, (this.#events.get(number) ?? new Set<QueueEvent>()).add(event));
      this.#polls.wakeAll();
    };
    const end = this.#store.dispatcher.subscribe(queue, subscriber);
    const unsubscribe = (): void => {
      end();
      this.#events.delete(number);
    };
    return { subscriber, unsubscribe };
  }
}
