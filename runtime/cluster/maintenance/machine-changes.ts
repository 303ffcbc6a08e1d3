/** Checks that a machine can take a copy of a replica, and cancels such a copy. */

import type { NodeId } from "../../../actors/transaction.js";
import type { MachineAddress } from "../../api/cluster/shape.js";
import { AyesError } from "../../api/errors.js";
import type { Distance } from "../../nodes/hosts/distance.js";
import type { Child } from "../../nodes/supervisor/child.js";
import { endpointOf, requireProof } from "../../validation/machine-addresses.js";
import { askMachine, type Vacancy } from "../machines/greetings.js";

/** Ends the copy that a machine is making, which fails the change that has asked for it. Returns whether there was one. */
export function cancelCopy({ spec, state, host }: Child): boolean {
  if (spec.copyFrom === undefined || state === "up") return false;
  host?.kill();
  return true;
}

/** Rejects unless the participant there answers, and has no data: they could be old. Resolves with the last epoch that it remembers. */
export async function requireVacant(
  target: NodeId,
  at: MachineAddress,
  cluster: string,
  distance: Distance,
  isRepair = false,
): Promise<number> {
  const { self: source, certificates } = distance;
  endpointOf(at);
  requireProof(at, certificates !== undefined);
  const greeting = { cluster, source, target, begins: true, ...(isRepair && { generations: distance.generations }) };
  const { answer, refused, remedy } = await askMachine({ at, greeting, certificates });
  if (!refused) return (answer as Vacancy).epoch;
  const way = `start \`ayes participant --id ${target}\` with an empty data folder at ${at} and try again, or give \`ayes node\` another address with --at`;
  const hasMoved = (distance.machines[target] ?? at) !== at;
  const move = `if ${target} has only changed its address, keep its data folder, and restart the coordinator with ${target}=${at} in --participants. For a new machine, `;
  const next = remedy ?? (hasMoved ? move + way : way);
  throw new AyesError("unavailable", `${refused.message}. Nothing was changed`, { node: target, next });
}
