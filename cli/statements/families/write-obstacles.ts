/** The first line of `status`: whether writes work, and what stops them. */

import type { NodeStatus, Status } from "../../../runtime/api/cluster/status.js";
import type { StepPlan } from "../../../runtime/api/cluster/stepping.js";
import { plural } from "../../../runtime/support/text.js";
import { harmless, paint, type View } from "../../terminal/view.js";

export type Obstacles = {
  /** Causes that stop every write. */
  certain: string[];
  /** Causes that stop or delay some writes. */
  possible: string[];
  /** Replaces "Writes work." if the server cannot see everything that a write needs. */
  reservation?: string;
};

/** A younger transaction is merely under way. */
const STUCK_MS = 1000;

const STATES: Partial<Record<NodeStatus["state"], string>> = {
  held: "is down",
  "gave-up": "is down",
  silent: "does not answer",
  "catching-up": "is catching up",
};

const VOTERS: Partial<Record<string, string>> = {
  person: "waits for a person to vote",
  "no-next": "will vote no once",
};

export function obstaclesIn(status: Status, stepping?: StepPlan): Obstacles {
  const { nodes, links = [], inDoubt } = status;
  // A participant knows only its own connections, and neither the states nor the validators of the other nodes.
  const distant = nodes.find(({ role, host }) => role === "coordinator" && host === "machine");
  if (distant) {
    const reservation = `This participant serves only reads. To see whether writes work, ask the coordinator, ${distant.id}.`;
    return { certain: [], possible: [], reservation };
  }
  const certain = nodes.filter((node) => stopsWrites(node, status)).map(faultOf);
  const possible = nodes.flatMap((node) => {
    const mayStop = node.state === "silent" || node.reason === "its disk is almost full";
    const vote = VOTERS[node.validator?.rule ?? ""];
    return [...(mayStop && !stopsWrites(node, status) ? [faultOf(node)] : []), ...(vote ? [`${node.id} ${vote}`] : [])];
  });
  for (const { between, cut, delayMs } of links) {
    const fault = cut ? "cut" : `delayed by ${delayMs} ms`;
    possible.push(`the link between ${between.join(" and ")} is ${fault} (to undo, run: mend ${between.join(" ")})`);
  }
  if (stepping) possible.push("the protocol runs step by step (to undo, run: step off)");
  const stuck = inDoubt.filter(({ ageMs }) => ageMs >= STUCK_MS).length;
  // Another cause explains the transactions in doubt, and their table follows anyway.
  if (stuck > 0 && certain.length + possible.length === 0)
    possible.push(`keys are locked by ${plural(stuck, "transaction")} in doubt`);
  const reservation = "Writes work if the external decision log is reachable.";
  return { certain, possible, ...(status.register && { reservation }) };
}

/** Other nodes can stand in for a node that has crashed, but not for a replica that hangs or has a full disk. */
function stopsWrites({ role, state, reason }: NodeStatus, { nodes, membership, protocol }: Status): boolean {
  const serving = nodes.filter((other) => other.state === "up");
  if (state === "up") return reason === "its disk is full";
  // In three-phase commit, a replica can coordinate.
  if (role === "coordinator") return protocol !== "3pc" && serving.every((other) => other.role === "replica");
  return membership === "all" || state === "silent" || serving.every((other) => other.role === "coordinator");
}

function faultOf({ id, state, reason = "" }: NodeStatus): string {
  return state === "up" ? reason.replace("its disk", `the disk of ${id}`) : `${id} ${STATES[state] ?? `is ${state}`}`;
}

export function writesText(view: View, { certain, possible, reservation }: Obstacles): string {
  const causes = harmless([...certain, ...possible].join("; "));
  if (certain.length > 0) return `${paint(view, "red", "Writes fail:")} ${causes}.`;
  if (causes !== "") return `${paint(view, "yellow", "Writes may wait or fail:")} ${causes}.`;
  return reservation === undefined ? paint(view, "green", "Writes work.") : harmless(reservation);
}
