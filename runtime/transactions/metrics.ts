/** The metrics of an engine without a cluster. The counters are those of this process, and the gauges are read from the engine. */

import type { Jobs } from "../addons/jobs/jobs.js";
import { queueMetrics } from "../addons/jobs/metrics.js";
import { SingleFlight } from "../async/single-flight.js";
import type { Metric } from "../diagnostics/prometheus.js";
import { format, scrape } from "../diagnostics/scrape.js";
import { Tally } from "../diagnostics/transaction-counts.js";
import { DOUBT_METRICS, TRANSACTION_METRICS } from "../diagnostics/transaction-metrics.js";
import type { Engine } from "../engines/engine.js";
import { STORE_METRICS } from "../participants/recovery/metrics.js";
import { VERSION } from "../support/version.js";

const INFO: Metric<Engine> = {
  name: "ayes_info",
  help: "Version and engine, as labels. The value is always 1.",
  type: "gauge",
  samples: ({ name }) => [{ labels: { version: VERSION, engine: name.replace("()", "") }, value: 1 }],
};

export class EngineMetrics {
  readonly tally: Tally = new Tally();
  readonly #engine: Engine;
  readonly #jobs: Jobs;
  /** While a database does not respond, further scrapes must not queue up for its connections. */
  readonly #reading = { jobs: new SingleFlight<string>(), doubts: new SingleFlight<string>() };

  constructor(engine: Engine, jobs: Jobs) {
    this.#engine = engine;
    this.#jobs = jobs;
  }

  async text(): Promise<string> {
    const read = await scrape({
      jobs: this.#reading.jobs.run(() => this.#queues()),
      "in-doubt": this.#reading.doubts.run(() => this.#doubts()),
    });
    return [await format([INFO], this.#engine), await format(TRANSACTION_METRICS, this.tally), read].join("\n");
  }

  /** Reading the schedules would create the tables for keys. */
  async #queues(): Promise<string> {
    return (await this.#engine.capabilities.hasTables?.()) === false ? "" : queueMetrics(this.#jobs.stats);
  }

  async #doubts(): Promise<string> {
    const doubts = await format(DOUBT_METRICS, await this.#engine.doubt.list());
    const reports = this.#engine.capabilities.participants?.reports.all ?? [];
    const unreachable = reports.find(({ problem }) => problem !== undefined);
    // A count of zero would be a guess.
    if (unreachable) throw new Error(unreachable.problem);
    return reports.length === 0 ? doubts : `${doubts}\n${await format(STORE_METRICS, reports)}`;
  }
}
