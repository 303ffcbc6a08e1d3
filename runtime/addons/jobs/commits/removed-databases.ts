/** Releases the jobs that wait for a database which an operator has declared removed. No process could ever confirm that commit. */

import { AyesError } from "../../../api/errors.js";
import type { Doubts } from "../../../api/in-doubt.js";
import { laneOf } from "../../../participants/recovery/reports.js";
import { messageOf } from "../../../support/thrown-values.js";
import type { PendingCommits } from "./pending-commits.js";

export function releasingJobs(doubt: Doubts, commits: PendingCommits): Doubts {
  /** The decision can be gone while its jobs still wait, for example after a crash between the two writes of an earlier call. */
  const releaseLeftovers = async (txn: string, removed: readonly string[] = []): Promise<string[]> => {
    if (removed.length === 0 || (await doubt.list()).some((one) => one.txn === txn)) return [];
    return commits.release(txn, (name) => removed.includes(name));
  };
  return {
    list: (...args) => doubt.list(...args),
    resolve: (...args) => doubt.resolve(...args),
    async forget(...args) {
      const [txn, options] = args;
      const forgotten = await doubt.forget(...args).catch(async (error: unknown) => {
        const released = await releaseLeftovers(txn, options?.removed).catch(() => []);
        if (released.length === 0) throw error;
        return { txn, nodes: released.map(laneOf) };
      });
      // No job waits for a node with a heuristic mismatch.
      if (!forgotten.nodes.some((node) => node.startsWith(laneOf("")))) return forgotten;
      await commits
        .release(txn, (name) => forgotten.nodes.includes(laneOf(name)))
        .catch((error: unknown) => {
          const detail = `transaction ${txn} was forgotten, but its jobs may still be waiting: ${messageOf(error)}`;
          const next = "forget it again, and name the database with --removed or the option `removed`";
          throw new AyesError("unavailable", detail, { next });
        });
      return forgotten;
    },
  };
}
