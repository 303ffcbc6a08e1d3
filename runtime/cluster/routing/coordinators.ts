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
  readonly #isUp: (node: NodeId) => boolean;
  /** In an up-set; learned from the nodes that do not lead. */
  leader: NodeId;

  constructor(options: CoordinatorsOptions, isUp: (node: NodeId) => boolean) {
    this.#options = options;
    this.#isUp = isUp;
    this.leader = options.replicas[0] ?? "";
  }

  /** The node that should coordinate an id. */
  homeOf(txn: TxnId): NodeId {
    const { membership, coordinators } = this.#options;
    return membership === "up-set" ? this.leader : homeOf(txn, coordinators);
  }

  /** The one that does. In two-phase commit it is always the same; in three-phase commit any node may lead while it is down. */
  of(txn: TxnId, protocol: ProtocolName): NodeId | undefined {
    const { coordinators, replicas, membership } = this.#options;
    const home = this.homeOf(txn);
    if (this.#isUp(home)) return home;
    const isFixed = protocol === "2pc" && membership === "all";
    return isFixed ? undefined : [...coordinators, ...replicas].find(this.#isUp);
  }
}
