/** Writes and reads the entries of a recording, one in each line. */

import { SETTINGS, type Settings } from "../../../actors/waits/timeouts.js";
import { FORMAT, type Heading, type RecordingEntry } from "../../api/cluster/recording.js";
import type { Shape } from "../../api/cluster/shape.js";

export function headingOf(shape: Shape, settings: Partial<Settings> | undefined): Heading {
  const { cluster, coordinators, replicas, protocol, membership } = shape;
  const named = { cluster, coordinators: [...coordinators], replicas: [...replicas], protocol, membership };
  return { kind: "recording", format: FORMAT, ...named, at: Date.now(), settings: { ...SETTINGS, ...settings } };
}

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
