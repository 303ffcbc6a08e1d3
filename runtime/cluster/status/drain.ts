/** Waits for open transactions while a cluster opens or closes. */

import { Deadline } from "../../async/deadline.js";
import { poll } from "../../async/polling.js";
import type { Supervisor } from "../../nodes/supervisor/supervisor.js";
import type { Feed } from "../reads/change-feed.js";
import type { Router } from "../routing/router.js";

/** Slow disks extend the wait by at most this much. */
const LAG_MOST_MS = 10_000;

type Drained = { supervisor: Supervisor; router: Router; feed: Pick<Feed, "asking"> };

/**
 * Resolves when no client waits and no node is in doubt, or after the time limit. It resolves at once if a node is down,
 * because the transactions that wait for that node continue when the cluster is opened again.
 */
export async function drain({ supervisor, router, feed }: Drained, withinMs: number): Promise<void> {
  const deadline = new Deadline(withinMs);
  const leftMs = (): number => deadline.leftMs + Math.min(router.diskLag.lagMs, LAG_MOST_MS);
  const isDrained = async (): Promise<boolean> => {
    const children = supervisor.children();
    if (leftMs() <= 0 || children.some(({ state }) => state !== "up")) return true;
    // A watch waits for the next change without end.
    if (router.waiting > feed.asking) return false;
    const doubts = children.map(({ host }) =>
      host?.control.call((control) => control.doubts(), leftMs()).catch(() => undefined),
    );
    return (await Promise.all(doubts)).every((found) => found?.inDoubt.length === 0);
  };
  await poll(isDrained, Boolean, withinMs + LAG_MOST_MS);
}
