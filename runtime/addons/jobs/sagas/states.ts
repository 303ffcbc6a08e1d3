/** Names the state of a saga, and chooses what its teardown does next. The tables in `runtime/addons/jobs/README.md` are its test. */

import { assert } from "../../../../actors/protocol.js";
import type { Child } from "./children.js";
import { hasSucceeded, type Teardown } from "./layout.js";

/** A child `isUndoing` while one of its sagas has a teardown or a compensation. `hasEarlyUndos` is for an unfinished `undoIfFailed`. */
export type SagaFacts = Pick<Teardown, "stops" | "outcome"> & { children: ChildFacts[]; hasEarlyUndos: boolean };
/** A dead letter `isBlocking` if it holds up a group although nobody may retry it. */
export type ChildFacts = Child & { isUndoing: boolean; isBlocking: boolean };
export type Stage = "done" | "active" | "blocking" | "failed" | "parked" | "replaced" | "cancelled";
export type SagaState = "stopping" | "stopped" | "waiting" | "undecided" | "undo-waiting" | "undo-ready" | "settled";
/** `wait` and `end` first drop the compensations that their `children` do not need. */
export type Action = { kind: "cancel" | "allow" | "decide" | "wait" | "end"; children: Child[] };

export function stageOf({ row, newest, head, isBlocking }: ChildFacts): Stage {
  assert(head?.state !== "open" || head.keepMs === undefined, "an open saga is expiring");
  if (hasSucceeded(row) || newest?.state === "done") return "done";
  if (isBlocking) return "blocking";
  if (newest && newest.state !== "cancelled") return newest.state === "failed" ? "failed" : "active";
  if (!head || head.keepMs !== undefined) return "cancelled";
  return head.parked ? "parked" : "replaced";
}

export function stateOf(saga: SagaFacts): SagaState {
  const { stops, outcome, children } = saga;
  assert(outcome !== "expire" || !stops, "a saga that has succeeded stops its children");
  if (children.some((child) => mustCancel(saga, child))) return "stopping";
  if (stops) return "stopped";
  const isWaiting = outcome !== "expire" && children.some((child) => isEnding(saga, child));
  if (outcome === "undo") return isWaiting || saga.hasEarlyUndos ? "undo-waiting" : "undo-ready";
  if (isWaiting) return "waiting";
  return outcome === "tentative" ? "undecided" : "settled";
}

export function nextAction(saga: SagaFacts): Action {
  const actions: Record<SagaState, [Action["kind"], (child: ChildFacts) => boolean]> = {
    stopping: ["cancel", (child) => mustCancel(saga, child)],
    stopped: ["allow", ({ newest, head }) => newest?.state === "failed" && head?.state === "open"],
    waiting: ["wait", () => false],
    undecided: ["decide", () => true],
    "undo-waiting": ["wait", (child) => !isEnding(saga, child)],
    "undo-ready": ["end", () => true],
    settled: ["end", () => false],
  };
  const [kind, isConcerned] = actions[stateOf(saga)];
  return { kind, children: saga.children.filter(isConcerned) };
}

function mustCancel({ stops, outcome }: SagaFacts, child: ChildFacts): boolean {
  const stage = stageOf(child);
  if (stage === "active") return stops !== undefined;
  if (stage === "failed") return stops === "all";
  if (stage === "parked") return outcome === "undo" || outcome === "expire";
  return stage === "blocking" || stage === "replaced";
}

/** A parent that stays open ignores handlers that may run. */
function isEnding({ outcome }: SagaFacts, { lease, isUndoing }: ChildFacts): boolean {
  return isUndoing || (lease !== undefined && !lease.isExpired && (lease.isCancelled || outcome === "undo"));
}
