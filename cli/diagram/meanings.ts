/** Explains why a message is sent or a record is written. The explanation depends on the outcome and on what came before. */

import type { Message } from "../../actors/message.js";
import type { Concluded, Decided } from "../../actors/record.js";
import { GIVEN_UP } from "../../actors/two-phase/participant-state.js";
import { REGISTER } from "../../actors/two-phase/variants/register.js";
import { reasonText } from "../../runtime/api/errors.js";
import { shownWhy } from "../../runtime/encoding/user-keys.js";
import { listed } from "../../runtime/support/text.js";
import { isCommittedByClient } from "./account.js";
import type { PhaseName } from "./bars.js";
import { CLIENT } from "./causality.js";
import type { Arrow, Diagram, Mark } from "./diagram.js";
import type { Item } from "./drawing.js";
import { beliefText } from "./suspicions.js";
import { DECISIONS } from "./terms.js";

const MESSAGES: Readonly<Partial<Record<Message["kind"], string>>> = {
  begin: "The coordinator will run the commit protocol for this transaction.",
  prepare: "In the voting phase, the coordinator asks each participant whether it can commit.",
  ack: "An acknowledgement means that the participant has the commit on disk and will not ask again.",
  outcome: "This is the reply to the client.",
  ask: "A client may ask for the outcome at any time, such as after a lost reply.",
  inquire: "A participant in doubt may not decide alone, so it asks the coordinator and the other participants.",
  undecided: "A node that does not know the outcome cannot help. The keys stay locked.",
  precommit: "Every participant learns that all voted yes before any participant commits.",
  "precommit-ack": "The coordinator commits only when every running participant has acknowledged the pre-commit.",
  "state-request": "The new coordinator collects the state of every survivor before it decides.",
  "state-report": "If any survivor is pre-committed, the transaction commits. If all are in doubt, it aborts.",
  consult: "A node that has lost its coordinator, or has crashed itself, may not decide alone. It asks the others.",
  recovering: "A node that has crashed may have missed a decision, so it reports only what its log says.",
  consider: "The participant asks a person or a rule how to vote. It holds no locks meanwhile.",
  verdict: "The person or the rule has answered, so the participant can vote.",
};

const VOTES = {
  yes: "To commit, the coordinator needs YES from all participants.",
  no: "A participant that votes no aborts at once. The coordinator can then only abort.",
  read: "A participant with nothing to write leaves the protocol after its vote.",
} as const;

const RECORDS: Readonly<Record<string, string>> = {
  prepared:
    "A prepared participant has its writes in its write-ahead log and keeps its keys locked. It is in doubt until it learns the decision.",
  precommitted: "A pre-committed node knows that all participants voted yes, and still knows it after a crash.",
  claimed:
    "The coordinator only proposes a commit, and will propose it again after a crash. In the external decision log, the first write decides.",
  regrouped: "Each node logs which nodes have not failed. After a total failure, only the last survivors may decide.",
  forced: "An operator has made a heuristic decision in place of the coordinator.",
  mismatched: "The heuristic decision differs from the real outcome.",
};

const PHASES: Readonly<Record<PhaseName, string>> = {
  working: "The node has received the transaction and is not prepared.",
  prepared: "The participant is in doubt: it may neither commit nor abort alone. Its keys are locked.",
  precommitted: "The node knows that all participants voted yes.",
  committed: "The node has committed.",
  aborted: "The node has aborted.",
  ended: "The coordinator has finished the transaction.",
};

const LIVES: Readonly<Record<string, string>> = {
  up: "It continues from the state in its write-ahead log.",
  starting: "Its log tells it whether it had prepared, and whether it knew the outcome.",
  "catching-up": "It copies the commits that it missed from the other replicas.",
  silent: "It may be down, slow or cut off. The other nodes cannot tell which.",
};

export const LOSES_MEMORY =
  "A crashed node loses its memory. Only what it has flushed to its write-ahead log survives.";

export function meaningOf(item: Item, diagram: Diagram): string {
  switch (item.is) {
    case "message":
      return directMeaning(item.of, diagram) ?? messageMeaning(item.of, diagram);
    case "record":
      return isCountedCommitPoint(item.of, diagram) ? COUNTED_COMMIT_POINT : recordMeaning(item.of, diagram);
    case "phase":
      return PHASES[item.of.phase];
    case "wait":
      return `The participant is in doubt, and only ${item.of.missing} can know the decision. Its keys stay locked.`;
    case "life":
      if (item.of.lane === CLIENT)
        return "The client has no log. A prepared replica will time out and ask the coordinator to resolve the transaction.";
      if (item.of.state === "starting" && item.of.lane === diagram.coordinator)
        return "Its log tells it what it had decided.";
      return LIVES[item.of.state] ?? LOSES_MEMORY;
    case "fold":
      return "A node that gets no useful answer repeats its message after each timeout.";
  }
}

export function isFinalReply(body: Message): boolean {
  return body.kind === "outcome" && (body.standing.state === "committed" || body.standing.state === "aborted");
}

const COUNTED_COMMIT_POINT =
  "This is the commit point. Every replica now has its prepare record on disk, and the client has not given up.";

/** VOTE1. The prepare record that comes last in the picture completes the commit. */
export function isCountedCommitPoint(mark: Mark, { costs, marks, arrows }: Diagram): boolean {
  if (costs.way !== "counted" || !isCommittedByClient({ passages: arrows })) return false;
  return mark === marks.findLast(({ record }) => record.kind === "prepared");
}

/** Explains a message between the client and a replica, in the variants that bypass the coordinator. */
function directMeaning({ body, source, target }: Arrow, { costs, coordinator }: Diagram): string | undefined {
  if (costs.way === "alone" && body.kind === "begin" && coordinator === undefined)
    return "The only replica has nobody to agree with, so the client asks it directly.";
  if (costs.way !== "counted" || (source !== CLIENT && target !== CLIENT)) return undefined;
  switch (body.kind) {
    case "prepare":
      return "The client asks every replica for its vote. A commit needs no coordinator.";
    case "vote":
      if (body.vote === "no") return conflictMeaning(body, source) ?? "After one NO, the client can only abort.";
      return body.vote === "yes" ? "To commit, the client needs YES from all replicas." : undefined;
    case "decide":
      return body.outcome === "committed"
        ? "All replicas voted yes, so the application gets its answer now. Nobody waits for an acknowledgement."
        : "The transaction can no longer commit, so the prepared replicas may release their locks.";
    case "ask":
      if (!body.gaveUp) return undefined;
      return "The client gives up. The coordinator must log the abort, or a late prepare record could still complete the commit.";
    default:
      return undefined;
  }
}

function messageMeaning(arrow: Arrow, diagram: Diagram): string {
  const { body, source, row } = arrow;
  const { breaks, coordinator } = diagram;
  if (body.kind === "claim") return claimMeaning(arrow, diagram);
  if (body.kind === "decide" && source === REGISTER) {
    return `The first write decides. It was ${body.outcome === "committed" ? "a commit" : "an abort"}, so the decision log gives that answer to every proposal.`;
  }
  if (isFinalReply(body))
    return "The reply tells the client the outcome. It is final, even if a participant has not learned it yet.";
  if (body.kind === "vote") return conflictMeaning(body, source) ?? VOTES[body.vote];
  if (body.kind !== "decide") return MESSAGES[body.kind] ?? "";
  if (body.presumed) return "The coordinator has no commit record for this transaction, so it presumes an abort.";
  const hasRestarted = breaks.some((one) => one.lane === source && one.state === "starting" && one.row < row);
  if (source === coordinator && hasRestarted && body.outcome === "committed") {
    return "The commit record is in its log, so the coordinator can finish the commit. The player omits duplicate messages.";
  }
  return "The decision is final, so any node that knows it may pass it on or repeat it.";
}

function claimMeaning({ source, target }: Arrow, { coordinator }: Diagram): string {
  if (target !== REGISTER)
    return "The coordinator asks each replica whether it is prepared. A prepared replica repeats its YES, and any other replica reports its outcome or aborts.";
  const rule = "In the external decision log, the first write decides, and every node obeys it.";
  if (source === coordinator) return rule;
  return `${source} has no decision from the coordinator. After a timeout or a crash of the coordinator, it proposes an abort. ${rule}`;
}

/** In a race, each replica can have another winner, so the text names the replica. */
function conflictMeaning(body: Message, voter: string): string | undefined {
  if (body.kind !== "vote" || body.why?.winner === undefined) return undefined;
  const { key, file, winner } = shownWhy(body.why);
  const subject = (key ?? file) === undefined ? "a key" : JSON.stringify(key ?? file);
  return `At ${voter}, ${subject} is locked by ${winner}, which arrived there first. A participant votes no instead of waiting.`;
}

/** Explains a record that a node writes because it mistakes a cut link for a crash. */
function mistakeMeaning({ lane, row, record }: Mark, { suspicions, turns }: Diagram): string | undefined {
  const own = suspicions.filter((one) => one.lane === lane && one.turn <= (turns[row]?.number ?? -1));
  if (own.length === 0 || (record.kind !== "concluded" && record.kind !== "regrouped")) return undefined;
  const verb = record.kind === "concluded" ? `${DECISIONS[record.outcome]}s` : "continues";
  const suspects = listed(own.map(({ suspect }) => suspect));
  return `${own.map(beliefText).join(" ")} So ${lane} ${verb} without ${suspects}, and the two sides can disagree.`;
}

/** A node can only believe that a participant is dead, so a commit without that participant is not called safe. */
function threePhaseCommitMeaning({ lane, row }: Mark, { marks, participants }: Diagram): string {
  const isPrecommitted = (node: string) =>
    marks.some((one) => one.lane === node && one.row < row && one.record.kind === "precommitted");
  const isPrepared = (node: string) => marks.some((one) => one.lane === node && one.record.kind === "prepared");
  const absent = participants.filter((node) => node !== lane && isPrepared(node) && !isPrecommitted(node));
  if (absent.length === 0) return "All running participants are pre-committed, so the commit is safe.";
  return `${lane} believes that ${listed(absent)} crashed, and does not wait. That is safe only if the belief is right.`;
}

function recordMeaning(mark: Mark, diagram: Diagram): string {
  const { record } = mark;
  const mistake = mistakeMeaning(mark, diagram);
  if (mistake) return mistake;
  const prepares = diagram.marks.filter((one) => one.record.kind === "prepared" && one.row <= mark.row);
  const isLastPrepare = record.kind === "prepared" && prepares.length === diagram.participants.length;
  if (isLastPrepare && diagram.costs.way === "counted" && diagram.end.outcome !== "aborted")
    return "Every replica has its prepare record on disk. Unless the client gives up, the transaction commits, even if the client crashes.";
  if (record.kind === "decided") return decisionMeaning(mark, record, diagram);
  if (record.kind === "concluded") return conclusionMeaning(mark, record, diagram);
  if (record.kind !== "ended") return RECORDS[record.kind] ?? "";
  return diagram.arrows.some(({ body }) => body.kind === "vote" && body.vote === "yes")
    ? "All participants have acknowledged the commit, so the coordinator can forget the transaction."
    : "No participant had anything to write, so there is no second phase.";
}

function decisionMeaning(mark: Mark, record: Decided | Concluded, diagram: Diagram): string {
  const isObeyed = diagram.arrows.some(({ body, source, target, row }) => {
    return body.kind === "decide" && source === REGISTER && target === mark.lane && row < mark.row;
  });
  if (isObeyed) {
    return `The external decision log holds the ${DECISIONS[record.outcome]}, because the first write decides. The coordinator obeys it.`;
  }
  if (record.outcome === "aborted") {
    const hasRegister = diagram.lanes.some(({ id }) => id === REGISTER);
    const flush =
      mark.forced || hasRegister || diagram.costs.way === "counted"
        ? ""
        : " An abort need not be flushed: without a commit record, an abort is presumed.";
    return abortReason(mark, record, diagram) + flush;
  }
  if (diagram.costs.protocol === "3pc") return threePhaseCommitMeaning(mark, diagram);
  if (diagram.costs.way === "counted")
    return "A replica was in doubt, so the coordinator has asked the replicas. All of them had voted yes, so it logs the commit.";
  return mark.forced
    ? "This is the commit point. Once the commit record is on disk, no crash can undo the decision."
    : "The decision is already on disk elsewhere, so this record need not be flushed.";
}

function abortReason(mark: Mark, { why }: Decided | Concluded, diagram: Diagram): string {
  const received = exchanged(mark, diagram, "target");
  if (received.some((body) => body.kind === "vote" && body.vote === "no")) return "One NO is enough to abort.";
  // A three-phase coordinator that has withdrawn the transaction logs the reason of a participant that has not voted.
  if (mark.lane === diagram.coordinator && diagram.costs.protocol === "3pc" && why?.detail === GIVEN_UP.detail) {
    return "The coordinator is asked about a transaction that it is no longer running, so it aborts.";
  }
  return why ? `The reason: ${reasonText(shownWhy(why))}.` : "";
}

/** A participant, and in three-phase commit also the coordinator, ends a transaction with this record. */
function conclusionMeaning(mark: Mark, record: Concluded, diagram: Diagram): string {
  const [sent, received] = [exchanged(mark, diagram, "source"), exchanged(mark, diagram, "target")];
  const isTold = received.some(({ kind }) => kind === "decide");
  const isElected = sent.some(({ kind }) => kind === "state-request");
  const earlier = diagram.marks.filter(({ lane, row }) => lane === mark.lane && row < mark.row);
  const isPrepared = earlier.some((one) => one.record.kind === "prepared");
  const leads = diagram.costs.protocol === "3pc" && !isTold && (isElected || mark.lane === diagram.coordinator);
  const isCommit = record.outcome === "committed";
  if (leads && isElected && !isCommit) {
    return "No survivor is pre-committed, so no node can have committed. The survivors abort.";
  }
  if (leads) return decisionMeaning(mark, record, diagram);
  if (isPrepared) return releaseMeaning(mark, isCommit);
  const refusal = sent.find((body) => body.kind === "vote" && body.vote === "no");
  if (refusal) return conflictMeaning(refusal, mark.lane) ?? VOTES.no;
  if (isTold) return "The node adopts the decision.";
  return isCommit
    ? "This is the commit point. A single participant decides by itself, and flushes its data (one-phase commit)."
    : "A node that has not voted yes may abort on its own.";
}

function releaseMeaning({ forced }: Mark, isCommit: boolean): string {
  if (isCommit) return "The writes become visible and the locks are released.";
  return `The write is dropped and the locks are released.${forced ? "" : " An abort need not be flushed."}`;
}

/** The messages that the node of a record had sent or received by the end of the step that wrote the record. */
function exchanged({ lane, row }: Mark, { arrows, turns }: Diagram, end: "source" | "target"): Message[] {
  const turn = turns[row]?.number ?? 0;
  const when = (arrow: Arrow) => (end === "source" ? arrow.leaves : (arrow.arrives ?? Number.POSITIVE_INFINITY));
  return arrows.filter((arrow) => arrow[end] === lane && when(arrow) <= turn).map(({ body }) => body);
}
