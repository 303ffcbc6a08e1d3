/**
 * A dispatcher hands out jobs to the workers that it sees: one commit claims for all that are asking, and a new job wakes one that is
 * idle. The process that has opened a cluster dispatches for its own workers and for those of its clients. With etcd, each process
 * dispatches for itself.
 *
 * A job is leased only to a worker that has just asked for it. So a worker that stalls or dies while it is idle costs no job an attempt.
 */

import type { Claim } from "../../job-store.js";
import type { ClaimOrder } from "../claiming.js";
import type { Subscriber } from "./notifications.js";

export interface Dispatcher {
  claim(order: ClaimOrder, claimant: Claimant): Promise<Claim>;
  /** Reports the events of a queue until the returned function is called, beginning with `INITIAL_EVENTS`. */
  subscribe(queue: string, subscriber: Subscriber): () => void;
  close(): Promise<void>;
}

export type Claimant = {
  /** A subscriber that is named in a claim gets `ready` only while its latest claim has left it idle, and only when it is its turn. */
  subscriber?: Subscriber | undefined;
  /** Is called before the claim rejects, if it may have committed. */
  onLost(): void;
  /** Nothing is claimed for a caller that has left before its claim has begun. */
  hasLeft?(): boolean;
};

/** Lets another store use a dispatcher without being able to close it. */
export function shared(dispatcher: Dispatcher): Dispatcher {
  return {
    claim: (order, claimant) => dispatcher.claim(order, claimant),
    subscribe: (queue, subscriber) => dispatcher.subscribe(queue, subscriber),
    close: async () => undefined,
  };
}
