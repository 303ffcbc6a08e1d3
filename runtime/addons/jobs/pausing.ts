/** Pauses and resumes queues. A pause is a hidden key in every engine, which each claim checks in its own statement or commit. */

import { setTimeout as sleep } from "node:timers/promises";
import { LIMITS } from "../../api/limits.js";
import { hiddenKey } from "../../encoding/hidden-keys.js";
import type { JobStore, KeyAccess } from "./job-store.js";
import { commit, entriesOf } from "./key-requests.js";
import { idIn, pauseKey } from "./keys/layout.js";
import { MAX_WAIT_MS } from "./worker/slots.js";

/** The time for the answer to an earlier claim to arrive, and for the jobs that it has claimed ahead to start or to go back. */
const SETTLE_MS = MAX_WAIT_MS + 150;

type Parts = { keys: KeyAccess; store: JobStore };

/** A queue that is paused already keeps the time of its first pause. */
export async function pause({ keys, store }: Parts, queue: string): Promise<void> {
  await commit(keys, async (t) => {
    if ((await t.get(pauseKey(queue))).value === undefined) t.put(pauseKey(queue), Date.now());
  });
  // The pause is stored, so a failed read must not fail the call.
  if (await isActive(store, queue).catch(() => true)) await sleep(SETTLE_MS);
}

async function isActive({ reader }: JobStore, queue: string): Promise<boolean> {
  const first = { limit: 1, offset: 0, isSummary: true };
  if ((await reader.list(queue, "waiting", { ...first, only: "ready" })).length > 0) return true;
  return (await reader.list(queue, "running", first)).length > 0;
}

export async function resume({ keys, store }: Parts, queue: string): Promise<void> {
  await commit(keys, (t) => t.del(pauseKey(queue)));
  store.announce?.(queue);
}

export async function isPaused(keys: Pick<KeyAccess, "read">, queue: string): Promise<boolean> {
  return (await keys.read([pauseKey(queue)]))[0]?.value !== undefined;
}

/** The paused queues, each with the time of its pause in milliseconds since 1970. */
export async function pausedQueues(keys: Pick<KeyAccess, "snapshot">): Promise<Map<string, number>> {
  const paused = new Map<string, number>();
  const scan = { prefix: hiddenKey(["paused"]), limit: LIMITS.pageEntries };
  for await (const { key, value } of entriesOf<number>(keys, scan)) paused.set(idIn(key), value);
  return paused;
}
