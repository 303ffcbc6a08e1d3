/** The first line of `status`: whether writes work, and what stops them. */

import type { NodeStatus, Status } from "../../../runtime/api/cluster/status.js";
import type { StepPlan } from "../../../runtime/api/cluster/stepping.js";
import { plural } from "../../../runtime/support/text.js";
import { harmless, paint, type View } from "../../terminal/view.js";
import { keyedText, nodesStopping, writesStoppedBy } from "../stopped-writes.js";

export type Obstacles = {
  /** Causes that stop every write. */
  certain: string[];
  /** Causes that stop every two-phase write. */
  twoPhase?: string[];
  /** Causes that stop or delay some writes. */
  possible: string[];
  /** Replaces "Writes work." if that has an exception, or if the server cannot see everything that a write needs. */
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
  const certain = nodesStopping("all", status).map(faultOf);
  const twoPhase = nodesStopping("two-phase", status).map(faultOf);
  const possible = nodes.flatMap((node) => {
    const mayStop = writesStoppedBy(node, status) === "some" || node.reason === "its disk is almost full";
    const vote = VOTERS[node.validator?.rule ?? ""];
    return [...(mayStop ? [faultOf(node)] : []), ...(vote ? [`${node.id} ${vote}`] : [])];
  });
  for (const { between, cut, delayMs } of links) {
    const fault = cut ? "cut" : `delayed by ${delayMs} ms`;
    possible.push(`the link between ${between.join(" and ")} is ${fault} (to undo, run: mend ${between.join(" ")})`);
  }
  if (stepping) possible.push("the protocol runs step by step (to undo, run: step off)");
  const stuck = inDoubt.filter(({ ageMs }) => ageMs >= STUCK_MS).length;
  // Another cause explains the transactions in doubt, and their table follows anyway.
  if (stuck > 0 && certain.length + twoPhase.length + possible.length === 0)
    possible.push(`keys are locked by ${plural(stuck, "transaction")} in doubt`);
  const keyed = nodesStopping("keyed", status);
  const ofRegister = status.register && "Writes work if the external decision log is reachable.";
  const reservation = keyed.length > 0 ? keyedText(keyed) : ofRegister;
  return { certain, twoPhase, possible, ...(reservation && { reservation }) };
}

function faultOf({ id, state, reason = "" }: NodeStatus): string {
  return state === "up" ? reason.replace("its disk", `the disk of ${id}`) : `${id} ${STATES[state] ?? `is ${state}`}`;
}

export function writesText(view: View, { certain, twoPhase = [], possible, reservation }: Obstacles): string {
  const causes = harmless([...certain, ...twoPhase, ...possible].join("; "));
  if (certain.length > 0) return `${paint(view, "red", "Writes fail:")} ${causes}.`;
  if (twoPhase.length > 0)
    return `${paint(view, "red", "Two-phase writes fail:")} ${causes}. Three-phase writes need no coordinator node.`;
  if (causes !== "") return `${paint(view, "yellow", "Writes may wait or fail:")} ${causes}.`;
  return reservation === undefined ? paint(view, "green", "Writes work.") : harmless(reservation);
}
