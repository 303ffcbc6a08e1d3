/** The jobs of one store: its job store, its workers, and the callers that wait for results. */

import { AyesError } from "../../api/errors.js";
import type { Log } from "../../api/log.js";
import type { ReturningStore } from "../../api/store.js";
import { within } from "../../async/deadline.js";
import { type JobCapabilities, openJobStore } from "./capabilities.js";
import type { JobSink } from "./job-draft.js";
import type { JobStore, KeyAccess } from "./job-store.js";
import { AttemptMeter } from "./observability/attempt-meter.js";
import { StatsReader } from "./observability/stats-reader.js";
import { JobReports } from "./reports.js";
import { Results } from "./results.js";
import { Events } from "./sagas/events.js";
import { InternalJobs } from "./sagas/internal-jobs.js";
import { Sagas } from "./sagas/sagas.js";
import { Workers } from "./worker/workers.js";

/** How long `close` waits for the sagas that this process has ended. The workers of other processes do what is left. */
const CATCH_UP_MS = 2000;

type Background = { close(): Promise<void> };

export class Jobs implements JobSink {
  readonly keys: KeyAccess;
  readonly store: JobStore;
  readonly sagas: Sagas;
  readonly events: Events;
  readonly internal: InternalJobs;
  readonly workers: Workers;
  readonly results: Results;
  readonly meter: AttemptMeter;
  readonly stats: StatsReader;
  readonly reports: JobReports;
  readonly log: Log | undefined;
  readonly #background = new Map<string, Background>();
  #isClosed = false;

  constructor(
    keys: KeyAccess,
    capabilities: JobCapabilities,
    log: Log | undefined,
    meter: AttemptMeter = new AttemptMeter(),
  ) {
    const reports = new JobReports(log, meter);
    const store = openJobStore(capabilities, keys, reports.outages);
    const sagas = new Sagas(store, keys, reports.outages, reports);
    this.events = new Events(keys, store);
    const internal = new InternalJobs({ keys, store, sagas, events: this.events, reports });
    this.sagas = sagas;
    this.internal = internal;
    this.keys = keys;
    this.store = store;
    this.meter = meter;
    this.reports = reports;
    this.log = log;
    this.stats = new StatsReader(() => store.reader.stats(), keys);
    this.results = new Results(store);
    this.workers = new Workers({
      keys,
      store,
      sagas,
      internal,
      reports,
      onEnded: ({ queue }) => this.results.noteEnded(queue),
    });
  }

  keepMsOf(queue: string): number {
    return this.workers.keepMsOf(queue);
  }

  /** Starts the loop that serves a queue of uploads, unless it runs already. It is closed after the workers, whose handlers may need it. */
  background<Loop extends Background>(queue: string, start: () => Loop): Loop {
    if (this.#isClosed) throw new AyesError("closed");
    return this.#background.getOrInsertComputed(queue, start) as Loop;
  }

  /** `finishCalls` runs when the workers have ended, because their handlers may make calls until then. */
  close(
    deadlineMs: number | undefined,
    finishCalls: () => Promise<unknown> | undefined,
    closeEngine: () => Promise<void>,
  ): Promise<void> {
    return this.workers.close(deadlineMs, async () => {
      const finishing = finishCalls();
      if (finishing) await finishing;
      this.results.close();
      this.#isClosed = true;
      if (this.#background.size > 0) await Promise.all([...this.#background.values()].map((loop) => loop.close()));
      const { internal, store, sagas } = this;
      // A script that cancels or replaces a parent and then closes may be the only process that knows of it.
      if (sagas.isBusy) await within(CATCH_UP_MS, sagas.catchUp());
      sagas.close();
      const confirming = sagas.commits.close();
      if (confirming) await confirming;
      const closing = internal.isBusy ? internal.ended().then(() => store.close()) : store.close();
      // Without workers nothing is left to write, and the engine refuses further calls from this moment on.
      if (this.workers.hasStarted) await closing;
      this.reports.outages.close();
      await Promise.all([closing, closeEngine()]);
    });
  }
}

/** The jobs of a store, for commands and servers. The public type of a store does not show them. */
export function jobsIn(store: Pick<ReturningStore, "queue">): Jobs {
  return (store as typeof store & { readonly jobs: Jobs }).jobs;
}
