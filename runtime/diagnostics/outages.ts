/** Reports the failures of background loops: once for each outage, however many loops it affects and however often they retry. */

import { type AyesError, asAyesError, causeOf, reasonOf } from "../api/errors.js";
import type { Log } from "../api/log.js";
import { type Backoff, backoffMs } from "../async/backoff.js";

/** A failure that can pass by itself, such as a restart or a failover, is reported only after it has lasted this long. */
const TRANSIENT_MS = 5000;
const TRANSIENT_BACKOFF: Backoff = { firstMs: 250, maxMs: 5000 };
const REFUSED_BACKOFF: Backoff = { firstMs: 250, maxMs: 30_000 };

/** Whether a request was refused for a reason that lasts until an administrator acts, such as a missing privilege. */
export function isRefusal({ kind, why }: AyesError): boolean {
  return (kind === "request" || kind === "rule") && reasonOf(why) !== "open-transaction";
}

export class Outages {
  #report: ((message: string) => void) | undefined;
  /** The number of failing loops for each reason that has been reported. */
  readonly #reported = new Map<string, number>();

  constructor(report: (message: string) => void) {
    this.#report = report;
  }

  /** Reports to the `log` of a cluster or a connection, if the application has passed one. */
  static inLog(log: Log | undefined): Outages {
    return new Outages((says) => log?.({ level: "warn", event: "background-failed", says }));
  }

  /** Returns the state of one loop. `consequence` begins its message, as in "expired keys cannot be removed". */
  loop(consequence: string): LoopHealth {
    return new LoopHealth((error) => this.#enter(consequence, error));
  }

  /** Ends the reports. A request that is still under way may fail because of the closing itself, and nothing retries it. */
  close(): void {
    this.#report = undefined;
  }

  /** Returns the function that the loop calls when it has recovered. */
  #enter(consequence: string, error: AyesError): () => void {
    // Ids and durations differ between the failures of one outage.
    const reason = `${error.code} ${error.why.detail?.replace(/\w*\d\w*/g, "")}`;
    const loops = this.#reported.get(reason) ?? 0;
    this.#reported.set(reason, loops + 1);
    // The log must not contain keys.
    const { key: _key, range: _range, file: _file, ...why } = error.why;
    // The code "assertion" stands for any unknown error, and its standard text adds nothing.
    const cause = error.code === "assertion" ? (why.detail ?? error.message) : causeOf(why);
    if (loops === 0) this.#report?.(`${consequence}: ${cause}. Ayes keeps retrying and does not repeat this warning.`);
    return () => {
      const left = (this.#reported.get(reason) ?? 1) - 1;
      if (left === 0) this.#reported.delete(reason);
      else this.#reported.set(reason, left);
    };
  }
}

export class LoopHealth {
  readonly #enter: (error: AyesError) => () => void;
  /** The error codes that this loop has reported since its last success, each with the function that ends the report. */
  readonly #reported = new Map<string, () => void>();
  #failingSince: number | undefined;
  #failures = 0;
  /** The latest failure, until the loop has recovered. */
  failure: AyesError | undefined;

  constructor(enter: (error: AyesError) => () => void) {
    this.#enter = enter;
  }

  /** Records the failure of a request that began at `startedAt`, by `performance.now()`. Returns the backoff in milliseconds. */
  failed(thrown: unknown, startedAt: number = performance.now()): number {
    const error = asAyesError(thrown);
    const isRefused = isRefusal(error);
    this.#failingSince ??= startedAt;
    const isBroken = error.kind === "broken" && error.code !== "assertion";
    const isLasting = isRefused || isBroken || performance.now() - this.#failingSince >= TRANSIENT_MS;
    if (isLasting && error.code !== "closed" && !this.#reported.has(error.code)) {
      this.#reported.set(error.code, this.#enter(error));
    }
    this.#failures += 1;
    this.failure = error;
    return backoffMs(isRefused ? REFUSED_BACKOFF : TRANSIENT_BACKOFF, this.#failures);
  }

  /** Ends the outage for this loop, because a request has succeeded or the loop has stopped. */
  reset(): void {
    if (this.#failures === 0) return;
    for (const leave of this.#reported.values()) leave();
    this.#reported.clear();
    this.#failingSince = undefined;
    this.#failures = 0;
    this.failure = undefined;
  }
}
