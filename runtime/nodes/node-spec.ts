/** Describes a node to the thread or process that runs it, and to those who examine its data. */

import { dirname, join } from "node:path";
import type { Validator } from "../../actors/data/validator.js";
import type { Address, NodeId } from "../../actors/transaction.js";
import type { Settings } from "../../actors/waits/timeouts.js";
import type { LmdbOptions } from "../../storage/lmdb/options.js";
import type { Target } from "../../storage/maintenance/snapshot.js";
import type { MachineAddress } from "../api/cluster/shape.js";
import type { StepPlan } from "../api/cluster/stepping.js";
import type { TraceFilter } from "./instrumentation/trace-filter.js";
import type { LinkFaults } from "./transport/transport.js";

/** Options of a node. Plain data, since they are sent to its thread or process. */
export type NodeSpec = {
  cluster: string;
  self: NodeId;
  coordinators: NodeId[];
  replicas: NodeId[];
  /** See `NodeOptions`. */
  founders?: NodeId[] | undefined;
  /** See `Env`. */
  wasAlone?: boolean | undefined;
  floor?: number | undefined;
  folder: string;
  /** Whether the store may be made. Otherwise a missing one is refused. */
  create: boolean;
  /** The last incarnation that the supervisor has seen. An older store is refused. */
  sinceEpoch?: number;
  /** Whether the store was checked in this run of the cluster, and only the node itself has had it since. */
  scrubbed?: boolean;
  /** See `Trust`. The host sets it. */
  run?: number;
  settings: Settings;
  /** The rule for its votes from the first one on (default `always`). */
  validator?: Validator | undefined;
  /** Whether it keeps contents of files that are not needed any more. */
  keepsContents?: boolean;
  /** Plan of the messages and commits to hold for stepping, from the first turn on. */
  step?: StepPlan | undefined;
  /** Memory of its `Signals`, if it is a replica in a thread. */
  signals?: SharedArrayBuffer;
  /** Filter for the journal that it sends, from the first turn on. Without one it sends none. */
  traceFilter?: TraceFilter | undefined;
  /** Whether to report how long each phase of each transaction takes. */
  timed?: boolean;
  /** Faults of its links, made on purpose. */
  links?: LinkFaults;
  /** The folder of the sockets, for nodes in processes. */
  sockets: string;
  /** See `SocketOptions`. */
  detour?: string | undefined;
  /** Where the register of decisions is, if the cluster has one. */
  register?: RegisterPlace | undefined;
  /** Where its machine is, if it runs on another one. */
  machine?: MachineAddress | undefined;
  /** The participant whose store it copies when it has lost its own. */
  copyFrom?: NodeId | undefined;
};

/** The address of an etcd cluster, and certificates of the authorities to trust there. */
export type RegisterPlace = {
  url: string;
  ca?: string | undefined;
  /** The generation of the coordinator, if it was rebuilt (MEM10). */
  generation?: number | undefined;
};

/** The address of the router, the only client of the nodes. It is part of the wire format. */
export const ROUTER: Address = "gateway";

/** The store of a node, to be examined. */
export function targetOf({ folder, cluster, self, sinceEpoch = 0 }: NodeSpec): Target {
  return { folder, identity: { cluster, node: self }, sinceEpoch };
}

/** How a node opens its storage. */
export function storageOptionsOf(spec: NodeSpec): LmdbOptions {
  const { cluster, self, folder, coordinators, replicas, create, sinceEpoch, scrubbed = false, run } = spec;
  const { retainedChanges } = spec.settings;
  const peers = new Set([...coordinators, ...replicas].filter((node) => node !== self));
  const others = [...peers].map((node) => join(dirname(folder), node));
  return { folder, identity: { cluster, node: self }, create, sinceEpoch, retainedChanges, scrubbed, run, others };
}
