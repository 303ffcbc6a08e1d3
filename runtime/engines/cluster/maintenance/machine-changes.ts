/**
 * Puts another machine in the place of one that is lost. The replica begins there on an empty folder, with a copy of one that
 * is up.
 *
 * The lost machine may come back with old data, and must not be heard then. So its address is given up first, here and at all
 * other participants: they take no line from a machine that is not where they know it (`Post`).
 */

import type { NodeId } from "../../../../actors/transaction.js";
import type { Added } from "../../../api/cluster/nodes.js";
import type { MachineAddress } from "../../../api/cluster/shape.js";
import { AyesError } from "../../../api/errors.js";
import { dialPatiently } from "../../../network/connection.js";
import type { Distance } from "../../../nodes/hosts/distance.js";
import type { Supervisor } from "../../../nodes/supervisor/supervisor.js";
import { requireProof } from "../../../validation/machine-addresses.js";
import { moveReplica } from "../data-folder/cluster-file.js";
import { requireOthers } from "../status/serving-replicas.js";
import { checkMember } from "./members.js";
import { type RepairParts, repairAway } from "./repair.js";

type ReplaceParts = Pick<RepairParts, "shape" | "supervisor" | "restorer"> & { folder: string; distance: Distance };

const ANSWER_WITHIN_MS = 5000;

export async function replaceAway(
  asked: NodeId,
  at: MachineAddress | undefined,
  { folder, distance, ...parts }: ReplaceParts,
): Promise<Added> {
  const { shape, supervisor } = parts;
  const node = checkMember(asked, shape, "replaced");
  const before = distance.machines[node] ?? "";
  const target = at ?? before;
  requireProof(target, distance.certificates !== undefined);
  const beganAt = performance.now();
  if (supervisor.host(node) !== undefined) {
    throw new AyesError("invalid", `${node} is still running at ${before}`, {
      next: "stop it there permanently before you replace it",
      node,
    });
  }
  await requireOthers(node, shape.replicas, supervisor);
  await requireVacant(node, target, shape.cluster, distance);
  if (target !== before) {
    moveReplica(folder, shape, node, target);
    await Promise.all(shape.replicas.filter((other) => other !== node).map((other) => greetAgain(other, supervisor)));
  }
  const { source = "", keys, contents, lost } = await repairAway(node, parts);
  const waitedMs = Math.round(performance.now() - beganAt);
  return { node, source, keys, contents, ...(lost && { lost }), waitedMs };
}

/** Rejects unless the participant there answers, and has no data: they could be old. Nothing has changed then. */
async function requireVacant(target: NodeId, at: MachineAddress, cluster: string, distance: Distance): Promise<void> {
  const { self: source, certificates } = distance;
  const signal = AbortSignal.timeout(ANSWER_WITHIN_MS);
  let said = `${target} did not respond at ${at}`;
  const failed = (reason: string) => {
    said = reason;
  };
  const dialled = { at, greeting: { cluster, source, target, begins: true }, certificates };
  try {
    const line = await dialPatiently(dialled, { signal, failed });
    const refused = await new Promise<string | undefined>((resolve) => {
      signal.addEventListener("abort", () => resolve(said));
      line.open({ hear: () => resolve(undefined), end: resolve });
    });
    line.end("the check has finished");
    if (refused === undefined) return;
    said = refused;
  } catch {
    // The last failure says why.
  }
  const way = `start \`ayes participant --id ${target}\` with an empty data folder on the new machine, then run \`ayes node replace ${target} --at HOST:PORT\``;
  throw new AyesError("unavailable", `${said}. Nothing was changed`, { node: target, next: way });
}

/** Tells a participant where the others are. One that is away hears it when it is back. */
async function greetAgain(node: NodeId, supervisor: Supervisor): Promise<void> {
  const release = await supervisor.keepDown(node, "being updated with another participant's new address");
  await release(true).catch(() => undefined);
}
