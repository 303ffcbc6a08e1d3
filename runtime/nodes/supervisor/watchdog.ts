/** Ends a thread or process that has been silent for too long. The supervisor then restarts the node as after a crash. */

import { open } from "node:fs/promises";
import type { Millis, NodeId } from "../../../actors/transaction.js";
import { tryOr } from "../../support/thrown-values.js";
import type { Host } from "../hosts/host.js";
import type { Activity } from "../state/activity.js";
import { HUNG_MS } from "../state/slow-disks.js";
import { type Clock, callIfUp, isRunning, REAL_CLOCK, type Running } from "./child.js";
import type { Supervisor } from "./supervisor.js";

/** The default of the option `watchdogMs`. */
export const WATCHDOG_MS = 10_000;
const CHECK_EVERY_MS = 200;
/** A shorter silence is normal, so the operating system is not asked about it. */
const EXAMINE_AFTER_MS = 1000;
/** A node may compute for this many times the watchdog's limit, even if no call waits for the result. */
const WORK_FACTOR = 10;
/** Work that begins this long after a restart is not the retry of the work that the restart has ended. */
const FORGET_OVERRUNS_MS = 3_600_000;

export type WatchdogOptions = {
  isPaused(host: Host): boolean;
  /** Whether writes would continue without this node. A restart makes no disk faster, so only such a node is ended for its disk. */
  isDispensable(node: NodeId): Promise<boolean>;
  /** For how much longer the most patient call will wait for its answer. */
  calls: { readonly patienceMs: Millis };
  clock?: Clock;
  /** Resolves when the disk of this folder has completed a write. */
  probeDisk?(folder: string): Promise<unknown>;
};

/** The time since a node's last response or flush. */
type Silence = {
  ms: Millis;
  /** The time since it has last worked, without the pauses of a disk that it shares. */
  idleMs: Millis;
  /** Its processor time. */
  workedMs: Millis;
  /** The patience of the calls at the first examination. */
  patienceMs: Millis | undefined;
  activity: Activity | undefined;
  /** It is flushing, or waits for its disk in another call. */
  isAtDisk: boolean;
  /** The last answer of `isDispensable`, which is asked only for a node that waits for its disk. */
  isDispensable: boolean;
};
const NONE: Silence = {
  ms: 0,
  idleMs: 0,
  workedMs: 0,
  patienceMs: undefined,
  activity: undefined,
  isAtDisk: false,
  isDispensable: false,
};

type Watch = Silence & { isAsked: boolean; isWeighed?: boolean; flushedAt: Millis };

export class Watchdog {
  /** How often the watchdog has ended each node. */
  readonly restarts = new Map<NodeId, number>();
  /** How often it has ended each node for computing or for its disk. Each time doubles the allowance, so that any finite work ends at last. */
  readonly #overruns = new Map<NodeId, { count: number; at: Millis }>();
  readonly #supervisor: Supervisor;
  readonly #options: Required<WatchdogOptions>;
  readonly #watches = new WeakMap<Host, Watch>();
  #isProbing = false;
  #cancel: (() => void) | undefined;

  constructor(supervisor: Supervisor, options: WatchdogOptions) {
    this.#supervisor = supervisor;
    this.#options = { clock: REAL_CLOCK, probeDisk, ...options };
  }

  begin(limitMs: Millis): void {
    const { clock } = this.#options;
    const since = clock.now();
    this.#cancel = clock.after(CHECK_EVERY_MS, () => {
      // A late timer means that this process has stood still. The nodes may have stood still too, so that time does not count.
      const passedMs = Math.min(clock.now() - since, 2 * CHECK_EVERY_MS);
      this.begin(limitMs);
      // A node that replays its log is not up yet, and a repair or a compaction keeps its node down.
      const running = [...this.#supervisor.children()].filter(isRunning);
      const isDiskPaused = this.#isDiskPaused(running);
      // Nothing here can end a node on another machine. That node counts as down when its connection times out.
      for (const child of running)
        if (child.host.kind !== "machine") this.#check(child, passedMs, limitMs, isDiskPaused);
    });
  }

  close(): void {
    this.#cancel?.();
  }

  /** No restart helps unless the disk of some replica works. A replica that is idle shows nothing, so its disk gets a write. */
  #isDiskPaused(running: readonly Running[]): boolean {
    const isAtDisk = ({ host }: Running): boolean => this.#watches.get(host)?.isAtDisk === true;
    if (!running.some(isAtDisk)) return false;
    const other = running.find((child) => child.spec.replicas.includes(child.spec.self) && !isAtDisk(child));
    if (other?.host.kind === "machine") return false;
    if (!other || this.#isProbing) return true;
    this.#isProbing = true;
    const end = (): void => {
      this.#isProbing = false;
    };
    this.#options.probeDisk(other.spec.folder).then(end, end);
    return false;
  }

  #check(child: Running, passedMs: Millis, limitMs: Millis, isDiskPaused: boolean): void {
    const { host, spec } = child;
    const { flushedAt } = host.control;
    const watch = this.#watches.getOrInsertComputed(host, () => ({ ...NONE, isAsked: false, flushedAt: Number.NaN }));
    if (flushedAt !== watch.flushedAt || spec.step !== undefined || this.#options.isPaused(host))
      Object.assign(watch, NONE, { flushedAt });
    else {
      watch.ms += passedMs;
      if (watch.isAtDisk) this.#weigh(spec.self, watch);
      if (!(watch.isAtDisk && isDiskPaused)) watch.idleMs += passedMs;
      if (watch.ms >= EXAMINE_AFTER_MS) this.#examine(host, watch, passedMs);
      // A node that a debugger has paused is asleep, like one that hangs.
      if (watch.activity && watch.activity.state !== "stopped" && isInspected()) Object.assign(watch, NONE);
    }
    this.#judge(child, watch, limitMs);
  }

  #weigh(node: NodeId, watch: Watch): void {
    if (watch.isWeighed) return;
    watch.isWeighed = true;
    void this.#options
      .isDispensable(node)
      .then((isDispensable) => Object.assign(watch, { isDispensable, isWeighed: false }));
  }

  #judge(child: Running, watch: Watch, limitMs: Millis): void {
    const { host, spec } = child;
    const [now, last] = [this.#options.clock.now(), this.#overruns.get(spec.self)];
    const overruns = last && now - watch.ms - last.at < FORGET_OVERRUNS_MS ? last.count : 0;
    const isSpinning = watch.workedMs >= Math.max(WORK_FACTOR * limitMs * 2 ** overruns, watch.patienceMs ?? 0);
    // As in the status, a flush counts as slow until it has lasted for `HUNG_MS`.
    const diskMs = watch.isDispensable ? Math.max(limitMs, HUNG_MS) * 2 ** overruns : Number.POSITIVE_INFINITY;
    if (!isSpinning && watch.idleMs < (watch.isAtDisk ? diskMs : limitMs)) return this.#ask(child, watch);
    const silence = `it has ${isSpinning ? "been computing without a response" : "not responded"} for ${(watch.ms / 1000).toFixed(1)} s`;
    const why = (!isSpinning && watch.isAtDisk && host.control.excuse) || silence;
    if (!this.#supervisor.endSilent(spec.self, `the watchdog has ended it, because ${why}`)) return;
    this.restarts.set(spec.self, (this.restarts.get(spec.self) ?? 0) + 1);
    if (isSpinning || watch.isAtDisk) this.#overruns.set(spec.self, { count: overruns + 1, at: now });
  }

  #examine({ control, kind, pid }: Host, silence: Silence, passedMs: Millis): void {
    const activity = control.activity(kind === "process" ? pid : undefined);
    const { state, processorMs, pageReads } = activity;
    const before = silence.activity ?? activity;
    silence.activity = activity;
    silence.patienceMs ??= this.#options.calls.patienceMs;
    const wasAtDisk = silence.isAtDisk;
    silence.isAtDisk = state === "disk" || (state !== "stopped" && control.excuse !== undefined);
    // The disk has answered, and the node needs a moment to respond.
    if (wasAtDisk && !silence.isAtDisk && state !== "stopped") silence.idleMs = 0;
    // Where the system shows no processor time, a node that runs outside of a flush is taken to have a whole processor.
    const isRunnable = state === "running" && (processorMs !== undefined || !silence.isAtDisk);
    const workedMs =
      processorMs === undefined ? (isRunnable ? passedMs : 0) : processorMs - (before.processorMs ?? processorMs);
    silence.workedMs += workedMs;
    if (isRunnable || workedMs > 0 || pageReads !== before.pageReads) silence.idleMs = 0;
  }

  /** A node has at most one request outstanding, and its response counts however late it is. */
  #ask(child: Running, watch: Watch): void {
    if (watch.isAsked) return;
    watch.isAsked = true;
    const answered = (): Watch => Object.assign(watch, NONE, { isAsked: false });
    void callIfUp(child, (control) => control.ping().finally(answered));
  }
}

/** Node shows only whether its inspector is open, which a debugger needs. Some runtimes have no inspector. */
function isInspected(): boolean {
  return tryOr(false, () => process.getBuiltinModule("node:inspector").url() !== undefined);
}

/** The write changes only the folder's times. It blocks while the file system is frozen, or while the device does not respond. */
async function probeDisk(folder: string): Promise<void> {
  const handle = await open(folder, "r");
  try {
    await handle.utimes(new Date(), new Date());
    await handle.sync();
  } finally {
    await handle.close();
  }
}
