/**
 * Reports to each node which others are up. The exit of a thread or process is seen for certain, so the reports are exact.
 * Of a machine only the line is seen: when that is lost, its node counts as down, which two-phase commit survives. Machines
 * watch each other by lines of their own.
 */

import { MessageChannel } from "node:worker_threads";
import type { Link } from "../../../actors/vouching/vouching.js";
import type { Host } from "../hosts/host.js";
import { type Child, isRunning, type Running } from "./child.js";

function linkBetween(host: Host, witness: Host): Link {
  return host.kind === "machine" || witness.kind === "machine" ? "remote" : "local";
}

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

  /** VOUCH1. A node in its first start is reported only once that start has ended, so the other nodes wait for it as a witness. */
  report(host: Host, other: Child, up: boolean): void {
    const { spec, epoch = 0 } = other;
    if (other.state === "starting" && other.epoch === undefined) return;
    const link = up && other.host ? linkBetween(host, other.host) : undefined;
    const told = host.control.call((control) => control.peer(spec.self, up, epoch, link)).catch(() => undefined);
    this.#words.add(told);
    void told.then(() => this.#words.delete(told));
  }

  reportDown(child: Child, others: Iterable<Child>): void {
    for (const other of others) if (isRunning(other)) this.report(other.host, child, false);
  }

  get isReporting(): boolean {
    return this.#words.size > 0;
  }

  /**
   * Resolves when all reports are confirmed: only then does no node refuse a transaction because it takes another one
   * for down.
   */
  async heard(): Promise<void> {
    await Promise.all(this.#words);
  }
}
