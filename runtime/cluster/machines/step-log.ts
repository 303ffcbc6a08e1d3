/** Turns a node's journal into log entries about votes and outcomes. The entries contain no keys or values. */

import type { Message } from "../../../actors/message.js";
import type { Why } from "../../../actors/transaction.js";
import type { JournalLine } from "../../api/cluster/journal.js";
import type { LogEntry } from "../../api/log.js";

const VOTES = { yes: "YES", no: "NO", read: "READ-ONLY" } as const;
const REQUESTS = { prepare: "PREPARE", precommit: "PRE-COMMIT" } as const;

export function stepEntries({ node, records, messages }: JournalLine): LogEntry[] {
  const entry = (txn: string, what: string): LogEntry => {
    return { level: "debug", event: "participant-step", says: `${node}: ${txn} ${what}`, node, txn };
  };
  const votes = messages.flatMap(({ body }) => {
    if (body.kind !== "vote") return [];
    return entry(body.txn, `voted ${voteText(body)}`);
  });
  const outcomes = records.flatMap(({ record }) => {
    if (record.kind === "precommitted") return entry(record.txn, "pre-committed");
    return record.kind === "concluded" ? entry(record.txn, record.outcome) : [];
  });
  return [...votes, ...outcomes];
}

export function coordinatorEntries({ node, inputs, records, messages }: JournalLine, txn: string): LogEntry[] {
  const votes = inputs.flatMap((event) =>
    event.kind === "message" && event.body.kind === "vote"
      ? `received ${voteText(event.body)} from ${event.source}`
      : [],
  );
  const decisions = records.flatMap(({ record }) => {
    if (record.kind !== "decided" && record.kind !== "concluded") return [];
    return record.outcome === "committed" ? "decided COMMIT" : `decided ABORT${reasonText(record.why)}`;
  });
  const requests = Object.entries(REQUESTS).flatMap(([kind, label]) => {
    const targets = messages.flatMap(({ target, body }) => (body.kind === kind ? target : []));
    return targets.length > 0 ? `sent ${label} to ${targets.join(", ")}` : [];
  });
  return [...votes, ...decisions, ...requests].map((what) => {
    return { level: "info", event: "coordinator-step", says: `${node}: ${txn} ${what}`, node, txn };
  });
}

function voteText({ vote, why }: Extract<Message, { kind: "vote" }>): string {
  return VOTES[vote] + reasonText(why);
}

function reasonText(why: Why | undefined): string {
  return why ? ` (${why.code})` : "";
}
