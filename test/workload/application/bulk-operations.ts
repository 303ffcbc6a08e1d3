/** The bulk actions: on a group that workers are running, and on jobs without a worker, where each count is certain. */

import type { Expired, SWEPT } from "../model/bulk-rules.js";
import type { Answer, Call } from "../model/history.js";
import { LEASE_MS } from "../model/queues.js";
import type { Application } from "./application.js";

const HOUR_MS = 3_600_000;

/** Resolves with false if no job was changed. Otherwise it is unknown which jobs of the group were. */
export async function changeGroup({ requests: [request] }: Call, { store }: Application): Promise<Answer | undefined> {
  if (request?.kind !== "bulk") return false;
  const count = await store.queue(request.queue)[`${request.action}All`]({ group: request.group });
  return count === 0 ? false : undefined;
}

/** All processes sweep the same queue, so an action that ignores its filter changes the counts of others too. */
export async function sweep({ name: group }: Call, { store }: Application): Promise<Answer> {
  const queue = store.queue("swept");
  await store.transaction((t) => {
    for (const delayMs of [HOUR_MS, HOUR_MS, undefined]) t.send(queue, null, { group, delayMs });
    t.send(queue, null, { id: group, delayMs: HOUR_MS });
  });
  const counts: typeof SWEPT = {
    cancelled: await queue.cancelAll({ group, state: "ready" }),
    due: await queue.runAll({ group }),
    listed: (await queue.list({ group, state: "ready" })).length,
    removed: await queue.removeAll({ group }),
    left: (await queue.list({ group })).length,
    spared: await queue.remove(group),
  };
  return JSON.stringify(counts);
}

/** Dead-letters the first job of a group in a queue of its own, and drains that queue with a long and then a short `keepFailedMs`. */
export async function expire({ name }: Call, { store }: Application): Promise<Answer> {
  const queue = store.queue(`expiring-${name}`);
  let hasFollowed = false;
  const drain = (keepFailedMs: number): Promise<unknown> =>
    queue.drain(
      (job) => {
        if (job.id === "first") job.fail("planned");
        hasFollowed = true;
      },
      { keepFailedMs, leaseMs: LEASE_MS },
    );
  await queue.sendMany(["first", "second"].map((id) => ({ data: null, id, group: "g" })));
  await drain(HOUR_MS);
  const isEarly = hasFollowed || (await queue.get("first")) === undefined;
  await drain(0);
  const isFree = (await queue.trySend(null, { id: "first", delayMs: HOUR_MS })) !== undefined;
  return JSON.stringify({ isEarly, hasFollowed, isFree } satisfies Expired);
}
