/** Uses the dispatcher of a cluster's server. */

import { ERRORS } from "../../../../api/error-codes.js";
import { type AyesError, asAyesError, isTransient } from "../../../../api/errors.js";
import { Rounds } from "../../../../async/background-loop.js";
import type { LoopHealth, Outages } from "../../../../diagnostics/outages.js";
import type { Subscription } from "../../../../engines/calls/table.js";
import type { Claim } from "../../job-store.js";
import type { ClaimOrder } from "../claiming.js";
import { type DispatchCalls, readClaim } from "./calls.js";
import type { Claimant, Dispatcher } from "./dispatcher.js";
import { INITIAL_EVENTS, NOT_NOTIFIED, type Subscriber } from "./notifications.js";

/** A call waits for the connection by itself, so the backoff after a failure can be short. */
const RETRY_MS = 250;

type Subscribed = { queue: string; subscriber: Subscriber };

export class RemoteDispatcher implements Dispatcher {
  readonly #calls: DispatchCalls;
  readonly #health: LoopHealth;
  readonly #subscriptions = new Map<number, Subscribed>();
  readonly #numbers = new Map<Subscriber, number>();
  readonly #updates = new Rounds(() => this.#update());
  #count = 0;
  #isPolling = false;
  #mayHaveMissedEvents = false;

  constructor(calls: DispatchCalls, outages: Outages) {
    this.#calls = calls;
    this.#health = outages.loop(NOT_NOTIFIED);
  }

  async claim(order: ClaimOrder, claimant: Claimant): Promise<Claim> {
    const { subscriber } = claimant;
    try {
      return readClaim(order.queue, await this.#calls.claim(order, subscriber && this.#numbers.get(subscriber)));
    } catch (thrown) {
      const error = asAyesError(thrown);
      if (mayHaveClaimed(error)) claimant.onLost();
      throw error;
    }
  }

  subscribe(queue: string, subscriber: Subscriber): () => void {
    const number = ++this.#count;
    this.#subscriptions.set(number, { queue, subscriber });
    this.#numbers.set(subscriber, number);
    this.#updates.wake(0);
    return () => {
      this.#subscriptions.delete(number);
      this.#numbers.delete(subscriber);
      this.#updates.wake(0);
    };
  }

  /** It waits for no call, because the server may be unreachable. The subscriptions end with the connection. */
  async close(): Promise<void> {
    this.#subscriptions.clear();
    this.#health.reset();
    void this.#updates.close();
  }

  /** Sends all subscriptions to the server. Resolves with when to do that again. */
  async #update(): Promise<number | undefined> {
    try {
      await this.#calls.subscribe([...this.#subscriptions].map(([number, { queue }]): Subscription => [number, queue]));
    } catch (error) {
      return this.#retryMsAfter(asAyesError(error));
    }
    this.#health.reset();
    if (this.#mayHaveMissedEvents)
      for (const { subscriber } of this.#subscriptions.values()) for (const event of INITIAL_EVENTS) subscriber(event);
    this.#mayHaveMissedEvents = false;
    if (!this.#isPolling) void this.#poll();
    return undefined;
  }

  #retryMsAfter(error: AyesError): number | undefined {
    if (this.#subscriptions.size === 0) return undefined;
    // The claims report an outage.
    return isTransient(error.why, "minutes") ? RETRY_MS : this.#health.failed(error);
  }

  async #poll(): Promise<void> {
    this.#isPolling = true;
    while (this.#subscriptions.size > 0) {
      // A failure that lasts makes the next update fail too, which reports it.
      const reported = await this.#calls.poll().catch(() => undefined);
      if (!reported) {
        this.#mayHaveMissedEvents = true;
        this.#updates.wake(reported === null ? 0 : RETRY_MS);
        break;
      }
      for (const [number, events] of reported)
        for (const event of events) this.#subscriptions.get(number)?.subscriber(event);
    }
    this.#isPolling = false;
  }
}

/** A server that is short of memory replaces a large response with `overloaded`. */
function mayHaveClaimed({ code }: AyesError): boolean {
  return ERRORS[code].class !== "refused" || code === "overloaded" || code === "too-large";
}
