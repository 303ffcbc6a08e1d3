/** Turns steps of a store into lines of a journal, so that it has its lane in traces like a node. */

import type { Message, Prepare } from "../../../actors/message.js";
import type { TxnId } from "../../../actors/transaction.js";
import type { StoreStep } from "../../api/cluster/decisions.js";
import type { JournalLine } from "../../api/cluster/journal.js";
import { laneOf } from "../../participants/recovery/reports.js";

/** The sender of all questions to stores: the program, which is a client of the cluster. */
const PROGRAM = "program";
const PREPARE: Omit<Prepare, "txn"> = {
  kind: "prepare",
  protocol: "2pc",
  attempt: 0,
  participants: [],
  operations: [],
  checks: [],
  deadlineMs: 0,
};

export function lineOf(txn: TxnId, { store, at, is }: StoreStep, turn: number): JournalLine {
  const body = messageOf(txn, is);
  const isAnswer = body.kind === "vote" || body.kind === "ack";
  return {
    node: laneOf(store),
    epoch: 0,
    turn,
    at,
    inputs: isAnswer ? [] : [{ kind: "message", source: PROGRAM, body }],
    records: [],
    keys: [],
    messages: isAnswer ? [{ target: PROGRAM, body }] : [],
    flushed: isAnswer,
  };
}

function messageOf(txn: TxnId, is: StoreStep["is"]): Message {
  switch (is) {
    case "asked":
      return { ...PREPARE, txn };
    case "yes":
    case "no":
      return { kind: "vote", protocol: "2pc", txn, attempt: 0, vote: is };
    case "committed":
    case "aborted":
      return { kind: "decide", txn, attempt: 0, outcome: is };
    case "done":
      return { kind: "ack", txn };
  }
}
