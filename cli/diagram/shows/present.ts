/**
 * Derives the first page's caption from the status and the trace of the last write. After a crash, it says who crashed at which
 * step, how the outcome became known, and who still waits for whom.
 */

import { isEnd } from "../../../actors/record.js";
import { REGISTER } from "../../../actors/two-phase/variants/register.js";
import type { NodeStatus, Status } from "../../../runtime/api/cluster/status.js";
import type { Step } from "../../../runtime/api/cluster/tracing.js";
import { reasonText } from "../../../runtime/api/errors.js";
import { listed } from "../../../runtime/support/text.js";
import { BLOCKS, type Caption } from "../captions.js";
import type { Diagram } from "../diagram.js";
import { LOSES_MEMORY, meaningOf } from "../meanings.js";
import { messageLabel } from "../terms.js";
import {
  advancedAt,
  type Crash,
  crashesIn,
  forcedIn,
  inDoubtIn,
  interrupts,
  lastRecordOf,
  logsOutcome,
  RUNNING,
  stepOf,
} from "./crashes.js";
import type { Replay } from "./replay.js";

/** A recovery also has `steps`, which divide the sentences after "Recovered:" into three parts. */
export type PresentCaption = Caption & { isRecovery?: true; steps?: string[] };

/** Undefined if there is neither a crash nor a write to report. */
export function presentCaption(status: Status, latest: Replay | undefined): PresentCaption | undefined {
  const hung = status.nodes.find(({ state }) => state === "silent");
  if (hung)
    return { says: `${hung.id} does not answer.`, means: "The other nodes cannot tell whether it is slow or down." };
  const diagrams = latest?.films.map(({ diagram }) => diagram) ?? [];
  const crashes = crashesIn(status);
  const diagram = diagrams.find((one) => crashes.some((crash) => interrupts(crash, one)));
  const interrupting = crashes.filter((crash) => diagram && (interrupts(crash, diagram) || hasHelped(crash, diagram)));
  const later = laterCrashes(crashes, interrupting, diagrams);
  const absent = status.nodes.filter(
    ({ id, state }) => state !== "up" && !interrupting.some(({ node }) => node === id),
  );
  const isOpen = status.inDoubt.some((doubt) => diagrams.some(({ txn }) => txn === doubt.txn));
  if (!latest || (later.length > 0 && !isOpen)) return nodesCaption(absent, later, status, latest);
  if (!diagram) {
    const forced = diagrams.flatMap((one) =>
      forcedIn(one).length > 0 ? [heuristicsIn(one).says, ...waitsIn(one, status)] : [],
    );
    const ending = sentences(...forced) || (isOutdated(latest, status) ? "The write is under way." : latest.ending);
    return { says: sentences(...absent.map(stateText), ending), means: `Last transaction: ${latest.title}.` };
  }
  const story = crashCaption(interrupting, diagram, status, absent.map(stateText));
  return { ...story, means: `${story.means} Transaction: ${latest.title}.` };
}

/** Whether a participant that had finished its part has passed the outcome on after its restart. */
function hasHelped(crash: Crash, diagram: Diagram): boolean {
  const tells = (step: Step) => isAfter(crash, step) && step.messages.some(({ body }) => body.kind === "decide");
  const isOfWrite = crash.at >= diagram.startedAt && crash.node !== diagram.coordinator;
  return isOfWrite && !interrupts(crash, diagram) && diagram.trace.steps.some(tells);
}

/** Whether the trace shows a running node as prepared, although the status is newer and no longer lists the transaction. */
export function isOutdated({ films }: Replay, status: Status): boolean {
  return films.some(({ diagram }) => {
    const isOpen = inDoubtIn(diagram).some((node) => isUp(node, status));
    return isOpen && !status.inDoubt.some(({ txn }) => txn === diagram.txn);
  });
}

/** The crashes and restarts that are more recent than the story of the last write, oldest first. */
function laterCrashes(
  crashes: readonly Crash[],
  interrupting: readonly Crash[],
  diagrams: readonly Diagram[],
): Crash[] {
  const timeOf = ({ changedAt = 0 }: Crash): number => changedAt;
  // A node that has finished its part can crash while the others are still finishing theirs.
  const isAfterWrite = (crash: Crash): boolean =>
    diagrams.every((diagram) => crash.at > diagram.startedAt || timeOf(crash) > advancedAt(diagram));
  const since = Math.max(0, ...interrupting.map(timeOf));
  const later = crashes.filter((crash) => timeOf(crash) > since && isAfterWrite(crash));
  return later.sort((one, other) => timeOf(one) - timeOf(other));
}

/** The caption after a crash or a restart that has interrupted no known transaction. */
function nodesCaption(
  absent: readonly NodeStatus[],
  later: readonly Crash[],
  { inDoubt }: Status,
  latest: Replay | undefined,
): Caption | undefined {
  const last = later.at(-1);
  const states = absent.map((node) => {
    const hasFinished = node.id === last?.node && latest?.stepsAt(node.id).some(logsOutcome);
    const isDown = !RUNNING.includes(node.state);
    return hasFinished && isDown
      ? `${node.id} crashed after it had finished its part of ${latest?.title}.`
      : stateText(node);
  });
  const says = sentences(last?.state === "up" ? `${last.node} restarted and replayed its log.` : "", ...states);
  if (says === "") return undefined;
  const means = absent.some(({ state }) => !RUNNING.includes(state))
    ? LOSES_MEMORY
    : "The log restores a node's locks and its unfinished transactions.";
  // The status cannot tell whether a node that is down has prepared an earlier write.
  const calm = absent.length > 0 ? "No running node is in doubt." : "No transaction is in doubt.";
  return { says: sentences(says, inDoubt.length === 0 ? calm : ""), means };
}

function stateText({ id, state, reason }: NodeStatus): string {
  if (state === "starting") return `The supervisor restarts ${id}, which replays its log.`;
  if (state === "catching-up") return `${id} does not serve requests yet${reason ? `: ${reason}` : ""}.`;
  return state === "stopped" ? `${id} has stopped.` : `${id} has crashed, and is down.`;
}

function crashCaption(crashes: readonly Crash[], diagram: Diagram, status: Status, others: string[]): PresentCaption {
  const { end } = diagram;
  const lost = crashes.find(({ node }) => node === diagram.coordinator);
  const decisions = lost ? survivalOf(lost, diagram) : [decisionOf(diagram)];
  const restarts = crashes.map((crash) => [crash.node, restartOf(crash, diagram)] as const);
  const [heuristics, inDoubt] = [heuristicsIn(diagram), inDoubtIn(diagram)];
  const isWaiting = inDoubt.some((node) => isUp(node, status));
  const isBlocked = end.blocked && isWaiting && lost !== undefined && !RUNNING.includes(lost.state);
  const isWrong = end.isSplit || diagram.marks.some(({ record }) => record.kind === "mismatched");
  const isRecovery = crashes.every(({ state }) => state === "up") && inDoubt.length === 0 && !isWrong;
  const helpers = crashes.filter((crash) => hasHelped(crash, diagram)).map(({ node }) => node);
  const restarted = (isHelper: boolean) =>
    ofEach(restarts.filter(([node]) => helpers.includes(node) === isHelper).map(([node, { says }]) => [node, says]));
  const result = end.isSplit ? end.sentence : resultOf(diagram);
  const crashed = ofEach(crashes.map((crash) => [crash.node, `crashed ${stepOf(crash, diagram)}.`]));
  crashed.push(votesText(lost, diagram));
  const decided = [...restarted(true), ...decisions.map(({ says }) => says)];
  const rest = [heuristics.says, ...waitsIn(diagram, status), ...others];
  // The survivors of a coordinator can finish before it is back.
  const parts =
    lost && decisions.length > 0
      ? [crashed, [...decided, result], [...restarted(false), ...rest]]
      : [[...crashed, ...decided], restarted(false), [result, ...rest]];
  const steps = parts.map((part) => sentences(...part)).filter((step) => step !== "");
  const says = sentences(isBlocked ? "Blocked:" : isRecovery ? "Recovered:" : "", ...steps);
  const reason = [...decisions, ...restarts.map(([, caption]) => caption), heuristics].findLast(
    ({ means }) => means !== "",
  );
  return {
    says,
    means: isBlocked ? BLOCKS : (reason?.means ?? LOSES_MEMORY),
    ...(isRecovery && { isRecovery, steps }),
  };
}

/** Even with every vote, only the coordinator's record makes a commit. A record of the coordinator already implies the votes. */
function votesText(lost: Crash | undefined, diagram: Diagram): string {
  if (!lost || lastRecordOf(lost, diagram)) return "";
  const { participants } = diagram;
  const isUnanimous = participants.length > 0 && participants.every((node) => hasPrepared(node, diagram));
  return isUnanimous ? "All participants voted yes." : "";
}

/** What an operator has decided for nodes in doubt, and whether that has turned out to be wrong. */
function heuristicsIn(diagram: Diagram): Caption {
  const wrong = diagram.marks.flatMap(({ record }) => (record.kind === "mismatched" ? record.real.outcome : []));
  const says = grouped(forcedIn(diagram)).map(([outcome, nodes]) => {
    const real = wrong.find((other) => other !== outcome);
    const order = outcome === "committed" ? "commit" : "abort";
    return `An operator forced ${listed(nodes)} to ${order}${real ? `, but the transaction ${real}` : ""}.`;
  });
  const means = says.length > 0 ? "A heuristic decision opens the locks, but it can differ from the real outcome." : "";
  return { says: sentences(...says), means };
}

/** The decision of a transaction whose coordinator has not crashed. */
function decisionOf({ end, coordinator, costs }: Diagram): Caption {
  if (end.outcome === "undecided" || end.isSplit) return { says: "", means: "" };
  if (costs.way !== "led") return { says: end.sentence, means: "" };
  if (end.outcome === "committed") {
    const means = "A participant cannot take back its yes vote, not even by crashing.";
    return { says: `All had voted yes, so ${coordinator} decided to commit.`, means };
  }
  const reason = end.why ? `, because ${reasonText(end.why)}` : "";
  return {
    says: `${coordinator} decided to abort${reason}.`,
    means: "A commit needs the yes vote of every participant.",
  };
}

/** What the participants found out while their coordinator was down: through an election, or from a peer. */
function survivalOf(lost: Crash, diagram: Diagram): Caption[] {
  const { trace, arrows, marks } = diagram;
  const backAt = Math.min(...trace.steps.filter((step) => isAfter(lost, step)).map(({ at }) => at));
  const endings = trace.steps.filter((step) => step.node !== lost.node && step.at < backAt && logsOutcome(step));
  const tellersOf = ({ inputs }: Step): string[] =>
    inputs.flatMap((one) => (one.kind === "message" && one.body.kind === "decide" ? one.source : []));
  const meaningAt = (node: string | undefined): string => {
    const mark = marks.find(({ lane, record }) => lane === node && isEnd(record));
    return mark ? meaningOf({ is: "record", of: mark }, diagram) : "";
  };
  const unprepared = nodesOf(
    endings.filter((step) => !hasPrepared(step.node, diagram) && tellersOf(step).length === 0),
  );
  const refusal = { says: `${listed(unprepared)} had not voted yes, and aborted.`, means: meaningAt(unprepared[0]) };
  const found = unprepared.length > 0 ? [refusal] : [];
  const elected = arrows.findLast(({ body, source }) => body.kind === "state-request" && source !== lost.node)?.source;
  if (endings.some((step) => step.node === elected && tellersOf(step).length === 0)) {
    const says = `The survivors elected ${elected}, which collected their states and decided.`;
    return [{ says, means: meaningAt(elected) }, ...found];
  }
  if (elected !== undefined) found.unshift({ says: `The survivors elected ${elected}.`, means: "" });
  const learners = nodesOf(endings.filter((step) => tellersOf(step).some((source) => source !== lost.node)));
  const knowers = nodesOf(endings).filter((node) => !learners.includes(node));
  const answer = arrows.find(({ body, source }) => body.kind === "decide" && source !== lost.node);
  if (learners.length === 0 || !answer) return found;
  const teller = answer.source === REGISTER ? "the external decision log" : answer.source;
  const peer = knowers.length > 0 ? `a peer, because ${listed(knowers)} knew it` : teller;
  return [
    ...found,
    {
      says: `${listed(learners)} learned the outcome from ${peer}.`,
      means: meaningOf({ is: "message", of: answer }, diagram),
    },
  ];
}

/** What a restarted node found in its log, and what it did with that. The sentence lacks its subject. */
function restartOf(crash: Crash, diagram: Diagram): Caption {
  const { node, state } = crash;
  if (state === "catching-up") return { says: "has replayed its log, but does not serve requests yet.", means: "" };
  if (state !== "up") return { says: RUNNING.includes(state) ? "is restarting, and replays its log." : "", means: "" };
  const record = lastRecordOf(crash, diagram);
  const isKnown = record?.step.flushed !== false;
  const found = `restarted and ${isKnown ? `found ${record?.text ?? "no record of the write"} in` : "replayed"} its log`;
  const sent = diagram.arrows.find(({ body, source, epoch = 0 }) => {
    return body.kind === "decide" && source === node && epoch > crash.epoch && node === diagram.coordinator;
  });
  if (sent?.body.kind === "decide" && sent.body.presumed)
    return { says: `${found}, so it presumed an abort.`, means: "A commit would be in the log, so the abort is safe." };
  const isRetried = diagram.arrows.some(({ body, source, epoch = 0 }) => {
    return body.kind === "prepare" && source === node && epoch > crash.epoch;
  });
  if (!record && isRetried) return { says: `${found}, so it ran the client's retry.`, means: "" };
  if (record?.isOutcome && sent && diagram.costs.protocol === "2pc")
    return {
      says: `${found}, so it sent ${messageLabel(sent.body)}.`,
      means: "A decision on disk survives any crash.",
    };
  const hasLearned = diagram.trace.steps.some((step) => isAfter(crash, step) && logsOutcome(step));
  if (!record || record.isOutcome || !hasLearned) return { says: `${found}.`, means: "" };
  const means = "A node that has crashed may have missed the decision, so it must not decide alone.";
  return { says: `${found}, so it asked the others for the outcome.`, means };
}

function resultOf(diagram: Diagram): string {
  const { end, participants } = diagram;
  const prepared = participants.filter((node) => hasPrepared(node, diagram));
  if (prepared.length === 0) return "No replica has prepared, so nothing is locked or written.";
  const others = [...inDoubtIn(diagram), ...forcedIn(diagram).map(([node]) => node)];
  const released = prepared.filter((node) => !others.includes(node));
  if (released.length === 0) return "";
  return `${listed(released)} ${end.outcome}, and ${released.length > 1 ? "their" : "its"} locks opened.`;
}

/** The status knows whom a running node waits for. Only the trace knows that a crashed node is still prepared. */
function waitsIn(diagram: Diagram, status: Status): string[] {
  const waits = Object.entries(status.inDoubt.find(({ txn }) => txn === diagram.txn)?.waits ?? {});
  const waiting = grouped(waits.map(([node, wait]) => [node, listed(wait.for)]));
  const down = inDoubtIn(diagram).filter((node) => !isUp(node, status));
  return [
    ...waiting.map(([awaited, nodes]) => `${listed(nodes)} ${nodes.length > 1 ? "wait" : "waits"} for ${awaited}.`),
    ...ofEach(down.map((node) => [node, "is still prepared, and has to learn the outcome when it is back."])),
  ];
}

/** Takes a node and a predicate for each sentence. Nodes with the same predicate share a sentence. */
function ofEach(predicates: readonly (readonly [string, string])[]): string[] {
  return grouped(predicates).map(([says, nodes]) => `${nodes.length > 1 ? "Each of " : ""}${listed(nodes)} ${says}`);
}

/** Takes pairs of a node and a text, and returns each text that is not empty with its nodes. */
function grouped(texts: readonly (readonly [string, string])[]): [string, string[]][] {
  const groups = new Map<string, string[]>();
  for (const [node, text] of texts) if (text !== "") groups.set(text, [...(groups.get(text) ?? []), node].sort());
  return [...groups];
}

function hasPrepared(node: string, { marks }: Diagram): boolean {
  return marks.some(({ lane, record }) => lane === node && record.kind === "prepared");
}

function isAfter(crash: Crash, { node, epoch }: Step): boolean {
  return node === crash.node && epoch > crash.epoch;
}

function isUp(node: string, { nodes }: Status): boolean {
  return nodes.some(({ id, state }) => id === node && state === "up");
}

function nodesOf(steps: readonly Step[]): string[] {
  return [...new Set(steps.map(({ node }) => node))].sort();
}

function sentences(...parts: readonly string[]): string {
  return parts.filter((part) => part !== "").join(" ");
}
