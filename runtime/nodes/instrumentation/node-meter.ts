/** Measures a node: its disk, its event loop, and the phases of the transactions that it coordinates. */

import { isMainThread } from "node:worker_threads";
import type { Millis, NodeId } from "../../../actors/transaction.js";
import type { Log } from "../../api/log.js";
import { Buckets, type Durations } from "../../diagnostics/histogram.js";
import { DiskLag, Flushes, FlushSign } from "../state/slow-disks.js";
import { type Phase, Phases, type TimedPhase } from "./phases.js";

/** Figures since the node started. */
export type Measured = {
  flushes: Durations;
  phases: Record<Phase, Durations>;
  lateness: Durations;
  /** See `Storage.room`. */
  roomBytes: number;
  /** Only for a node that is a process of its own. */
  process?: { cpuSeconds: number; residentBytes: number };
  /** Only from a participant, whose own machine scrubs it. See `Scrub.checkedAt`. */
  scrubbedAt?: number;
};

/** Times of the recent flushes. */
export type FlushTimes = { flushMs: number; slowestFlushMs: number };

/** Flushes from this length on are logged, one in so much time. */
const WORTH_TELLING_MS = 500;
const TELL_EVERY_MS = 30_000;

export class NodeMeter {
  readonly phases = new Phases();
  readonly flushes: Flushes;
  readonly diskLag: DiskLag;
  readonly #lateness = new EventLoopDelay();
  readonly #self: NodeId;
  readonly #log: Log;
  #ended: TimedPhase[] = [];
  /** When a slow flush was last logged. */
  #toldAt = 0;

  constructor(self: NodeId, flushSign: SharedArrayBuffer | number, log: Log) {
    this.#self = self;
    this.#log = log;
    this.flushes = new Flushes(new FlushSign(flushSign), (at, tookMs) => {
      this.phases.flushed(at);
      if (tookMs >= WORTH_TELLING_MS) this.#tellSlow(at, tookMs);
    });
    this.diskLag = new DiskLag(() => this.flushes.slowestMs);
  }

  measured(roomBytes: number): Measured {
    return {
      flushes: this.flushes.times.durations,
      phases: this.phases.durations,
      lateness: this.#lateness.durations,
      roomBytes,
      ...(isMainThread && { process: ownProcess() }),
    };
  }

  get flushTimes(): FlushTimes {
    const { meanMs, slowestMs } = this.flushes;
    return { flushMs: rounded(meanMs), slowestFlushMs: rounded(slowestMs) };
  }

  /** Reports each phase of each transaction from now on. Phases that end together are reported together. */
  tellPhases(tell: (phases: TimedPhase[]) => void): void {
    this.phases.tell = (phase) => {
      if (this.#ended.push(phase) > 1) return;
      setImmediate(() => {
        tell(this.#ended);
        this.#ended = [];
      });
    };
  }

  #tellSlow(at: Millis, tookMs: Millis): void {
    if (at - this.#toldAt < TELL_EVERY_MS) return;
    this.#toldAt = at;
    const says = `${this.#self} took ${(tookMs / 1000).toFixed(1)} s to flush to disk, which delays commits`;
    this.#log({ level: "warn", event: "slow-flush", says, node: this.#self, tookMs: Math.round(tookMs) });
  }
}

function ownProcess(): NonNullable<Measured["process"]> {
  const { user, system } = process.cpuUsage();
  return { cpuSeconds: (user + system) / 1e6, residentBytes: process.memoryUsage.rss() };
}

function rounded(ms: number): number {
  return Math.round(ms * 100) / 100;
}

const EVERY_MS = 200;

/** Measures how late an event loop is: five times a second something is due. */
export class EventLoopDelay {
  readonly #times = new Buckets();
  readonly #timer: NodeJS.Timeout;
  #dueAt = performance.now() + EVERY_MS;

  constructor() {
    this.#timer = setInterval(() => this.#ring(), EVERY_MS).unref();
  }

  get durations(): Durations {
    return this.#times.durations;
  }

  close(): void {
    clearInterval(this.#timer);
  }

  #ring(): void {
    const now = performance.now();
    this.#times.add(Math.max(0, now - this.#dueAt));
    this.#dueAt = now + EVERY_MS;
  }
}
