/** Measures a cluster from outside while a fault lasts: its memory as the system reports it, and its metrics. */

import { readFileSync } from "node:fs";
import { tryOr } from "../../../runtime/support/thrown-values.js";
import type { Site } from "./sites.js";

/** The resident memory of all processes of the site. It is 0 on a system without `/proc`. */
export function megabytesOf(site: Site): number {
  const statusOf = (pid: number) => tryOr("", () => readFileSync(`/proc/${pid}/status`, "utf8"));
  // The pages of mapped files are left out, because the system can take them back.
  const kilobytes = site.pids().map((pid) => Number(/^RssAnon:\s+(\d+)/m.exec(statusOf(pid))?.[1] ?? 0));
  return Math.round(kilobytes.reduce((sum, one) => sum + one, 0) / 1024);
}

/** The largest values among the nodes. Each write of these tests locks one or two keys, so the locks count the open transactions. */
export async function queuesOf(site: Site): Promise<{ locks: number; bytes: number }> {
  const response = await fetch(`${site.url}/metrics`);
  const text = await response.text();
  if (!response.ok) throw new Error(`the server has answered the request for its metrics with ${text}`);
  const largest = (name: string) =>
    Math.max(0, ...[...text.matchAll(new RegExp(`^${name}\\{.*\\} (\\S+)$`, "gm"))].map(([, value]) => Number(value)));
  return { locks: largest("ayes_locks"), bytes: largest("ayes_node_backlog_bytes") };
}

export function medianOf(numbers: readonly number[]): number {
  return numbers.toSorted((left, right) => left - right)[numbers.length >> 1] ?? 0;
}
