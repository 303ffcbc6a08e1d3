/** What the processes of the kill loop and their killer share: where the jobs are, the queues, and the lines that the processes report. */

import { Pool, type PoolConfig } from "pg";
import { until } from "../../../cli/terminal/polling.js";
import { AyesError, postgres } from "../../../runtime/client.js";

export type Place = {
  /** Options for pools of PostgreSQL, by the names of the participants. */
  databases: Readonly<Record<string, PoolConfig>>;
  /** The database that has the option `decides`. */
  decider?: string;
  /** Whether orders are written in the application's own transaction, which sends their jobs with the option `transaction`. */
  usesOwnTransaction?: boolean;
  /** Without a URL, the processes call `join`. */
  url?: string;
  /** A folder that the process opens, and serves to the other process at the URL. */
  data?: string;
};

/** An order sends a mail and a bill, and the bill sends a receipt. Parcels belong to no order, and their queue has `LIMITS`. */
export const QUEUES = ["mails", "bills", "receipts", "parcels"] as const;
export const LIMITS = { globalConcurrency: 2, rateLimit: { max: 5, perMs: 500 } };

export type QueueName = (typeof QUEUES)[number];
/** `sentAt` is a time before the commit that has sent the job. */
export type Data = { order: string; sentAt: number };

/** One call of a handler. `stamp` is unique to the call: the handler returns it, and a bill also writes it. */
export type Run = { queue: QueueName; id: string; order: string; attempt: number; stamp: string };

/** `at` is by the clock of this machine, which all processes and servers share. */
export type Line = { at: number } & Event;
export type Event =
  | { word: "ordered" | "rolled back" | "billed" | "cancelled"; order: string }
  | ({ word: "started" } & Run)
  | { word: "claimed"; stamp: string; claimedAt: number }
  | { word: "ended"; stamp: string };

export function connectTo({ databases, decider }: Place) {
  const pools = Object.fromEntries(Object.entries(databases).map(([name, options]) => [name, new Pool(options)]));
  const storeOf = (name: string, pool: Pool) => (name === decider ? postgres(pool, { decides: true }) : postgres(pool));
  const stores = Object.fromEntries(Object.entries(pools).map(([name, pool]) => [name, storeOf(name, pool)]));
  return { pools, stores };
}

/** The process that has opened a cluster is killed, too. */
export function unlessUnavailable(error: unknown): undefined {
  if (!(error instanceof AyesError && ["unavailable", "unknown"].includes(error.kind))) throw error;
}

/** Connects as soon as the server responds. */
export async function reached<T>(connect: () => Promise<T>): Promise<T> {
  let found: T | undefined;
  await until("the server responds", async () => {
    found = await connect().catch(unlessUnavailable);
    return found !== undefined;
  });
  return found as T;
}
