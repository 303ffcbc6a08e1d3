/** Logs requests that are refused for their origin or their token. A flood of them makes a few lines. */

import type { IncomingMessage } from "node:http";
import type { Log } from "../../api/log.js";

const SAYS: Readonly<Record<number, string>> = {
  401: "because it had no valid token",
  403: "because of its origin or its token's permissions",
  429: "after too many invalid tokens",
};
/** Later ones of the same kind are counted in the next line. */
const TELL_EVERY_MS = 10_000;

export class Refusals {
  readonly #log: Log;
  readonly #told = new Map<number, { at: number; since: number }>();

  constructor(log: Log) {
    this.#log = log;
  }

  /** Ignores answers that are no refusals. */
  note({ socket }: IncomingMessage, status: number): void {
    const why = SAYS[status];
    if (why === undefined) return;
    const now = performance.now();
    const { at, since } = this.#told.get(status) ?? { at: Number.NEGATIVE_INFINITY, since: 0 };
    if (now - at < TELL_EVERY_MS) {
      this.#told.set(status, { at, since: since + 1 });
      return;
    }
    this.#told.set(status, { at: now, since: 0 });
    const address = socket.remoteAddress ?? "an unknown address";
    const others = since === 0 ? "" : `. Similar refusals since the last message: ${since}`;
    const says = `a request from ${address} was refused ${why}${others}`;
    this.#log({ level: "warn", event: "request-refused", says, address, status, others: since });
  }
}
