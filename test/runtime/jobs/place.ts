/** Where the programs of the kill loop meet. */

import type { PoolConfig } from "pg";
import { until } from "../../../cli/terminal/polling.js";
import { AyesError } from "../../../runtime/client.js";

/** What a program needs to take part. */
export type Place = {
  /** Options for pools of PostgreSQL, by the names of stores. */
  databases: Readonly<Record<string, PoolConfig>>;
  /** Without one, a database keeps the keys. */
  url?: string;
  /** A folder that the program opens, and serves to the other copy at the URL. */
  data?: string;
};

/** The copy that has opened a cluster is killed, too. */
export function unlessAway(error: unknown): undefined {
  if (!(error instanceof AyesError && ["unavailable", "unknown"].includes(error.kind))) throw error;
}

/** Connects as soon as somebody answers. */
export async function reached<T>(connect: () => Promise<T>): Promise<T> {
  let found: T | undefined;
  await until("the store answers", async () => {
    found = await connect().catch(unlessAway);
    return found !== undefined;
  });
  return found as T;
}
