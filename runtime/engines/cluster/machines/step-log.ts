/** Turns a participant's journal into log entries about its votes and outcomes. The entries contain no keys or values. */

import type { JournalLine } from "../../../api/cluster/journal.js";
import type { LogEntry } from "../../../api/log.js";

const VOTES = { yes: "YES", no: "NO", read: "READ-ONLY" } as const;

export function stepEntries({ node, records, messages }: JournalLine): LogEntry[] {
  const entry = (txn: string, what: string): LogEntry => {
    return { level: "debug", event: "participant-step", says: `${node}: ${txn} ${what}`, node, txn };
  };
  const votes = messages.flatMap(({ body }) => {
    if (body.kind !== "vote") return [];
    return entry(body.txn, `voted ${VOTES[body.vote]}${body.why ? ` (${body.why.code})` : ""}`);
  });
  const outcomes = records.flatMap(({ record }) => {
    if (record.kind === "precommitted") return entry(record.txn, "pre-committed");
    return record.kind === "concluded" ? entry(record.txn, record.outcome) : [];
  });
  return [...votes, ...outcomes];
}
