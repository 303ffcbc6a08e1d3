/** Finds the last crash of each node, and the step of a transaction at which it happened. */

import type { Message } from "../../../actors/message.js";
import { isEnd } from "../../../actors/record.js";
import type { Outcome } from "../../../actors/transaction.js";
import type { NodeState, Status } from "../../../runtime/api/cluster/status.js";
import type { Step } from "../../../runtime/api/cluster/tracing.js";
import { listed } from "../../../runtime/support/text.js";
import { stillPrepared } from "../account.js";
import { recordText } from "../captions.js";
import type { Diagram } from "../diagram.js";
import { messageLabel, recordLabel } from "../terms.js";

export type Crash = {
  node: string;
  /** The incarnation that crashed. */
  epoch: number;
  at: number;
  /** The state of the node now. */
  state: NodeState;
  /** When the node entered that state. Undefined if the crash ended an earlier run of the cluster. */
  changedAt: number | undefined;
};

export const RUNNING: readonly NodeState[] = ["up", "starting", "catching-up", "silent"];
const CRASHED: readonly NodeState[] = ["down", "held", "gave-up"];
/** The messages that advance a commit. Questions about the outcome do not. */
const ADVANCING: readonly Message["kind"][] = ["prepare", "vote", "precommit", "precommit-ack", "decide"];

/** Oldest first. */
export function crashesIn({ nodes, lives }: Status): Crash[] {
  const crashes = nodes.flatMap(({ id, state }): Crash[] => {
    const own = lives.filter(({ node }) => node === id);
    const end = own.findLast((life) => !RUNNING.includes(life.state));
    if (!end || !CRASHED.includes(end.state)) return [];
    // Only a node's first start in a run of the cluster has no epoch.
    const isOfEarlierRun = own.slice(own.indexOf(end) + 1).some(({ epoch }) => epoch === undefined);
    const changedAt = isOfEarlierRun ? undefined : own.at(-1)?.at;
    return [{ node: id, epoch: end.epoch ?? 0, at: end.at, state, changedAt }];
  });
  return crashes.sort((one, other) => one.at - other.at);
}

/** The time of the last log record, or of the first step if no node has logged anything. */
export function advancedAt({ trace, startedAt }: Diagram): number {
  return Math.max(startedAt, ...trace.steps.filter(({ records }) => records.length > 0).map(({ at }) => at));
}

/** Whether the transaction was under way, and the node had not finished its part. */
export function interrupts(crash: Crash, diagram: Diagram): boolean {
  const { trace, startedAt, end } = diagram;
  const own = stepsBefore(crash, diagram);
  const hasLed =
    crash.node === diagram.coordinator ||
    own.some(({ messages }) => messages.some(({ body }) => body.kind === "state-request"));
  const hasFinished = hasLed
    ? own.some(({ records }) => records.some(({ record }) => record.kind === "ended"))
    : own.some(logsOutcome) || own.some(({ records }) => records.some(({ record }) => record.kind === "forced"));
  if (crash.at < startedAt || hasFinished) return false;
  // Other nodes can react to a crash before the supervisor has noted its time.
  const isNoticed = trace.steps.some(({ inputs }) =>
    inputs.some((one) => one.kind === "peer" && one.node === crash.node && one.epoch === crash.epoch),
  );
  const hasDroppedRequest = end.outcome === "undecided" && own.some(({ epoch }) => epoch === crash.epoch);
  return isNoticed || hasDroppedRequest || crash.at < advancedAt(diagram) || inDoubtIn(diagram).length > 0;
}

/** The nodes for which an operator has made a heuristic decision, each with its outcome. */
export function forcedIn({ marks }: Diagram): [node: string, outcome: Outcome][] {
  return marks.flatMap(({ lane, record }): [string, Outcome][] =>
    record.kind === "forced" ? [[lane, record.outcome]] : [],
  );
}

/** The prepared nodes that still hold their locks. A heuristic decision has opened them. */
export function inDoubtIn(diagram: Diagram): string[] {
  return stillPrepared(diagram.trace.steps);
}

/** The node's last record of the transaction before the crash. A record that was not flushed at once may or may not have survived. */
export function lastRecordOf(
  crash: Crash,
  diagram: Diagram,
): { step: Step; text: string; isOutcome: boolean } | undefined {
  const appends = stepsBefore(crash, diagram).flatMap((step) => step.records.map(({ record }) => ({ step, record })));
  const last = appends.findLast(({ record }) => record.kind !== "regrouped");
  return last && { step: last.step, text: recordText(recordLabel(last.record)), isOutcome: isEnd(last.record) };
}

/** Returns a text such as `after it voted YES, and before it logged the outcome`. */
export function stepOf(crash: Crash, diagram: Diagram): string {
  const own = stepsBefore(crash, diagram);
  const record = lastRecordOf(crash, diagram);
  const sent = own.slice(record ? own.indexOf(record.step) : 0).flatMap(({ messages }) => messages);
  const last = sent.findLast(({ body }) => ADVANCING.includes(body.kind))?.body;
  const leads = crash.node === diagram.coordinator;
  if (!last && record)
    return `after it ${record.step.flushed ? "flushed" : "wrote"} ${record.text}, but before it told any node`;
  if (!last) return leads ? "before it logged or sent anything" : "before it voted";
  const targets = new Set(sent.filter(({ body }) => body.kind === last.kind).map(({ target }) => target));
  const isPartial = diagram.participants.some((node) => node !== crash.node && !targets.has(node));
  const deed = deedOf(last, isPartial ? [...targets].sort() : undefined);
  if (record?.isOutcome) return `after it ${deed}`;
  return `after it ${deed}, and before it logged ${leads ? "a decision" : "the outcome"}`;
}

function deedOf(message: Message, onlyTo: readonly string[] | undefined): string {
  if (message.kind === "vote") return `voted ${messageLabel(message)}`;
  if (message.kind === "precommit-ack") return "acknowledged PRE-COMMIT";
  return `sent ${messageLabel(message)}${onlyTo ? ` only to ${listed(onlyTo)}` : ""}`;
}

export function logsOutcome({ records }: Step): boolean {
  return records.some(({ record }) => isEnd(record));
}

function stepsBefore({ node, epoch }: Crash, { trace }: Diagram): Step[] {
  return trace.steps.filter((step) => step.node === node && step.epoch <= epoch);
}
