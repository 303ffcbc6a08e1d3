/** The members of a cluster and how they commit, as its data folder records them. */

import type { NodeId, ProtocolName } from "../../../actors/transaction.js";

export type Shape = {
  /** 2: it has a register, or replicas on other machines, of which earlier versions do not know. */
  format: 1 | 2;
  /** The version of ayes that had it open last, to name to an older one that cannot read it. */
  version?: string;
  /** A unique name. */
  cluster: string;
  coordinators: NodeId[];
  replicas: NodeId[];
  /** The protocol of transactions that name none. */
  protocol: ProtocolName;
  /** The replicas that have to vote: all, or those that are up to date. In an `up-set` every replica may coordinate. */
  membership: Membership;
  /** Whether every node had its data once. From then on missing data are refused. */
  complete: boolean;
  /** Where the replicas are, if they are on machines of their own. Their data are there. */
  machines?: Record<NodeId, MachineAddress>;
  /** Where replicas were that are elsewhere since. Their data there are old, so options that still say so are corrected. */
  left?: Record<NodeId, MachineAddress[]>;
  /**
   * How often a replica on another machine was added, removed or given new storage. Storage of an earlier generation is never
   * accepted again, so the names of removed replicas stay. A missing name has generation 0. A rebuild raises the generation of
   * the coordinator.
   */
  generations?: Record<NodeId, number>;
  /** Whether a register keeps its decisions. Then no node decides without it. */
  register?: true;
  /** Whether replicas were added or removed later: then the option for their number is refused. */
  changed?: true;
  /** Whether the cluster had only one replica before a change of members. Releases up to 0.5.0 did not note that. */
  wasAlone?: boolean;
};

export type Role = "coordinator" | "replica" | "coordinator+replica";

/**
 * Which replicas must vote on a transaction.
 * - `all`: every replica. Writes abort while a replica is down.
 * - `up-set`: the in-sync replicas. Writes continue without a replica that is down. Requires three-phase commit.
 */
export type Membership = "all" | "up-set";

/** Where a machine listens, as `HOST:PORT`; an IPv6 address stands in brackets. */
export type MachineAddress = string;
