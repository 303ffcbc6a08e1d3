/** The events of a job that no `waitFor` has taken yet, as one transaction sees them. */

import { AyesError } from "../../api/errors.js";
import { LIMITS } from "../../api/limits.js";
import type { Value } from "../../api/operations.js";
import { hiddenKey } from "../../encoding/hidden-keys.js";
import { encodeValue } from "../../encoding/values.js";
import { tryOr } from "../../support/thrown-values.js";
import type { JobTransaction } from "../job-store.js";
import { nameOf } from "../reports.js";
import type { JobName } from "./layout.js";

/** Without `sentAt`, the job does not exist yet. The first job with its id then gets the events. */
type Recipient = JobName & { readonly sentAt?: number | undefined };
type Writer = Pick<JobTransaction, "read" | "put" | "del">;
type Stored = { name: string; value: Value };

function keysOf({ queue, id, sentAt }: Recipient): [own: string, ...early: string[]] {
  const early = hiddenKey(["inbox", queue, id, "early"]);
  return sentAt === undefined ? [early] : [hiddenKey(["inbox", queue, id, sentAt]), early];
}

/** Needs no read. */
export function deleteInbox(t: Pick<Writer, "del">, job: Recipient): void {
  for (const key of keysOf(job)) t.del(key);
}

export class Inbox {
  readonly events: Map<string, Value>;
  readonly #t: Writer;
  readonly #job: Recipient;

  private constructor(t: Writer, job: Recipient, events: readonly Stored[]) {
    this.events = new Map(events.map(({ name, value }) => [name, value]));
    this.#t = t;
    this.#job = job;
  }

  static async read(t: Writer, job: Recipient): Promise<Inbox> {
    return new Inbox(
      t,
      job,
      (await t.read(keysOf(job))).flatMap(({ value }) => (value ?? []) as Stored[]),
    );
  }

  /** Removes an event, and returns its value. */
  take(name: string): Value | undefined {
    const value = this.events.get(name);
    if (this.events.delete(name)) this.write();
    return value;
  }

  /** Removes the expiry that events have while their job is not known to be a saga. */
  keep(): void {
    if (this.events.size > 0) this.write();
  }

  write(ttlMs?: number): void {
    const stored: Stored[] = [...this.events].map(([name, value]) => ({ name, value }));
    if (!tryOr(false, () => encodeValue(stored))) {
      const detail = `the events that ${nameOf(this.#job)} has not taken yet would exceed ${LIMITS.valueBytes} bytes. Nothing was written`;
      throw new AyesError("too-large", detail, { next: "store large values elsewhere, and send their keys" });
    }
    deleteInbox(this.#t, this.#job);
    if (stored.length > 0) this.#t.put(keysOf(this.#job)[0], stored, ttlMs === undefined ? {} : { ttlMs });
  }
}
