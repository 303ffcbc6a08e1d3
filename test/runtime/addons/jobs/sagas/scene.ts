/** Two instances of an application with a queue for sagas and one for compensations. */

import { until } from "../../../../../cli/terminal/polling.js";
import { jobsIn } from "../../../../../runtime/addons/jobs/jobs.js";
import { type Head, headsOf, runOf } from "../../../../../runtime/addons/jobs/sagas/layout.js";
import type { JobInfo, ReturningStore, Undoing } from "../../../../../runtime/client.js";
import { hiddenKey } from "../../../../../runtime/encoding/hidden-keys.js";
import type { ReturningQueue } from "../../../../fixture.js";
import type { Test } from "../../../../tap.js";

export const HOUR_MS = 3_600_000;
export const SKIP = { skipDelays: true, maxAttempts: 1 };

export type Cases = Record<string, (t: Test, scene: Scene) => Promise<void>>;

let scenes = 0;

export class Scene {
  readonly name = `saga-${++scenes}`;
  readonly app: ReturningStore;
  readonly other: ReturningStore;
  readonly queue: ReturningQueue;
  readonly remote: ReturningQueue;
  readonly undos: ReturningQueue;
  /** The queues of children, and of their children. */
  readonly parts: ReturningQueue;
  readonly leaves: ReturningQueue;

  constructor([app, other]: readonly [ReturningStore, ReturningStore]) {
    this.app = app;
    this.other = other;
    this.queue = app.queue(this.name);
    this.remote = other.queue(this.name);
    this.undos = other.queue(`${this.name}.undo`);
    this.parts = other.queue(`${this.name}.parts`);
    this.leaves = app.queue(`${this.name}.leaves`);
  }

  undo(data: unknown = null) {
    return { undo: { queue: this.undos.name, data } };
  }

  /** Runs the compensations that are due, and resolves with what each was told. */
  async undone(): Promise<(Undoing & { data: unknown })[]> {
    const seen: (Undoing & { data: unknown })[] = [];
    await this.undos.drain(({ undoing, data }) => void seen.push({ ...(undoing as Undoing), data }));
    return seen;
  }

  async undoneSteps(): Promise<string[]> {
    return (await this.undone()).map(({ step }) => step);
  }

  async get(id = "a"): Promise<JobInfo> {
    return (await this.remote.get(id)) as JobInfo;
  }

  reaches(state: string, id = "a"): Promise<void> {
    return until(`job ${id} is ${state}`, async () => (await this.get(id))?.state === state);
  }

  isSuspended(id = "a"): Promise<void> {
    return until(`job ${id} is suspended`, async () => (await this.get(id))?.waitingFor !== undefined);
  }

  async headsOf(queue: string): Promise<Head[]> {
    const { pages } = await jobsIn(this.app).keys.snapshot({ scans: [{ prefix: headsOf(queue) }] });
    return pages.flatMap(({ entries }) => entries.map(({ value }) => value as Head));
  }

  /** The number of hidden keys that the saga of a job has. */
  async keysOf({ id, sentAt }: JobInfo): Promise<number> {
    const run = runOf({ queue: this.name, id, sentAt });
    const prefixes = [
      ...["saga", "inbox"].map((kind) => hiddenKey([kind, this.name])),
      ...["step", "step-value", "step-undo"].map((kind) => hiddenKey([kind, run])),
    ];
    const { pages } = await jobsIn(this.app).keys.snapshot({ scans: prefixes.map((prefix) => ({ prefix })) });
    return pages.flatMap(({ entries }) => entries).length;
  }
}
