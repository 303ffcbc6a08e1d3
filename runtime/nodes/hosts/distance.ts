/** What a coordinator knows of the other machines. Programs see this type: it imports nothing that they may not have. */

import type { Millis, NodeId } from "../../../actors/transaction.js";
import type { MachineAddress } from "../../api/cluster/shape.js";
import type { Certificates } from "../../network/certificates.js";

export type Distance = {
  machines: Readonly<Record<NodeId, MachineAddress>>;
  /** See `Shape`. */
  generations: Readonly<Record<NodeId, number>>;
  /** The node of this machine. */
  self: NodeId;
  certificates: Certificates | undefined;
  /** When this program has started. */
  since: Millis;
  /** How long votes are kept from the coordinator, so that a person can pull a plug meanwhile. */
  delayMs: Millis;
  /** How long decisions are kept from the participants, for the same reason. */
  tellDelayMs: Millis;
  /** Whether three-phase commit may run, though replicas can decide differently when a link is cut. */
  acceptUnsafe3pc: boolean;
  /** Whether the coordinator's server requires tokens now. */
  requiresTokens(): boolean;
};
