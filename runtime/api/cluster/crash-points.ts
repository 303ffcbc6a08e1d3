/** Named crash points: where in a turn a node dies on purpose, the same for every host and for the simulator. */

import type { NodeId, TxnId } from "../../../actors/transaction.js";

/** The moments of a turn at which a crash can fall. */
export type Moment =
  /** Nothing of the turn is durable, nothing was sent. */
  | "before-commit"
  /** Everything is durable, nothing was sent. */
  | "before-release"
  /** Everything is durable; exactly the messages to the plan's targets were sent. */
  | "partial-release"
  /** Everything is durable and sent. */
  | "after-release";

/** The names people use, each a moment of the turn that sends or records something. */
export const CRASH_POINTS = {
  "partial-vote-request": { on: "prepare", moment: "partial-release", says: "only the targets were asked to vote" },
  "before-vote": {
    on: "vote",
    moment: "before-commit",
    says: "the prepare record is not flushed, and the vote is not sent",
  },
  "after-vote": { on: "vote", moment: "after-release", says: "the vote is sent" },
  "before-precommit": {
    on: "precommit",
    moment: "before-commit",
    says: "3pc: all votes are yes, and the pre-commit is not yet flushed",
  },
  "partial-precommit": {
    on: "precommit",
    moment: "partial-release",
    says: "3pc: only the targets were told to pre-commit",
  },
  "before-precommit-ack": {
    on: "precommit-ack",
    moment: "before-commit",
    says: "3pc: the pre-commit has arrived, but is not flushed",
  },
  "after-precommit-ack": {
    on: "precommit-ack",
    moment: "after-release",
    says: "3pc: pre-committed, and the ack is sent",
  },
  "before-decision": {
    on: "decision",
    moment: "before-commit",
    says: "all votes are in, but the decision is not flushed",
  },
  "after-decision": { on: "decision", moment: "before-release", says: "the decision is flushed, but not sent" },
  "partial-decision": { on: "decision", moment: "partial-release", says: "only the targets were told the decision" },
  "before-ack": {
    on: "ack",
    moment: "before-commit",
    says: "2pc: the decision has arrived, but the data is not flushed",
  },
  "after-ack": { on: "ack", moment: "after-release", says: "2pc: the data is flushed, and the ack is sent" },
  "before-commit": { on: "turn", moment: "before-commit", says: "any step: nothing is flushed or sent" },
  "before-release": {
    on: "turn",
    moment: "before-release",
    says: "any step: everything is flushed, but nothing is sent",
  },
  "after-release": { on: "turn", moment: "after-release", says: "any step: everything is flushed and sent" },
} as const satisfies Record<string, { on: Trigger; moment: Moment; says: string }>;

/**
 * A named point in the commit protocol at which `crash()` can kill a node, such as `after-vote` or `before-decision`.
 */
export type CrashPoint = keyof typeof CRASH_POINTS;

/** The point without a crash: the next vote that would be yes is no. */
export const VOTE_NO = "vote-no";

/** All points that can be asked for. */
export const POINTS = {
  ...CRASH_POINTS,
  [VOTE_NO]: { says: "no crash: the node's next yes vote becomes a no" },
} as const;

export type Point = keyof typeof POINTS;

/** Turns that count for a crash point: those that send a message of this kind, those that decide, or all. */
export type Trigger = "prepare" | "vote" | "precommit" | "precommit-ack" | "decision" | "ack" | "turn";

/** When and how `crash()` kills a node. */
export type CrashPlan = {
  /**
   * The crash point. Default: crash immediately. `vote-no` does not crash the node, but turns its next yes vote into a
   * no.
   */
  at?: Point;
  /** For the `partial-*` crash points: the nodes that still receive the message. Default: none. */
  targets?: NodeId[];
  /** Crashes only in the transaction with this id. Requires `at`. Default: any transaction. */
  txn?: TxnId;
  /** Crashes the n-th time that the point is reached. Requires `at`. Default: 1. */
  hit?: number;
  /** Whether the node is restarted automatically. Default: true. If false, it stays down until `restart()`. */
  restart?: boolean;
};
