/** The textbook's names for messages, log records and roles, as the prompt and the dashboard show them. */

import type { Message, OutcomeReport } from "../../actors/message.js";
import type { LogRecord } from "../../actors/record.js";
import type { Outcome, Way } from "../../actors/transaction.js";
import { REGISTER } from "../../actors/two-phase/variants/register.js";
import type { TraceSummary } from "../../runtime/api/cluster/tracing.js";
import { contradicted } from "../../runtime/cluster/tracing/trace-heuristics.js";
import { isTurnedAway } from "../../runtime/encoding/user-keys.js";
import type { Costs } from "./account.js";
import { CLIENT } from "./causality.js";
import type { Diagram } from "./diagram.js";

export type Role = "client" | "coordinator" | "participant" | "decision log";

export const DECISIONS: Readonly<Record<Outcome, string>> = { committed: "commit", aborted: "abort" };

/** Every node exchanges these with every other node. Without the names of the peers, the nodes share one caption. */
export const ALL_TO_ALL: ReadonlySet<Message["kind"]> = new Set(["inquire", "undecided", "consult", "recovering"]);

/** The names of the three requests in many courses. */
export const COURSE_NAMES =
  "The three phases are also called CAN-COMMIT (here PREPARE), PRE-COMMIT and DO-COMMIT (here COMMIT).";

const VOTES = { yes: "YES", no: "NO", read: "READ-ONLY" } as const;

const MESSAGES: Readonly<Partial<Record<Message["kind"], string>>> = {
  begin: "transaction",
  ask: "outcome?",
  inquire: "OUTCOME?",
  consult: "OUTCOME?",
  undecided: "DON'T KNOW",
  precommit: "PRE-COMMIT",
  "precommit-ack": "ACK",
  "state-request": "STATE?",
  consider: "vote?",
};

/** Messages between nodes are in capitals. Messages to and from the client are not. */
export function messageLabel(body: Message, target = REGISTER): string {
  switch (body.kind) {
    case "vote":
      return VOTES[body.vote];
    case "decide":
      return DECISIONS[body.outcome].toUpperCase();
    case "claim":
      // A prepared replica answers with its vote, and YES must not read as consent to an abort.
      return target === REGISTER ? `${DECISIONS[body.outcome].toUpperCase()}?` : "PREPARED?";
    case "state-report":
      return body.precommitted ? "PRE-COMMITTED" : "IN DOUBT";
    case "outcome":
      return replyLabel(body);
    case "verdict":
      return body.yes ? "yes" : "no";
    default:
      return MESSAGES[body.kind] ?? body.kind.toUpperCase();
  }
}

/** The word for people. The value `undecided` would be misread, because a coordinator that is down may have decided. */
export function outcomeText(outcome: Outcome | "undecided", isPrepared: boolean): string {
  if (outcome !== "undecided") return outcome;
  return isPrepared ? "in doubt" : "in progress";
}

/** The first flushed record of a transaction without an outcome is a prepare record. */
export function summaryText({
  outcome,
  forcedWrites,
  forced,
}: Pick<TraceSummary, "outcome" | "forcedWrites" | "forced">): string {
  if (forced) return contradicted(forced, outcome) ? "mismatch" : "heuristic";
  return outcomeText(outcome, forcedWrites > 0);
}

function replyLabel(report: OutcomeReport): string {
  const { state } = report.standing;
  if (state === "committed" || state === "aborted") return state;
  return isTurnedAway(report) ? "refused" : "unknown";
}

/** The part of a record that its name depends on. */
export type NamedRecord = { kind: LogRecord["kind"]; outcome?: Outcome };

export function recordLabel({ kind, outcome = "aborted" }: NamedRecord): string {
  switch (kind) {
    case "prepared":
      return "prepare";
    case "precommitted":
      return "pre-commit";
    case "decided":
    case "concluded":
      return DECISIONS[outcome];
    case "ended":
      return "end";
    case "regrouped":
    case "survived":
      return "survivors";
    case "claimed":
      return "proposal";
    case "forced":
      return `heuristic ${DECISIONS[outcome]}`;
    case "mismatched":
      return "mismatch";
    case "forgotten":
      return "forget";
  }
}

const VARIANTS: Readonly<Record<Way, string>> = {
  led: "Textbook two-phase commit",
  counted: "Two-phase commit in which the client counts the votes",
  alone: "One-phase commit",
  register: "Two-phase commit with an external decision log",
  store: "Two-phase commit with a deciding database",
};

export function variantText({ protocol, way, batch }: Costs): string {
  if (protocol === "3pc") return "Three-phase commit";
  return VARIANTS[way] + (batch === undefined ? "" : `, for a batch of ${batch} transactions`);
}

/** A node that coordinates and also holds data is shown as the coordinator. */
export function roleOf(lane: string, { coordinator }: Pick<Diagram, "coordinator">): Role {
  if (lane === CLIENT) return "client";
  if (lane === REGISTER) return "decision log";
  return lane === coordinator ? "coordinator" : "participant";
}

/** Replaces the journal's names of messages and records. */
export function inTextbookTerms(diagram: Diagram): Diagram {
  return {
    ...diagram,
    arrows: diagram.arrows.map((arrow) => ({ ...arrow, note: messageLabel(arrow.body, arrow.target) })),
    marks: diagram.marks.map((mark) => ({ ...mark, note: recordLabel(mark.record) })),
  };
}
