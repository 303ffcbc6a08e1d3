/**
 * Pauses the deletions in a restored or copied database, because the original may have kept their files since. A hidden key lists the
 * fingerprints of the databases in which the queue has run. A copy carries that key along, but has a fingerprint of its own. The key is a
 * list because each node of a replicated MySQL can have another fingerprint.
 */

import { isHiddenKey } from "../../actors/data/key-order.js";
import type { Operation } from "../api/operations.js";
import { hiddenKey, hiddenParts } from "../encoding/hidden-keys.js";
import type { Jobs } from "../jobs/jobs.js";
import { commit } from "../jobs/key-requests.js";
import { pauseKey } from "../jobs/keys/layout.js";
import { isUploadQueue } from "../jobs/validation.js";
import { reportHeld } from "./deletions.js";

const FINGERPRINTS = "fingerprints";

export class CopyGuard {
  readonly #jobs: Jobs;
  readonly #queue: string;
  #isFirst = true;

  constructor(jobs: Jobs, queue: string) {
    this.#jobs = jobs;
    this.#queue = queue;
  }

  /** Resolves with whether the queue is paused, which another process may have done since a claim. */
  async holds(): Promise<boolean> {
    const [{ keys, store }, queue] = [this.#jobs, this.#queue];
    const [listKey, inDatabase] = [hiddenKey([FINGERPRINTS, queue]), await store.fingerprint?.()];
    const { entries, position = "" } = await keys.snapshot({ keys: [listKey, pauseKey(queue)] });
    // A position begins with the id of the cluster, and a restored cluster has a new id.
    const own = inDatabase ?? String(position.split(".")[0]);
    const [known = [], pausedAt] = entries.map(({ value }) => value) as [string[]?, number?];
    let isCopy = false;
    if (!known.includes(own)) {
      const counts = known.length > 0 && (await store.reader.counts(queue));
      await commit(keys, async (t) => {
        const { value = [] } = await t.get<string[]>(listKey);
        isCopy = counts && counts.waiting + counts.running > 0;
        if (value.includes(own)) return;
        t.put(listKey, [...value, own]);
        if (isCopy) t.put(pauseKey(queue), pausedAt ?? Date.now());
      });
    }
    if (isCopy) reportHeld(this.#jobs, queue, `this database looks restored or copied, so ${pausedText(queue)}`);
    else if (pausedAt !== undefined && this.#isFirst && known.length > 1)
      reportHeld(this.#jobs, queue, `this database was once restored or copied, and ${pausedText(queue)}`);
    this.#isFirst = false;
    return isCopy || pausedAt !== undefined;
  }
}

export function pausedText(queue: string): string {
  return `the queue ${queue} is paused. Its jobs could delete files that the original has kept since. If nothing else needs the files of this storage, run "ayes jobs resume ${queue}"`;
}

/** An import must pause the queue before it writes a deletion. It leaves out the fingerprints, which would pause the queue a second time. */
export function importRuleFor(operation: Operation): { pauses: string } | "skip" | undefined {
  const key = "key" in operation ? operation.key : undefined;
  const [kind, queue] = typeof key === "string" && isHiddenKey(key) ? hiddenParts(key) : [];
  if (typeof queue !== "string" || !isUploadQueue(queue)) return undefined;
  if (kind === FINGERPRINTS) return "skip";
  return kind === "waiting" || kind === "running" ? { pauses: queue } : undefined;
}
