/** Tells which node coordinates a transaction. The id decides; in an up-set it is the leader. */

import { homeOf, type NodeId, type ProtocolName, type TxnId } from "../../../actors/transaction.js";
import type { Membership } from "../../api/cluster/shape.js";

export type CoordinatorsOptions = {
  coordinators: readonly NodeId[];
  replicas: readonly NodeId[];
  membership: Membership;
};

export class Coordinators {
  readonly #options: CoordinatorsOptions;
  /** The nodes that are up, in the order of their starts. */
  readonly #up: ReadonlySet<NodeId>;
  /** The leader of the in-sync replicas. */
  #leader: NodeId;

  constructor(options: CoordinatorsOptions, up: ReadonlySet<NodeId>) {
    this.#options = options;
    this.#up = up;
    this.#leader = options.replicas[0] ?? "";
  }

  /** Takes the leader that a replica has named. Returns false if that node is down, which the replica will notice in a moment. */
  follow(leader: NodeId | undefined): boolean {
    const isUp = leader !== undefined && this.#up.has(leader);
    if (isUp) this.#leader = leader;
    return isUp;
  }

  /**
   * A former leader holds all requests while it catches up, so writes must not return to it. They go to the replica that has run
   * longest, which leads or names the new leader.
   */
  onDown(node: NodeId): void {
    if (node === this.#leader) this.follow(this.#up.values().next().value);
  }

  /** The node that should coordinate an id. */
  homeOf(txn: TxnId): NodeId {
    const { membership, coordinators } = this.#options;
    return membership === "up-set" ? this.#leader : homeOf(txn, coordinators);
  }

  /** The one that does. In two-phase commit it is always the same; in three-phase commit any node may lead while it is down. */
  of(txn: TxnId, protocol: ProtocolName): NodeId | undefined {
    const { coordinators, replicas, membership } = this.#options;
    const home = this.homeOf(txn);
    if (this.#up.has(home)) return home;
    const isFixed = protocol === "2pc" && membership === "all";
    return isFixed ? undefined : [...coordinators, ...replicas].find((node) => this.#up.has(node));
  }
}
