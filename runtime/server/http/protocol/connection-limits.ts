/** Limits on connections and streams that an operator can set. `docs/reference/limits.md` lists all limits. */

import { readFileSync } from "node:fs";
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { tryOr } from "../../../support/thrown-values.js";
import { checkInteger } from "../../../validation/numbers.js";
import { requireObject } from "../../../validation/transactions.js";

export type Limits = {
  /** Connections: 20,000, but no more than three quarters of the files that this process may have open, and 100 less. */
  connections?: number;
  /** Connections of one source: 1,000. A source is an address, or of IPv6 the first half of one. */
  connectionsPerSource?: number;
  /** Streams that go on until their reader leaves (`/v1/watch`, `/v1/live`, `/v1/recording`): 1,000. */
  streams?: number;
};

/** How long a client may keep the server waiting unless it is configured. */
export const PATIENCE_MS = 60_000;

/** The patience of this connection's server, which has set it as the time-out of the socket. */
export function patienceOf(socket: Duplex): number {
  return (socket as Socket).timeout || PATIENCE_MS;
}

const DEFAULTS: Required<Limits> = { connections: 20_000, connectionsPerSource: 1000, streams: 1000 };
const MOST = 1_000_000;
/** Four nodes in threads have sixty files open, and one that starts takes a dozen more. */
const FILES_OF_NODES = 100;

/** Every limit, those that were not given by default. Throws `invalid`. */
export function checkLimits(limits: unknown = {}): Required<Limits> {
  const names = Object.keys(DEFAULTS) as (keyof Limits)[];
  const record = requireObject(limits, "limits", names);
  const checked = { ...DEFAULTS };
  for (const name of names) {
    checked[name] = checkInteger(record[name] ?? DEFAULTS[name], `limits.${name}`, 1, MOST);
  }
  return { ...checked, connections: Math.min(checked.connections, connectionsMost(filesMost())) };
}

/** Leaves files for the nodes, also for one that starts while all connections are taken. */
export function connectionsMost(files: number): number {
  return Math.floor(Math.max(Math.min(files * 0.75, files - FILES_OF_NODES), files / 8, 1));
}

/** How many connections beyond the limit get an answer. */
export function toldMost(files = filesMost()): number {
  return Math.min(100, Math.floor(files / 8));
}

/** How many files and connections this process may have open, on systems that tell. */
function filesMost(): number {
  const limits = tryOr("", () => readFileSync("/proc/self/limits", "utf8"));
  const [, most] = /^Max open files\s+(\d+)/m.exec(limits) ?? [];
  return most === undefined ? Number.POSITIVE_INFINITY : Number(most);
}
