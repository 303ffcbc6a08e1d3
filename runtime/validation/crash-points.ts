/** Tells which crash points a node can reach, and which of them take targets. */

import type { ProtocolName } from "../../actors/transaction.js";
import { CRASH_POINTS, type CrashPoint, type Trigger } from "../api/cluster/crash-points.js";

/** Whether the message goes only to the targets of the plan, of which there may be none. */
export function takesTargets(point: CrashPoint): boolean {
  return CRASH_POINTS[point].moment === "partial-release";
}

/**
 * The points that a node can come to. Replicas vote; in two-phase commit coordinators alone ask and decide, in
 * three-phase commit any node may lead.
 */
export function pointsOf(
  { coordinates, replicates }: { coordinates: boolean; replicates: boolean },
  protocols: readonly ProtocolName[] = ["2pc", "3pc"],
): CrashPoint[] {
  const three = protocols.includes("3pc");
  const leads = three || coordinates;
  const comes: Record<Trigger, boolean> = {
    prepare: leads,
    vote: replicates,
    precommit: three,
    "precommit-ack": three,
    decision: leads,
    ack: replicates && protocols.includes("2pc"),
    turn: true,
  };
  return (Object.keys(CRASH_POINTS) as CrashPoint[]).filter((point) => comes[CRASH_POINTS[point].on]);
}
