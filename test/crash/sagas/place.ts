/** What the processes of the kill loop and their killer share: where the jobs are, and how to connect to them. */

import { Pool, type PoolConfig } from "pg";
import { until } from "../../../cli/terminal/polling.js";
import { AyesError, postgres } from "../../../runtime/client.js";

export type Place = {
  /** Options for pools of PostgreSQL, by the names of the participants. */
  databases: Readonly<Record<string, PoolConfig>>;
  /** The database that has the option `decides`. */
  decider?: string;
  /** Without a URL, the processes call `join`. */
  url?: string;
  /** A folder that the process opens, and serves to the other process at the URL. */
  data?: string;
};

export function connectTo({ databases, decider }: Place) {
  const pools = Object.fromEntries(Object.entries(databases).map(([name, options]) => [name, new Pool(options)]));
  const storeOf = (name: string, pool: Pool) => (name === decider ? postgres(pool, { decides: true }) : postgres(pool));
  const stores = Object.fromEntries(Object.entries(pools).map(([name, pool]) => [name, storeOf(name, pool)]));
  return { pools, stores };
}

/** The process that has opened a cluster is killed, too. Its restarts can use up the time in which a call would retry a conflict. */
export function unlessUnavailable(error: unknown): undefined {
  if (!(error instanceof AyesError && ["unavailable", "unknown", "conflict"].includes(error.kind))) throw error;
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
