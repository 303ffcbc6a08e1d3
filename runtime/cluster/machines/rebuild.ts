/**
 * Makes a data folder that of an existing cluster's coordinator (MEM10). The folder then has the members and no usable log, as after
 * any loss of a coordinator's log, so `repair` does the rest. A crash at any point leaves a folder that can be rebuilt again.
 */

import { randomInt } from "node:crypto";
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { ALWAYS } from "../../../actors/data/validator.js";
import type { NodeId } from "../../../actors/transaction.js";
import { isFile } from "../../../storage/guard.js";
import { writeVerdict } from "../../../storage/verdict.js";
import type { OpenOptions } from "../../api/cluster/open-options.js";
import type { Shape } from "../../api/cluster/shape.js";
import { DAMAGES } from "../../api/error-codes.js";
import { AyesError, asAyesError, withoutAdvice } from "../../api/errors.js";
import type { Certificates } from "../../network/certificates.js";
import {
  checkRegister,
  checkShape,
  newShape,
  PARTICIPANT_FILE,
  readShape,
  SHAPE_FILE,
  writeEpochs,
  writeShape,
} from "../data-folder/cluster-file.js";
import { markRequired } from "../data-folder/token-file.js";
import { lasting, writeRules } from "../validators/validators.js";
import { type Census, takeCensus } from "./census.js";
import { generationOf } from "./enrolment.js";
import { FIRST_COORDINATOR } from "./options.js";
import { REBUILD_ADVICE } from "./outdated-coordinator.js";

/** Two rebuilds at the same time must not choose the same generation, or the participants would obey both. */
const LEAP_MOST = 2 ** 24;

/** The shape in a folder that a cluster has used. Undefined if the folder is empty, or has lost its `cluster.json`. */
export function usedShape(folder: string): Shape | undefined {
  try {
    const shape = isFile(join(folder, SHAPE_FILE)) ? readShape(folder, {}) : undefined;
    return shape?.complete ? shape : undefined;
  } catch (error) {
    if (asAyesError(error).code === "damaged-store") return undefined;
    throw error;
  }
}

/** Whether a start has failed for a fault of the coordinator's own folder, and not of a participant. */
export function isCoordinatorLost(error: unknown, folder: string, { participants }: OpenOptions): error is AyesError {
  if (!(error instanceof AyesError) || !(DAMAGES.has(error.code) || error.code === "live-copy")) return false;
  const machines = usedShape(folder)?.machines ?? participants;
  return machines !== undefined && !Object.hasOwn(machines, error.why.node ?? "");
}

export function withRebuildAdvice(error: AyesError): AyesError {
  const { code, detail: _detail, ...about } = error.why;
  return new AyesError(code, withoutAdvice(error), { ...about, next: REBUILD_ADVICE });
}

/** Rejects, and writes nothing, unless all members answer. Call it with the folder locked. */
export async function adoptCluster(
  folder: string,
  options: OpenOptions,
  certificates: Certificates | undefined,
): Promise<void> {
  const used = usedShape(folder);
  const { participants = used?.machines, id = used?.coordinators[0] ?? FIRST_COORDINATOR } = options;
  if (!participants) {
    const next = "pass them with --participants. For a cluster on one machine, use `ayes repair`";
    throw new AyesError("invalid", "a rebuild needs the addresses of the participants. Nothing was changed", { next });
  }
  const census = await takeCensus(participants, id, certificates);
  const specs = census.answers.map(({ enrolment }) => enrolment.spec);
  const { cluster = "", register } = specs[0] ?? {};
  const generations = { ...census.generations, [id]: generationOf(id, census) + randomInt(1, LEAP_MOST) };
  const made = newShape({ protocol: options.protocol ?? used?.protocol, participants, id, register: register?.url });
  // ONE6. The participants do not know whether an earlier change of members has left a single replica.
  const wasAlone = Object.keys(generations).length > 1;
  const shape: Shape = { ...made, cluster, generations, wasAlone, complete: true };
  checkShape(folder, shape, options);
  checkRegister(folder, shape, options);
  requireOwnFolder(folder, shape, used);
  if (used) requireNoSuccessor(id, used, census);

  // The old log must never run under the new generation, so the verdict comes first.
  const storage = join(folder, "nodes", id);
  if (existsSync(storage)) writeVerdict(storage, `the log of ${id} is from before a rebuild`);
  const rules = specs.map(({ self, validator = ALWAYS }) => [self, lasting(validator)] as const);
  writeRules(folder, Object.fromEntries(rules.filter(([, { rule }]) => rule !== "always")));
  if (census.answers.some(({ enrolment }) => enrolment.requiresTokens)) markRequired(folder, true);
  writeEpochs(folder, {});
  writeShape(folder, shape);
}

/** A start that was refused on an empty folder has left an incomplete shape there, and storage that has never served. */
function requireOwnFolder(folder: string, { cluster, replicas }: Shape, used: Shape | undefined): void {
  const nodes = join(folder, "nodes");
  const stored = existsSync(nodes) ? new Set(readdirSync(nodes).map((name) => name.split(".")[0])) : new Set();
  const isOwn = used ? used.cluster === cluster : stored.size <= 1 && !replicas.some((node) => stored.has(node));
  if (isOwn && !isFile(join(folder, PARTICIPANT_FILE))) return;
  throw new AyesError("wrong-cluster", `${folder} holds the data of another cluster or node. Nothing was changed`, {
    next: "rebuild the coordinator in an empty folder",
  });
}

/** A service that still has the flag would otherwise take the cluster back from its successor at each restart. */
function requireNoSuccessor(id: NodeId, used: Shape, census: Census): void {
  const follower = census.answers.find(({ hasCoordinator }) => hasCoordinator)?.enrolment.spec.self;
  if (follower === undefined || generationOf(id, used) >= generationOf(id, census)) return;
  const detail = `coordinator ${id} was rebuilt on another folder, and ${follower} is connected to it. Nothing was changed`;
  throw new AyesError("stale-store", detail, { node: id, next: "leave this one stopped, or stop the other one first" });
}
