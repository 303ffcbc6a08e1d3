/**
 * Adds a replica on another machine, or gives it new storage. That machine copies a replica that is up.
 *
 * The old machine or its old disk may come back, and must not vote then. So the replica's next generation is written down first,
 * here and at the other participants. They accept no connection from storage of an earlier generation.
 */

import type { NodeId } from "../../../../actors/transaction.js";
import type { Added } from "../../../api/cluster/nodes.js";
import type { Repaired } from "../../../api/cluster/repair.js";
import type { MachineAddress } from "../../../api/cluster/shape.js";
import { AyesError, asAyesError } from "../../../api/errors.js";
import { dialPatiently } from "../../../network/connection.js";
import type { Distance } from "../../../nodes/hosts/distance.js";
import type { NodeSpec } from "../../../nodes/node-spec.js";
import type { Child } from "../../../nodes/supervisor/child.js";
import { compact } from "../../../support/defined-properties.js";
import { endpointOf, requireProof } from "../../../validation/machine-addresses.js";
import { assignAddress, writeAddress, writeGeneration } from "../data-folder/cluster-file.js";
import { requireOthers } from "../status/serving-replicas.js";
import { enroll, type Members, membersWith } from "./members.js";
import { type RepairParts, refuseIfFull, rest, shownRestored } from "./repair.js";
import { requireAbsent } from "./standstill.js";

type MachineParts = Pick<RepairParts, "shape" | "supervisor" | "restorer"> & { folder: string; distance: Distance };

type AdmissionParts = Pick<MachineParts, "folder" | "shape" | "supervisor"> & { assign(members: Members): void };

const ANSWER_WITHIN_MS = 5000;

/** A replica that is up only gets the contents of files that it has lost. */
export async function repairAway(node: NodeId, parts: MachineParts): Promise<Repaired> {
  if (parts.supervisor.host(node) === undefined) return rebuildAt(node, undefined, parts);
  const mended = await parts.restorer.mendAll(node);
  if (mended.contents + mended.lost.length > 0) return { node, keys: 0, logRecords: 0, ...shownRestored(mended) };
  const next = `to rebuild its storage anyway, stop ${node}, delete its data folder, start it, and run the repair again`;
  await refuseIfFull(node, parts.supervisor);
  throw new AyesError("invalid", `${node} is up and all its files are intact`, { next, node });
}

export async function replaceAway(node: NodeId, at: MachineAddress | undefined, parts: MachineParts): Promise<Added> {
  const beganAt = performance.now();
  if (parts.supervisor.host(node) !== undefined) {
    throw new AyesError("invalid", `${node} is still running at ${parts.distance.machines[node]}`, {
      next: `stop it there permanently before you replace it, or run \`ayes node remove ${node}\` and add the new machine`,
      node,
    });
  }
  const { source = "", keys, contents, lost } = await rebuildAt(node, at, parts);
  return { node, source, keys, contents, ...(lost && { lost }), waitedMs: Math.round(performance.now() - beganAt) };
}

async function rebuildAt(node: NodeId, at: MachineAddress | undefined, parts: MachineParts): Promise<Repaired> {
  const { folder, shape, supervisor, distance, restorer } = parts;
  const target = at ?? distance.machines[node] ?? "";
  await requireOthers(node, shape.replicas, supervisor);
  await requireVacant(node, target, shape.cluster, distance);
  const release = await supervisor.keepDown(node, "being repaired");
  let source: NodeId | undefined;
  try {
    writeGeneration(folder, shape, node, target);
    await enroll(supervisor, shape, shape);
    await rest(node, { supervisor });
    [source] = await requireOthers(node, shape.replicas, supervisor);
    supervisor.child(node).spec.copyFrom = source;
  } finally {
    // Later it must not copy again, because it may have commits of its own then.
    await release(source !== undefined).finally(() => delete supervisor.child(node).spec.copyFrom);
  }
  const report = await supervisor.host(node)?.control.call((control) => control.inspect());
  const { keys = 0, logRecords = 0 } = report?.details ?? {};
  return { node, ...compact({ source }), keys, logRecords, ...shownRestored(await restorer.restored(node)) };
}

/** Adds a machine, in a standstill. The generation is written first, so that storage from an interrupted attempt is never accepted later. */
export async function admitMachine(
  spec: NodeSpec,
  at: MachineAddress,
  parts: AdmissionParts,
): Promise<Pick<Added, "source">> {
  const { folder, shape, supervisor, assign } = parts;
  const node = spec.self;
  const [before, after] = [membersWith(shape, shape.replicas), membersWith(shape, spec.replicas)];
  const [source = ""] = await requireOthers(node, shape.replicas, supervisor);
  writeGeneration(folder, shape, node, undefined);
  assignAddress(shape, node, at);
  try {
    await enroll(supervisor, shape, after);
    await requireAbsent(supervisor, node);
    assign(after);
    await supervisor.add({ ...spec, machine: at, copyFrom: source });
    delete supervisor.child(node).spec.copyFrom;
    writeAddress(folder, shape, node, at);
  } catch (error) {
    if (shape.replicas.includes(node)) {
      await supervisor.fence(node, "being removed");
      supervisor.remove(node);
    }
    assignAddress(shape, node, undefined);
    assign(before);
    await enroll(supervisor, shape, before);
    const { code, message } = asAyesError(error);
    throw new AyesError(code, `${node} was not added: ${message}`, { node });
  }
  return { source };
}

/** Ends the copy that a machine is making, which fails the change that has asked for it. Returns whether there was one. */
export function cancelCopy({ spec, state, host }: Child): boolean {
  if (spec.copyFrom === undefined || state === "up") return false;
  host?.kill();
  return true;
}

/** Rejects unless the participant there answers, and has no data: they could be old. Nothing has changed then. */
export async function requireVacant(
  target: NodeId,
  at: MachineAddress,
  cluster: string,
  distance: Distance,
): Promise<void> {
  const { self: source, certificates } = distance;
  endpointOf(at);
  requireProof(at, certificates !== undefined);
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
  const way = `start \`ayes participant --id ${target}\` with an empty data folder at ${at} and try again, or give \`ayes node\` another address with --at`;
  throw new AyesError("unavailable", `${said}. Nothing was changed`, { node: target, next: way });
}
