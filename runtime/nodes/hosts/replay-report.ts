/** Describes what a restarted node has found in its write-ahead log, and what it does about each unfinished transaction. */

import type { InDoubt } from "../../../actors/in-doubt/doubt.js";
import type { Node } from "../../../actors/node.js";
import type { LogEntry } from "../../api/log.js";
import { plural } from "../../support/text.js";
import type { NodeSpec } from "../node-spec.js";

/** A crash under load can leave thousands of unfinished transactions. */
const MAX_LISTED = 100;

/** Call this after the replay and before the node's first turn. */
export function replayReport(core: Node, spec: NodeSpec, records: number): LogEntry[] {
  const node = spec.self;
  const open = core.inDoubt();
  const unfinished = new Set(open.map(({ txn }) => txn)).size;
  const sentences = [
    `${node} replayed its log: ${plural(records, "record")}, ${plural(unfinished, "unfinished transaction")}`,
  ];
  if (open.length > MAX_LISTED) sentences.push(`The first ${MAX_LISTED} follow`);
  const listed = open.slice(0, MAX_LISTED).map((doubt): LogEntry => {
    const { txn, phase } = doubt;
    return {
      level: "info",
      event: "transaction-recovered",
      says: `${node}: ${txn} ${planFor(doubt, core, spec)}`,
      node,
      txn,
      phase,
    };
  });
  return [{ level: "info", event: "log-replayed", says: sentences.join(". "), node, records, unfinished }, ...listed];
}

function planFor({ txn, role, phase, waitingFor }: InDoubt, core: Node, { register }: NodeSpec): string {
  const awaited = waitingFor.toSorted().join(", ");
  if (role === "coordinator") {
    return phase === "committed"
      ? `committed, sending COMMIT to ${awaited}`
      : "has all votes, proposing its commit to the external decision log again";
  }
  if (core.evidenceOf(txn).promise?.protocol !== "2pc") {
    return `is ${phase === "precommitted" ? "pre-committed" : "in doubt"}, asking the other nodes for the outcome`;
  }
  return `is in doubt, keeping its locks and asking ${register ? "the external decision log" : awaited} for the outcome`;
}
