/** The format of recordings: one entry in each line, from which every node can be run again turn by turn. */

import type { Validator } from "../../../actors/data/validator.js";
import type { NodeSnapshot } from "../../../actors/node.js";
import type { LogRecord } from "../../../actors/record.js";
import type { Entry, Key, Millis, NodeId, ProtocolName, Reach, Stored } from "../../../actors/transaction.js";
import type { Settings } from "../../../actors/waits/timeouts.js";
import type { JournalLine } from "./journal.js";
import type { Membership } from "./shape.js";
import type { Life } from "./tracing.js";

/** The version of the format. Raised when an older program could not read a newer recording. */
export const FORMAT = 1;

/** The first entry: the recorded cluster. */
export type Heading = {
  kind: "recording";
  format: typeof FORMAT;
  cluster: string;
  at: Millis;
  coordinators: NodeId[];
  replicas: NodeId[];
  protocol: ProtocolName;
  membership: Membership;
  settings: Settings;
};

/**
 * The state of a node from which its turns go on: written when it starts, or when recording begins while it runs. Its
 * rows follow.
 */
export type Standpoint = {
  kind: "standpoint";
  node: NodeId;
  epoch: number;
  /** Turns since its start. */
  turn: number;
  at: Millis;
  reach: Reach;
  /** The log, oldest record first. */
  records: LogRecord[];
  /** Records that are not on disk yet. */
  lazy: LogRecord[];
  validator: Validator;
  /** The members of the cluster, if they are not those of the heading. */
  members?: {
    nodes: readonly NodeId[];
    replicas: readonly NodeId[];
    wasAlone?: boolean | undefined;
    floor?: number | undefined;
    backsOff?: boolean | undefined;
    /** Whether an addition keeps the expiry of its key. Recordings of Ayes 0.11.0 lack it. */
    keepsExpiries?: boolean | undefined;
  };
  /** The state of its core that its log does not have; only when it was running already. */
  core?: NodeSnapshot;
};

/** A key with its value, its version and any expiry at the standpoint. */
export type StoredRow = [key: Key, value: Stored["value"], version: Stored["version"], expiresAt?: Millis];

export function storedRowOf({ key, stored: { value, version, expiresAt } }: Entry): StoredRow {
  return expiresAt === undefined ? [key, value, version] : [key, value, version, expiresAt];
}

export type Rows = { kind: "rows"; node: NodeId; rows: StoredRow[] };

/** Entries with the state of a node, beside its turns. */
export type StandpointEntry = Standpoint | Rows;

export type RecordingEntry =
  | Heading
  | StandpointEntry
  | { kind: "turn"; line: JournalLine }
  | { kind: "life"; life: Life }
  /** The recording was given up here, and the cluster went on. */
  | { kind: "given-up"; reason: string };

// A method, since only `this` has bytes as they were: `JSON.stringify` passes them as an object.
