/**
 * Pauses the deletions in a restored or copied database, because the original may have kept their files since. A hidden key lists the
 * fingerprints of the databases in which the queue has run. A copy carries that key along, but has a fingerprint of its own. The key is a
 * list because each node of a replicated MySQL can have another fingerprint. A second key lists the exact fingerprints. It decides once
 * it has an entry, except for a process that cannot read the exact fingerprint.
 */

import { isHiddenKey } from "../../../actors/data/key-order.js";
import type { Operation } from "../../api/operations.js";
import type { StoreTransaction } from "../../api/store.js";
import { FINGERPRINTS } from "../../api/upload-queues.js";
import { hiddenKey, hiddenParts } from "../../encoding/hidden-keys.js";
import type { Fingerprint } from "../databases/jobs/job-tables.js";
import type { Jobs } from "../jobs/jobs.js";
import { commit } from "../jobs/key-requests.js";
import { pauseKey } from "../jobs/keys/layout.js";
import { isUploadQueue } from "../jobs/validation.js";
import { reportHeld } from "./deletions.js";

export class CopyGuard {
  /** The option `detectCopies`. Without it the fingerprints are still stored, so that turning it on again pauses nothing. */
  readonly isOn: boolean;
  readonly #jobs: Jobs;
  readonly #queue: string;
  #isFirst = true;

  constructor(jobs: Jobs, queue: string, isOn: boolean) {
    this.isOn = isOn;
    this.#jobs = jobs;
    this.#queue = queue;
  }

  /** Resolves with whether the queue is paused, which another process may have done since a claim. */
  async holds(): Promise<boolean> {
    const [{ keys, store }, queue] = [this.#jobs, this.#queue];
    const [basicKey, exactKey] = [hiddenKey([FINGERPRINTS, queue]), hiddenKey([FINGERPRINTS, queue, "exact"])];
    const inDatabase = await store.fingerprint?.();
    const { entries, position = "" } = await keys.snapshot({ keys: [basicKey, exactKey, pauseKey(queue)] });
    // A position begins with the id of the cluster, and a restored cluster has a new id.
    const { basic, exact, causes }: Fingerprint = inDatabase ?? { basic: String(position.split(".")[0]) };
    const [basics = [], exacts = [], pausedAt] = entries.map(({ value }) => value) as [string[]?, string[]?, number?];
    const known = exact && exacts.length > 0 ? exacts : basics;
    const isKnown = (exact && known.includes(exact)) || (known === basics && basics.includes(basic));
    let isCopy = false;
    if (!basics.includes(basic) || (exact && !exacts.includes(exact))) {
      const counts = this.isOn && !isKnown && known.length > 0 && (await store.reader.counts(queue));
      isCopy = counts && counts.waiting + counts.running > 0;
      await commit(keys, async (t) => {
        const isNewBasic = await addTo(t, basicKey, basic, []);
        const others = basics.filter((one) => one !== basic && one !== exact);
        const isNew = exact ? await addTo(t, exactKey, exact, others) : isNewBasic;
        if (isNew && isCopy) t.put(pauseKey(queue), pausedAt ?? Date.now());
      });
    }
    if (isCopy) this.#report("looks restored or copied, so", causes);
    else if (pausedAt !== undefined && this.#isFirst && known.length > 1)
      this.#report("once looked restored or copied, and", causes);
    this.#isFirst = false;
    return isCopy || pausedAt !== undefined;
  }

  #report(finding: string, causes: string | undefined): void {
    const hint = causes ? `. The cause can also be ${causes}. The option detectCopies: false turns this check off` : "";
    reportHeld(this.#jobs, this.#queue, `this database ${finding} ${pausedText(this.#queue)}${hint}`);
  }
}

/** Resolves with false if the list has the fingerprint already. A missing list begins with `initial`. */
async function addTo(t: StoreTransaction, key: string, fingerprint: string, initial: string[]): Promise<boolean> {
  const { value = initial } = await t.get<string[]>(key);
  if (value.includes(fingerprint)) return false;
  t.put(key, [...value, fingerprint]);
  return true;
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
