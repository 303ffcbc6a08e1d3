/** Remembers at a participant's machine to which cluster its node belongs, so that it starts again by itself. */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { Rule, Validator } from "../../../actors/data/validator.js";
import type { Envelope } from "../../../actors/message.js";
import type { NodeId } from "../../../actors/transaction.js";
import { isFile, readText } from "../../../storage/guard.js";
import { isFull } from "../../../storage/lmdb/space.js";
import type { MachineAddress } from "../../api/cluster/shape.js";
import { AyesError } from "../../api/errors.js";
import type { Enrolment } from "../../nodes/hosts/machine.js";
import type { NodeSpec } from "../../nodes/node-spec.js";
import { isEnvelope } from "../../nodes/transport/message-shape.js";
import { tryOr } from "../../support/thrown-values.js";
import { PARTICIPANT_FILE, readEpochs, SHAPE_FILE, writeBeside } from "../data-folder/cluster-file.js";

/** Undefined in a new folder. Throws `wrong-cluster` for the folder of a whole cluster, or of another node. */
export function readEnrolment(folder: string, id: string): Enrolment | undefined {
  const path = join(folder, PARTICIPANT_FILE);
  if (!isFile(path)) {
    if (existsSync(join(folder, SHAPE_FILE))) {
      throw new AyesError("wrong-cluster", `${folder} is the data folder of a whole cluster, not of a participant`, {
        next: "give the participant a folder of its own",
      });
    }
    return undefined;
  }
  const found = parse(path);
  const { self } = found.spec;
  if (self === id) return found;
  throw new AyesError("wrong-cluster", `${folder} holds the data of participant ${self}, not of ${id}`, {
    next: `start participant ${self} on this folder, or give ${id} another folder`,
  });
}

export function writeEnrolment(folder: string, enrolment: Enrolment): void {
  try {
    writeBeside(folder, PARTICIPANT_FILE, `${JSON.stringify({ format: 1, ...enrolment }, undefined, 2)}\n`);
  } catch (error) {
    // The coordinator keeps dialling a participant that is full, but gives up on one that may not write.
    if (!tryOr(false, () => isFull(folder))) throw error;
    throw new AyesError("disk-full", `its disk is full, so it cannot write to ${folder}`);
  }
}

type Belonging = { id: NodeId; folder: string; known: Enrolment["spec"] | undefined };

/** Throws unless the participant `id` can belong to that cluster. `known`: what it belongs to already. */
export function requireFit({ spec }: Enrolment, source: NodeId, { id, folder, known }: Belonging): void {
  if (known && known.cluster !== spec.cluster) {
    const detail = `participant ${id} belongs to another cluster (${known.cluster}). Start the coordinator on that cluster's data folder, or with --rebuild if that folder is lost. To start over instead, stop ${id} and move ${folder} aside. Do not delete the folder, because it may hold the only copy of the data`;
    throw new AyesError("foreign-store", detail);
  }
  if (!known && !spec.create && spec.copyFrom === undefined) {
    const detail = `participant ${id} has lost its data: ${folder} on its machine is empty. Put the data back if you have it, or run \`ayes repair ${id}\` to copy it from another participant. To start a new, empty cluster instead, give the coordinator and every participant a new folder`;
    throw new AyesError("no-store", detail);
  }
  requireCoordinator(source, known ?? spec);
}

export function requireCoordinator(source: NodeId, { self, coordinators }: Enrolment["spec"]): void {
  if (coordinators.includes(source)) return;
  const detail = `the coordinator of participant ${self} is ${coordinators.join(", ")}, not ${source}`;
  throw new AyesError("foreign-store", detail);
}

/** What the participant's node starts with. `epoch` is the node's last one, as this machine has noted it. */
export function specOf({ spec }: Enrolment, folder: string, epoch = 0): NodeSpec {
  const { machine: _machine, scrubbed: _scrubbed, copyFrom: _copyFrom, ...own } = spec;
  const sinceEpoch = Math.max(spec.sinceEpoch ?? 0, epoch);
  return { ...own, sinceEpoch, folder: join(folder, "nodes", spec.self), sockets: "" };
}

/** The node in a participant's folder, for a check from outside. */
export function storedSpecOf(folder: string): NodeSpec {
  const enrolment = parse(join(folder, PARTICIPANT_FILE));
  return specOf(enrolment, folder, readEpochs(folder)[enrolment.spec.self]);
}

/**
 * Refuses a coordinator whose log is an older copy: it would presume aborted what it had committed. Each start raises its
 * epoch, so the newer log had a higher one, or the same one in another process. `reported`: the highest epoch that the
 * running node knows, which drops the messages of any lower one.
 */
export function refusalOfStart(
  { spec, since, seen }: Enrolment,
  node: NodeId,
  epoch: number,
  reported: number,
): AyesError | undefined {
  const isLatest = !seen || epoch > seen.epoch || (epoch === seen.epoch && since === seen.since);
  if (isLatest && epoch >= reported) return undefined;
  const detail = `the data folder of coordinator ${node} is an outdated copy: ${spec.self} has seen a later start of ${node}`;
  return new AyesError("stale-store", detail, { node });
}

type Generations = Pick<Enrolment, "generations">;

export function generationOf(node: NodeId, { generations }: Generations): number {
  return generations?.[node] ?? 0;
}

/** The refusal of a coordinator that has missed a change of members, or that was rebuilt elsewhere (MEM10). */
export function refusalOfMembers(told: Enrolment, known: Enrolment): AyesError | undefined {
  const { self, coordinators } = told.spec;
  const isBehind = (node: NodeId): boolean => generationOf(node, told) < generationOf(node, known);
  if (coordinators.some(isBehind)) {
    const detail = `coordinator ${coordinators.join()} was rebuilt on another data folder, so ${self} refuses this one`;
    return new AyesError("stale-store", detail);
  }
  if (!told.generations || !Object.keys(known.generations ?? {}).some(isBehind)) return undefined;
  const detail = `the data folder of coordinator ${coordinators.join()} is an outdated copy: ${self} has seen a later change of members`;
  return new AyesError("stale-store", detail);
}

/**
 * The refusal of storage that the coordinator has retired. `isVacant`: the participant has no usable storage, so it can
 * begin a new generation with a copy.
 */
export function refusalOfStorage(told: Enrolment, known: Enrolment, isVacant: boolean): AyesError | undefined {
  const { self, copyFrom } = told.spec;
  if (generationOf(self, told) <= generationOf(self, known) || (isVacant && copyFrom !== undefined)) return undefined;
  return new AyesError("stale-store", `the data of participant ${self} is from before ${self} was replaced or removed`);
}

/** Refuses another participant that knows other members than this one. */
export function requireSameMembers(
  source: NodeId,
  told: Generations & { at?: MachineAddress },
  known: Enrolment,
): void {
  const { self, replicas } = known.spec;
  const refusal = (detail: string): AyesError =>
    new AyesError("stale-store", detail, { next: `if ${source} was replaced or removed, stop it on its old machine` });
  if (!replicas.includes(source)) throw refusal(`${source} is not among the members that ${self} knows`);
  if (told.at !== undefined && told.at !== known.machines[source])
    throw refusal(`${self} expects ${source} at ${known.machines[source]}, not at ${told.at}`);
  if (told.generations && !isDeepStrictEqual(told.generations, known.generations ?? {}))
    throw refusal(`${source} or ${self} has missed a change of members`);
}

export function hasSameMembers(one: Enrolment | undefined, other: Enrolment | undefined): boolean {
  const membersOf = (known: Enrolment | undefined): unknown => [known?.machines, known?.generations ?? {}];
  return isDeepStrictEqual(membersOf(one), membersOf(other));
}

function parse(path: string): Enrolment {
  const text = readText(path) ?? "";
  // Invalid JSON is reported below, like JSON of another shape.
  const found = tryOr(null, () => JSON.parse(text) as Partial<Enrolment> | null);
  if (typeof found?.spec?.self === "string" && found.machines) return found as Enrolment;
  throw new AyesError("damaged-store", `${path} is damaged. Restore the file from a copy`);
}

/** The validator is kept only for a rebuild of the coordinator. A vote of no that is due once is not worth keeping. */
export function withValidator(known: Enrolment, validator: Rule | Validator): Enrolment {
  return validator.rule === "no-next" ? known : { ...known, spec: { ...known.spec, validator } };
}

/** The first message of the protocols shows that the coordinator has passed its own check, and may decide in this epoch. */
export function hasPassed(coordinator: NodeId, envelope: unknown): envelope is Envelope {
  if (Object(envelope).source !== coordinator || !isEnvelope(envelope)) return false;
  return envelope.bodies.some(({ kind }) => !kind.startsWith("vouch"));
}

export function withEpoch(known: Enrolment, epoch: number): Enrolment {
  return epoch > (known.seen?.epoch ?? 0) ? { ...known, seen: { epoch, since: known.since } } : known;
}

/** What a participant stores of a greeting. The members have been checked by then, but the coordinator's log has not. */
export function merged(told: Enrolment, known: Enrolment | undefined): Enrolment {
  // A coordinator orders a copy only while it serves, and the lost disk's validator may be outdated.
  const { validator } = known && told.spec.copyFrom === undefined ? known.spec : told.spec;
  const spec = { ...told.spec, validator, create: told.spec.create && known?.spec.create !== false };
  const { seen, requiresTokens } = known ?? {};
  return { ...told, spec, generations: told.generations ?? known?.generations, seen, requiresTokens };
}
