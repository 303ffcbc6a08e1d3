/**
 * Acts on replicas that hold different data. A replica that is outvoted stops serving. If none is, a file in the data folder
 * keeps Ayes from copying any replica, also after a restart.
 *
 * A majority is never stopped. The single replica with the latest value may have it from a wrong heuristic decision.
 */

import { join } from "node:path";
import type { NodeId } from "../../../actors/transaction.js";
import { isFile } from "../../../storage/guard.js";
import { removeFile } from "../../../storage/system.js";
import { writeVerdict } from "../../../storage/verdict.js";
import type { Verification } from "../../api/cluster/repair.js";
import { AyesError } from "../../api/errors.js";
import { poll } from "../../async/polling.js";
import { ANSWER_MS } from "../../nodes/control.js";
import type { Child } from "../../nodes/supervisor/child.js";
import { writeBeside } from "../data-folder/cluster-file.js";

const DISPUTE_FILE = "disputed";

/**
 * Saves the result of a comparison of all replicas, during which no transaction ran. Returns the replicas that are outvoted, each
 * with the reason.
 */
export function noteComparison(folder: string, found: Verification): Map<NodeId, string> {
  const { differences } = found;
  const right = rightIn(found);
  if (new Set(differences.flatMap(({ nodes }) => nodes)).size > right.length) {
    // The file is empty, so that a full disk can take it.
    writeBeside(folder, DISPUTE_FILE, "");
    return new Map();
  }
  endDispute(folder);
  const reasons = differences.flatMap(({ key, nodes: wrong }) =>
    wrong.map((node): [NodeId, string] => {
      const differs = `its key ${JSON.stringify(key)} differs from the latest committed value at ${right.join(", ")}`;
      return [node, `the storage of ${node} is not current: ${differs}`];
    }),
  );
  return new Map(reasons.reverse());
}

/** Stops a replica, and keeps it down until it is repaired. */
export async function condemn(child: Child, reason: string): Promise<void> {
  const { host, spec } = child;
  // The verdict holds even if the node hangs, or is down.
  if (spec.machine === undefined) writeVerdict(spec.folder, reason);
  const hasEnded = (): boolean => child.host !== host;
  await host?.control
    .call((control) => control.condemn(reason))
    .catch((error: unknown) => {
      if (spec.machine === undefined) host.kill();
      else if (!hasEnded()) throw error;
    });
  if (host) await poll(hasEnded, Boolean, ANSWER_MS);
}

export function endDispute(folder: string): void {
  removeFile(join(folder, DISPUTE_FILE));
}

/** Whether the replicas must be compared before one of them is copied. */
export function isDisputed(folder: string): boolean {
  return isFile(join(folder, DISPUTE_FILE));
}

/** The replicas that hold the latest committed values. */
export function rightIn({ nodes }: Verification): NodeId[] {
  return nodes.filter(({ role, whole }) => role === "replica" && whole).map(({ node }) => node);
}

export function disputeOf({ differences: [first] }: Verification): AyesError {
  const detail = `the replicas disagree about the key ${JSON.stringify(first?.key)}, and none of them is outvoted. Nothing was copied`;
  const next =
    "run `ayes verify`, and follow its advice. To save the data of one replica as it is, run `ayes backup FOLDER/nodes/NODE FILE`";
  return new AyesError("corrupt-data", detail, { next });
}
