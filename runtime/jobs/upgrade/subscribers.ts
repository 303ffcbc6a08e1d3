/** Keeps the listeners of each queue subscribed to the store that holds the jobs, which can change while they listen. */

import type { JobStore, QueueListener } from "../job-store.js";

type Subscriber = { queue: string; listener: QueueListener; unsubscribe?: (() => void) | undefined };

export class Subscribers {
  readonly #byQueue = new Map<string, Set<Subscriber>>();
  #store: JobStore | undefined;

  get isEmpty(): boolean {
    return this.#byQueue.size === 0;
  }

  listenersOf(queue: string): QueueListener[] {
    return [...(this.#byQueue.get(queue) ?? [])].map(({ listener }) => listener);
  }

  has(queue: string): boolean {
    return this.#byQueue.has(queue);
  }

  add(queue: string, listener: QueueListener): () => void {
    const subscriber: Subscriber = { queue, listener, unsubscribe: this.#store?.subscribe(queue, listener) };
    const subscribers = this.#byQueue.get(queue) ?? new Set();
    this.#byQueue.set(queue, subscribers.add(subscriber));
    return () => {
      if (!subscribers.delete(subscriber)) return;
      if (subscribers.size === 0) this.#byQueue.delete(queue);
      subscriber.unsubscribe?.();
    };
  }

  moveTo(store: JobStore | undefined): void {
    if (store === this.#store) return;
    this.#store = store;
    for (const subscribers of this.#byQueue.values()) {
      for (const subscriber of subscribers) {
        subscriber.unsubscribe?.();
        subscriber.unsubscribe = store?.subscribe(subscriber.queue, subscriber.listener);
      }
    }
  }
}
