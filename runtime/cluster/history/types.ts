/** The history of a cluster that does not run: how it ended, and its state at each step before. */

import type { ProtocolName } from "../../../actors/transaction.js";
import type { Membership } from "../../api/cluster/shape.js";
import type { Trace, TraceQuery, TraceSummary } from "../../api/cluster/tracing.js";
import type { Key } from "../../api/composite-keys.js";
import type { Value } from "../../api/operations.js";

/** A node as its log leaves it, or as it was at a step. */
export type PastNode = {
  id: string;
  role: "coordinator" | "replica" | "coordinator+replica";
  /** `whole`, `damaged` (what is right is used), or `unreadable`; in a recording `up`, `down` or `unknown`. */
  state: string;
  /** Damage that was found, each in a sentence. */
  problems: string[];
  epoch?: number;
  keys?: number;
  records?: number;
  /** Locked keys. */
  locks?: number;
  /** The last change that it has. */
  position?: number;
  /** How many of the changes that others have it lacks. */
  lacks?: number;
  /** Turns that the node has taken since its last start. Only in a recording. */
  turn?: number;
};

/** A transaction of which the end is not in every log. */
export type PastDoubt = {
  txn: string;
  keys: Key[];
  /** When its promise or decision was written, in milliseconds since 1970. */
  at: number;
  /** Proof in the log of each node, in a few words. */
  logs: Record<string, string>;
  waitingFor: string[];
};

export type PastLock = { node: string; txn: string; writes: Key[]; reads: Key[] };

export type Past = {
  /** `logs`: the durable logs of a cluster, where a step is a commit. `recording`: a step is a turn of a node. */
  source: "logs" | "recording";
  place: string;
  cluster: string;
  protocol: ProtocolName;
  membership: Membership;
  /** Steps are numbered from 0, before the first one that is known, to this. */
  steps: number;
  /** The positions of the first and the last change that is known; 0 if there is none. */
  first: number;
  last: number;
  /** Whether nothing before the first step is missing. */
  complete: boolean;
  /** How it ended. */
  nodes: PastNode[];
  inDoubt: PastDoubt[];
  locks: PastLock[];
};

/** Value of a key at a step. */
export type PastValue = { key: Key } & (
  | { state: "present"; value: Value; version: string }
  /** Deleted, or not written yet. */
  | { state: "absent" }
  /** Value not known: written before the first change that is still known, and again after this step. */
  | { state: "unknown" }
);

export type PastMoment = {
  step: number;
  /** Commit or turn that made this step. Absent at step 0. */
  event?: { text: string; txn?: string; position?: number; node?: string; at?: number };
  nodes: PastNode[];
  /** Only where they are known: at the end of logs, and everywhere in a recording. */
  locks?: PastLock[];
  inDoubt?: PastDoubt[];
  values: PastValue[];
  /** Where to go on, if there are more keys. */
  next?: Key;
};

/** Which values are wanted. */
export type PastQuery = { step: number; replica?: string; prefix?: Key; from?: Key; limit?: number };

export interface History {
  readonly past: Past;
  /** The step after the change at this position, and all before. Rejects what is none. */
  stepAt(position: number): number;
  at(query: PastQuery): PastMoment;
  /** Newest first. */
  transactions(query?: TraceQuery): TraceSummary[];
  /** Throws `not-found`. */
  trace(txn: string): Trace;
}
