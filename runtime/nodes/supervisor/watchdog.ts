/** Ends a thread or process that has been silent for too long. The supervisor then restarts the node as after a crash. */

import type { Millis, NodeId } from "../../../actors/transaction.js";
import type { Host } from "../hosts/host.js";
import { SENDING } from "../state/progress.js";
import { HUNG_MS } from "../state/slow-disks.js";
import { type Clock, callIfUp, isRunning, REAL_CLOCK, type Running } from "./child.js";
import type { Supervisor } from "./supervisor.js";

const CHECK_EVERY_MS = 200;
/** An endless loop can read rows too, so work excuses a node for only so many times the watchdog's limit. */
const WORK_FACTOR = 100;

/** `flushedAt` and `work` are what the node showed at the previous check. `workedMs` is the part of its silence that work has excused. */
type Silence = { ms: Millis; workedMs: Millis; isAsked: boolean; flushedAt: Millis; work: number };

export class Watchdog {
  /** How often the watchdog has ended each node. */
  readonly restarts = new Map<NodeId, number>();
  readonly #supervisor: Supervisor;
  readonly #isPaused: (host: Host) => boolean;
  readonly #clock: Clock;
  readonly #silences = new WeakMap<Host, Silence>();
  #cancel: (() => void) | undefined;

  constructor(supervisor: Supervisor, isPaused: (host: Host) => boolean, clock: Clock = REAL_CLOCK) {
    this.#supervisor = supervisor;
    this.#isPaused = isPaused;
    this.#clock = clock;
  }

  begin(limitMs: Millis): void {
    const since = this.#clock.now();
    this.#cancel = this.#clock.after(CHECK_EVERY_MS, () => {
      // A late timer means that this process has stood still. The nodes may have stood still too, so that time does not count.
      const passedMs = Math.min(this.#clock.now() - since, 2 * CHECK_EVERY_MS);
      this.begin(limitMs);
      // A node that replays its log is not up yet, and a repair or a compaction keeps its node down.
      for (const child of this.#supervisor.children()) if (isRunning(child)) this.#check(child, passedMs, limitMs);
    });
  }

  close(): void {
    this.#cancel?.();
  }

  #check(child: Running, passedMs: Millis, limitMs: Millis): void {
    const { host, spec } = child;
    // Nothing here can end a node on another machine. That node counts as down when its connection times out.
    if (host.kind === "machine") return;
    const { flushedAt, work } = host.control;
    const silence = this.#silences.get(host) ?? { ms: 0, workedMs: 0, isAsked: false, flushedAt: Number.NaN, work };
    this.#silences.set(host, silence);
    const isExcused = flushedAt !== silence.flushedAt || spec.step !== undefined || this.#isPaused(host);
    const isWorking = work === SENDING ? !host.isStopped?.() : work !== silence.work;
    if (isExcused) silence.ms = silence.workedMs = 0;
    else if (isWorking && silence.workedMs < WORK_FACTOR * limitMs) {
      silence.workedMs += silence.ms + passedMs;
      silence.ms = 0;
    } else silence.ms += passedMs;
    Object.assign(silence, { flushedAt, work });
    if (silence.ms < limitMs) return this.#ask(child, silence);
    // As in the status, a flush counts as slow until it has lasted for `HUNG_MS`.
    const excuse = host.isStopped?.() ? undefined : host.control.excuse;
    if (excuse !== undefined && silence.ms < HUNG_MS) return;
    const why = excuse ?? `it has not responded for ${((silence.ms + silence.workedMs) / 1000).toFixed(1)} s`;
    if (this.#supervisor.endSilent(spec.self, `the watchdog has ended it, because ${why}`))
      this.restarts.set(spec.self, (this.restarts.get(spec.self) ?? 0) + 1);
  }

  /** A node has at most one request outstanding, and its response counts however late it is. */
  #ask(child: Running, silence: Silence): void {
    if (silence.isAsked) return;
    silence.isAsked = true;
    const answered = (): Silence => Object.assign(silence, { ms: 0, workedMs: 0, isAsked: false });
    void callIfUp(child, (control) => control.ping().finally(answered));
  }
}
