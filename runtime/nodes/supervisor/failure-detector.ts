/**
 * Reports to each node which others are up. The exit of a thread or process is seen for certain, so the reports are exact.
 * Of a machine only the line is seen: when that is lost, its node counts as down, which two-phase commit survives. Machines
 * watch each other by lines of their own.
 */

import { MessageChannel } from "node:worker_threads";
import type { Host } from "../hosts/host.js";
import type { Child } from "./child.js";

export type Running = Child & { host: Host };

export class FailureDetector {
  /** Reports that are not confirmed yet. */
  readonly #words = new Set<Promise<void>>();

  /** Links two nodes and reports each to the other. Links come first, so that no message is lost. */
  introduce(one: Running, other: Running): void {
    if (one.host.kind === "thread" || other.host.kind === "thread") {
      const { port1, port2 } = new MessageChannel();
      void one.host.control.link(other.spec.self, port1).catch(() => undefined);
      void other.host.control.link(one.spec.self, port2).catch(() => undefined);
    }
    this.report(one.host, other, true);
    this.report(other.host, one, true);
  }

  report(host: Host, { spec, epoch = 0 }: Child, up: boolean): void {
    const told = host.control.call((control) => control.peer(spec.self, up, epoch)).catch(() => undefined);
    this.#words.add(told);
    void told.then(() => this.#words.delete(told));
  }

  /**
   * Resolves when all reports are confirmed: only then does no node refuse a transaction because it takes another one
   * for down.
   */
  async heard(): Promise<void> {
    await Promise.all(this.#words);
  }
}
