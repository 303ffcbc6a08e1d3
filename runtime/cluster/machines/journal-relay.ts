/** Passes the reports of a participant's node on to its coordinator, and keeps the journal while no coordinator is connected. */

import type { Millis } from "../../../actors/transaction.js";
import type { Log } from "../../api/log.js";
import type { Line } from "../../network/connection.js";
import type { Report } from "../../nodes/hosts/host.js";
import type { TraceFilter } from "../../nodes/instrumentation/trace-filter.js";
import type { TraceBook } from "../tracing/trace-book.js";
import { stepEntries } from "./step-log.js";

export type JournalRelayOptions = {
  traces: TraceBook;
  log?: Log | undefined;
  coordinator(): Line | undefined;
  /** Sets how much of its journal the node sends. */
  listen(filter: TraceFilter | undefined): void;
};

export class JournalRelay {
  readonly #options: JournalRelayOptions;
  /** How much of the journal the coordinator wants. */
  #asked: TraceFilter | undefined;
  /** Since when no coordinator receives the journal. */
  #aloneSince: Millis | undefined = Date.now();

  constructor(options: JournalRelayOptions) {
    this.#options = options;
  }

  take(report: Report): void {
    const { traces, log, coordinator } = this.#options;
    if (report.notice === "journal") {
      traces.take(report.line);
      for (const entry of stepEntries(report.line)) log?.(entry);
    }
    if (report.notice !== "journal" || this.#asked) coordinator()?.send(report);
    if (report.notice === "log") log?.(report.entry);
  }

  /** Little happens without a coordinator, so all of it is kept. */
  listen(filter: TraceFilter | undefined): void {
    this.#asked = filter;
    this.#options.listen(this.#options.coordinator() ? filter : { share: 1 });
  }

  /** Sends what has happened without a coordinator. A recording gets none of it, because it needs whole turns. */
  sendMissed(line: Line): void {
    const missed = typeof this.#asked === "object" && this.#aloneSince !== undefined;
    for (const step of missed ? this.#options.traces.since(this.#aloneSince ?? 0) : []) {
      line.send({ notice: "journal", line: step });
    }
    this.#aloneSince = undefined;
  }

  onCoordinatorLost(): void {
    this.#aloneSince = Date.now();
    this.listen(undefined);
  }
}
