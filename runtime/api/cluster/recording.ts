/** The format of recordings: one entry in each line, from which every node can be run again turn by turn. */

import type { NodeSnapshot } from "../../../actors/node.js";
import type { LogRecord } from "../../../actors/record.js";
import { SETTINGS, type Settings } from "../../../actors/timeouts.js";
import type { Key, Millis, NodeId, ProtocolName, Reach, Stored } from "../../../actors/transaction.js";
import type { Validator } from "../../../actors/validator.js";
import type { JournalLine } from "./journal.js";
import type { Membership, Shape } from "./shape.js";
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

export function headingOf(shape: Shape, settings: Partial<Settings> | undefined): Heading {
  const { cluster, coordinators, replicas, protocol, membership } = shape;
  const named = { cluster, coordinators: [...coordinators], replicas: [...replicas], protocol, membership };
  return { kind: "recording", format: FORMAT, ...named, at: Date.now(), settings: { ...SETTINGS, ...settings } };
}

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
  members?: { nodes: readonly NodeId[]; replicas: readonly NodeId[] };
  /** The state of its core that its log does not have; only when it was running already. */
  core?: NodeSnapshot;
};

/** A key with its value and version at the standpoint. */
export type StoredRow = [Key, Stored["value"], Stored["version"]];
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

/** Writes an entry as one line of JSON. Entries of one node are in the order in which they happened. */
export function lineOf(entry: RecordingEntry): string {
  return `${textOf(entry)}\n`;
}

/** Plain data as JSON, bytes and numbers that are not finite included. */
export function textOf(data: unknown): string {
  return JSON.stringify(data, replaced);
}

/** Reads an entry. Throws what `JSON.parse` throws. */
export function entryIn(line: string): RecordingEntry {
  return dataIn(line) as RecordingEntry;
}

/** Reads what `textOf` has written. */
export function dataIn(text: string): unknown {
  return JSON.parse(text, revived);
}

// A method, since only `this` has bytes as they were: `JSON.stringify` passes them as an object.
function replaced(this: unknown, name: string, value: unknown): unknown {
  const given = (this as Record<string, unknown>)[name];
  if (given instanceof Uint8Array) return { $bytes: Buffer.from(given).toString("base64") };
  return typeof value === "number" && !Number.isFinite(value) ? { $number: String(value) } : value;
}

function revived(_name: string, value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if ("$bytes" in value) return new Uint8Array(Buffer.from(String(value.$bytes), "base64"));
  return "$number" in value ? Number(value.$number) : value;
}
