/** Picks the log entries that the prompt shows: what a restarted node has found in its write-ahead log. */

import type { LogEntry } from "../../runtime/api/log.js";
import { harmless } from "../terminal/view.js";

export class ReplayNotices {
  readonly #early: string[] = [];
  #show: ((text: string) => void) | undefined;

  add({ event, says, unfinished }: LogEntry): void {
    if (event !== "log-replayed" && event !== "transaction-recovered") return;
    if (this.#show) this.#show(harmless(says));
    // Every node replays its log when the cluster opens. Only unfinished transactions are worth a line then.
    else if (unfinished !== 0) this.#early.push(harmless(says));
  }

  /** Passes later notices to `show`, and returns the notices so far. */
  subscribe(show: (text: string) => void): string[] {
    this.#show = show;
    return this.#early.splice(0);
  }
}
