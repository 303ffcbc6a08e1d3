/** Supervises the one node of a participant's machine. */

import type { Life } from "../../api/cluster/tracing.js";
import { AyesError } from "../../api/errors.js";
import { poll } from "../../async/polling.js";
import type { RemoteControl } from "../../nodes/control.js";
import type { Report } from "../../nodes/hosts/host.js";
import type { Enrolment } from "../../nodes/hosts/machine.js";
import { startThread } from "../../nodes/hosts/thread.js";
import { type Child, callIfUp } from "../../nodes/supervisor/child.js";
import { Supervisor } from "../../nodes/supervisor/supervisor.js";
import { Epochs } from "../data-folder/epochs.js";
import { specOf } from "./enrolment.js";
import { type OwnReads, READER } from "./local-reads.js";

const ENDED_WITHIN_MS = 5000;

type OwnNodeOptions = {
  id: string;
  folder: string;
  /** The node starts only after the participant has joined a cluster, so the reads exist by then. */
  reads(): OwnReads;
  changed(isUp: boolean): void;
  report(report: Report): void;
  life(life: Life): void;
};

export class OwnNode {
  readonly supervisor: Supervisor;
  /** Resolves when the latest start has succeeded or failed. */
  started: Promise<void> = Promise.resolve();
  readonly #options: OwnNodeOptions;
  readonly #epochs: Epochs;

  constructor(options: OwnNodeOptions) {
    const { folder, reads, changed, report, life } = options;
    this.#options = options;
    this.#epochs = new Epochs(folder);
    this.supervisor = new Supervisor({
      start: (spec, events) => reads().sharing.announcing(startThread)(spec, events),
      router: READER,
      linkRouter: (node) => reads().ports.newLink(node),
      peer: (node, isUp) => {
        reads().router.peer(node, isUp);
        changed(isUp);
      },
      epoch: (node, epoch) => this.#epochs.remember(node, epoch),
      report,
      life,
    });
  }

  /** Undefined before the first start. */
  get child(): Child | undefined {
    return this.supervisor.children()[0];
  }

  /** Whether the node runs, or could. */
  get hasData(): boolean {
    return this.child !== undefined && this.child.state !== "gave-up";
  }

  /** This machine refuses storage that is from before this epoch. */
  get lastEpoch(): number {
    return this.child?.spec.sinceEpoch ?? this.#epochs.recall()[this.#options.id] ?? 0;
  }

  /** Starts the node, unless it runs. */
  start(enrolment: Enrolment): Promise<void> {
    this.started = this.started.then(async () => {
      const { id, folder } = this.#options;
      if (!this.child) await this.supervisor.start([specOf(enrolment, folder, this.lastEpoch)], () => true);
      else if (this.child.state !== "up") await this.supervisor.restart(id).catch(() => undefined);
    });
    return this.started;
  }

  /** Ends the node with `stale-store`, also at every later start, so that a repair may replace its storage. */
  async condemn(reason: string): Promise<void> {
    await this.started;
    if (this.child) await callIfUp(this.child, (control) => control.condemn(reason));
    // The node answers before its thread has ended.
    await poll(() => !this.hasData, Boolean, ENDED_WITHIN_MS);
  }

  async ask<T>(question: (node: RemoteControl) => Promise<T>): Promise<T> {
    const { state, host } = this.child ?? {};
    if (state !== "up" || !host) throw new AyesError("unavailable", `${this.#options.id} is down`);
    return question(host.control);
  }
}
