/** Going through the commit protocol by hand, message by message. Only with chaos allowed. */

import type { Key } from "../operations.js";

/** Which transaction to step through. Without `txn`, all transactions are held. */
export type StepPlan = { txn?: string };

/** A message or a log flush that a node is holding until it is released. */
export type Held = {
  /** The number to pass to `release()`. */
  id: number;
  /** The node that is holding it. */
  node: string;
  /** The transaction that it belongs to. */
  txn: string | undefined;
  /** A one-line description, such as `vote t1 yes`. */
  says: string;
  /** When it was first held, in milliseconds since 1970. */
  at: number;
  /** The id of an item that must be released first, such as an earlier message on the same link. */
  after?: number;
} & (
  | {
      /** A message that has arrived, but is not yet processed. */
      kind: "message";
      /** The sender. */
      source: string;
      /** The message. Long values and long lists of operations are truncated. */
      body: { kind: string };
    }
  | {
      /** A flush that the node is about to make. The node sends its messages only after the flush. */
      kind: "commit";
      /** The log records to be written. */
      records: { kind: string; txn?: string; outcome?: "committed" | "aborted"; forced: boolean }[];
      /** The keys whose committed values will change. */
      keys: Key[];
    }
);

/** The held items. `stepping` is absent when stepping is off, and `more` counts the items that are not listed. */
export type HeldList = { stepping?: StepPlan; held: Held[]; more: number };

/** Steps through the commit protocol one message at a time. Requires the option `chaos`. */
export interface Stepping {
  /**
   * Starts holding the protocol messages and log flushes of one transaction, or of all. No deadline expires while
   * stepping is on, but failure detection continues. `"off"` releases all held items in order. Requires `chaos`.
   */
  step(plan: StepPlan | "off"): Promise<HeldList>;
  /** Lists the held items, oldest first. Requires `chaos`. */
  held(): Promise<HeldList>;
  /**
   * Releases one item: the node processes the message, or flushes its log and sends its messages. `"next"` picks the
   * oldest item that can be released, and resolves with undefined if there is none within a second. Rejects with
   * `not-waiting` if the item cannot be released. Requires `chaos`.
   */
  release(id: number | "next"): Promise<Held | undefined>;
  /**
   * Discards a held message, as a network that loses it would. Rejects with `not-waiting` if no message with this id is
   * held. Requires `chaos`.
   */
  drop(id: number): Promise<void>;
  /**
   * Moves the stopped clocks of the nodes forward by 1 to 60,000 milliseconds, so that their timeouts can expire. The
   * deadlines of clients do not move. Rejects with `invalid` if stepping is off. Requires `chaos`.
   */
  advance(ms: number): Promise<void>;
}
