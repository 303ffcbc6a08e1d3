/** The lines of a node's journal, which listeners and recordings receive. */

import type { Validator } from "../../../actors/data/validator.js";
import type { Message } from "../../../actors/message.js";
import type { Event } from "../../../actors/protocol.js";
import type { Append } from "../../../actors/record.js";
import type { Address, ChangesFound, Effect, Key, Millis, NodeId } from "../../../actors/transaction.js";

/** A turn as it happened. The only format behind golden conversations, traces and diagrams. */
export type JournalLine = {
  node: NodeId;
  epoch: number;
  turn: number;
  at: Millis;
  inputs: readonly Event[];
  records: readonly Append[];
  /** Keys whose committed value changed. */
  keys: Key[];
  messages: { target: Address; body: Message }[];
  /** Whether the turn ended with a durable commit. */
  flushed: boolean;
  /** If it did: the milliseconds from `at` until the commit was on disk and the messages could leave. */
  flushedAfterMs?: Millis;
  /** The node crashed before the commit of this turn. It had received the inputs, but it has recorded and sent nothing. */
  isInterrupted?: true;
  /** For listeners that run turns again. */
  whole?: Whole;
};

/** Data for running a turn again, beside its inputs, and its writes to compare with. */
export type Whole = {
  writes: readonly Effect[];
  /** The rule for its votes when it began. */
  validator: Validator;
  found: WorldAnswers;
};

/** Answers, in the order of the questions. */
export type WorldAnswers = {
  lagMs?: Millis;
  stepMs?: Millis;
  room?: number;
  spare?: number;
  lean?: boolean;
  isHeld?: boolean;
  holds?: boolean[];
  changes?: ChangesFound[];
};
