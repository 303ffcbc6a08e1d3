/** Advice for an operator whose node does not come back by itself. Following it must never lose what was committed. */

import type { NodeId } from "../../../actors/transaction.js";
import { OWNER_COMMAND } from "../../support/system-advice.js";

export type Helpers = {
  /** Whether another replica has all data. */
  complete: boolean;
  /** Replicas that are held down and may have all data. */
  held?: readonly NodeId[];
  /** The advice if no replica has all data. */
  salvage?: string;
};

/** For a store that may not be read. Nothing says that it is damaged. */
export const ADVICE_FOR_RIGHTS: string = `make the user that runs Ayes the owner of the node's folder (${OWNER_COMMAND}), then restart the node`;

export function adviceFor(
  node: NodeId,
  { complete, held = [], salvage = adviceForSalvage(undefined) }: Helpers,
): string {
  if (complete) return `run \`ayes repair ${node}\` to copy the data from a healthy replica`;
  if (held.length > 0) return `run \`ayes restart ${held[0]}\` first, because no running replica has all the data`;
  return `no other replica has all the data, so put the missing files back into the folder of ${node}. If they are lost, ${salvage}`;
}

/** UP5. For a lost in-sync replica that the others wait for, because it may have failed last. */
export function adviceForLast(node: NodeId): string {
  return `run \`ayes repair ${node}\`, which checks that the other replicas have all its commits. If that is refused, put the latest files of ${node} back, or run \`ayes repair ${node} force\` to go on without the commits that only ${node} has`;
}

/**
 * For a replica whose rows are undamaged, but differ from those of others. `isKnown`: it is certain which are the
 * latest.
 */
export function adviceForOdd(node: NodeId, isKnown: boolean): string {
  if (isKnown) return `run \`ayes repair ${node} force\` to copy a replica that has the latest committed values`;
  return `no node remembers which values were committed last. Inspect the keys with \`ayes get KEY --replica ${node}\`, then write them again`;
}

/** For a replica on another machine: only there can its store be removed. The contents of its files stay, and may be the only copies. */
export function adviceForAway(node: NodeId): string {
  return `stop ${node}, move nodes/${node}/lmdb out of its data folder and start it again. Then run \`ayes repair ${node}\` to copy a replica that has the latest committed values`;
}

/** For a replica that only lacks contents of files. */
export function adviceForFiles(node: NodeId): string {
  return `run \`ayes repair ${node}\` to copy these files from another replica that has them`;
}

/** The log of a coordinator exists once, but what it may still be asked stands in those of the replicas, too. */
export function adviceForCoordinator(node: NodeId): string {
  return `if the coordinator's log is lost, run \`ayes repair ${node}\` to rebuild it from the logs of the replicas`;
}

/** For a coordinator without a log, if all replicas have prepared a transaction that it has led. */
export function adviceForOrphans(node: NodeId, hasDatabases: boolean): string {
  const decide = hasDatabases
    ? `decide each transaction in doubt as its databases did, with \`ayes doubt resolve ID commit|abort --reason TEXT\`. Then run \`ayes repair ${node}\``
    : `run \`ayes repair ${node} force\` to commit the transactions in doubt and rebuild the log. To inspect them first, run \`ayes doubt\``;
  return `if the coordinator's log is lost, ${decide}`;
}

export function adviceForStranded(txns: readonly string[]): { reason: string; next: string } {
  const [txn] = txns;
  const steps = [
    `run \`ayes doubt resolve ${txn} commit --reason "outcome forgotten"\`, or the same with \`abort\``,
    "A commit may apply a write that was reported as aborted, and an abort may drop a write that was acknowledged",
    "To list all transactions in doubt, run `ayes doubt`",
  ];
  const needs = txns.length === 1 ? "1 transaction needs" : `${txns.length} transactions need`;
  return {
    reason: `${needs} a decision, because all replicas are in doubt and the coordinator may have forgotten the outcome`,
    next: steps.join(". "),
  };
}

/** For a cluster that no command brings back. `source` is a replica whose storage can be read, with its folder if that is here. */
export function adviceForSalvage(source: NodeId | undefined, folder?: string): string {
  const restore = "run `ayes restore` to create a new cluster";
  if (source === undefined) return `the cluster cannot be repaired, so ${restore} from the latest backup`;
  const place = folder === undefined ? ` on its machine, where DATA is its data folder` : "";
  const save = `\`ayes backup ${folder ?? `DATA/nodes/${source}`} ${source}.ayes\`${place}`;
  return `the cluster cannot be repaired. Save the data of ${source} with ${save}. Then ${restore} from that file, or from a later backup`;
}
