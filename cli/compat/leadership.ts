/** Finds the leader, as far as this process can know it, and reports when it is this process. */

import type { MembershipStatus } from "../../actors/membership/view.js";
import type { NodeId } from "../../actors/transaction.js";
import { deferred } from "../../runtime/async/deferred.js";
import type { PeerReport } from "./tcp.js";

type LeadershipOptions = {
  self: NodeId;
  /** In the order in which they are elected. */
  nodes: readonly NodeId[];
  membership(): MembershipStatus | undefined;
};

/**
 * Processes that serve agree on a leader. After a total failure none serves: then the lowest one that is up speaks for
 * the others. It cannot decide anything, but the master needs a process that answers. It goes on to listen until there is
 * a real leader, since the master may know of no other.
 */
export class Leadership {
  readonly #options: LeadershipOptions;
  readonly #up = new Set<NodeId>();
  readonly #known = deferred();
  #listener: () => void = () => undefined;
  /** The last one that was known. */
  #last: NodeId | undefined;
  #speaks = false;
  #began = false;

  constructor(options: LeadershipOptions) {
    this.#options = options;
  }

  /** Begins, once it is known which processes are up. */
  begin(): void {
    this.#began = true;
    this.look();
  }

  /** Resolves when there is a leader for the first time. */
  known(): Promise<void> {
    return this.#known.promise;
  }

  onLead(listener: () => void): void {
    this.#listener = listener;
  }

  leader(): NodeId | undefined {
    return this.#speaks ? this.#options.self : this.#leads();
  }

  learn({ peer, up }: PeerReport): void {
    if (up) this.#up.add(peer);
    else this.#up.delete(peer);
    // Forget the last leader: the failed peer may have led, and said so, while this process did not know.
    const { serves = false, waitingWith = [] } = this.#options.membership() ?? {};
    if (!up && !serves && !waitingWith.includes(peer)) this.#last = undefined;
  }

  /** Looks for a new leader, and calls the listener if it is this process. */
  look(): void {
    const { self, membership } = this.#options;
    const serves = membership()?.serves === true;
    if (serves) this.#speaks = false;
    const leader = this.#leads();
    if (leader === undefined) return;
    this.#known.resolve();
    if (leader === this.#last) return;
    this.#last = leader;
    if (leader !== self) return;
    this.#speaks = !serves;
    this.#listener();
  }

  #leads(): NodeId | undefined {
    const { self, nodes, membership } = this.#options;
    const { serves = false, leader, waitingWith = [] } = membership() ?? {};
    if (serves) return leader;
    const others = [...this.#up];
    // A process of which nothing is known yet may serve.
    if (!this.#began || !others.every((node) => waitingWith.includes(node))) return undefined;
    return nodes.find((node) => node === self || others.includes(node));
  }
}
