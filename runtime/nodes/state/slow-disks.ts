/**
 * Copes with slow disks: measures flushes, shows the supervisor that one is under way, and extends time-outs by the
 * slowest disk.
 *
 * A node stands still while it flushes, and cannot answer: without the sign a slow disk would look like a dead node.
 */

import { randomUUID } from "node:crypto";
import { closeSync, mkdirSync, openSync, readSync, unlinkSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Envelope } from "../../../actors/message.js";
import type { Address, Millis } from "../../../actors/transaction.js";
import { Buckets } from "../../diagnostics/histogram.js";
import { tryOr } from "../../support/thrown-values.js";
import { SystemClock } from "../clock.js";
import type { Transport } from "../transport/transport.js";
import { ownTask } from "./activity.js";

/** Flushes from which the speed of the disk is taken. */
const RECENT = 16;

/** The flushes of this node. */
export class Flushes {
  readonly times = new Buckets();
  readonly #sign: Pick<FlushSign, "began" | "ended">;
  readonly #onFlush: (endedAt: Millis, tookMs: Millis) => void;
  readonly #clock = new SystemClock();
  readonly #recent: Millis[] = [];
  /** The longest of the recent flushes; 0 when there was none. */
  slowestMs: Millis = 0;

  constructor(sign: Pick<FlushSign, "began" | "ended">, onFlush: (endedAt: Millis, tookMs: Millis) => void) {
    this.#sign = sign;
    this.#onFlush = onFlush;
  }

  time(flush: () => void): void {
    const beganAt = this.#clock.now();
    this.#sign.began(beganAt);
    flush();
    const endedAt = this.#clock.now();
    this.#sign.ended(endedAt);
    this.times.add(endedAt - beganAt);
    this.#recent.push(endedAt - beganAt);
    if (this.#recent.length > RECENT) this.#recent.shift();
    this.slowestMs = Math.max(...this.#recent);
    this.#onFlush(endedAt, endedAt - beganAt);
  }

  /** Shows the supervisor a flush that is no commit, and so does not count in the figures. */
  show(flush: () => void): void {
    this.#sign.began(this.#clock.now());
    flush();
    this.#sign.ended(this.#clock.now());
  }

  /** The mean of the recent flushes. */
  get meanMs(): Millis {
    return this.#recent.reduce((sum, ms) => sum + ms, 0) / Math.max(1, this.#recent.length);
  }
}

/** When the last flush began and ended; 0 when there was none. */
export type LastFlush = { beganAt: Millis; endedAt: Millis };
/** `task` is the node's `ownTask`. */
type Sign = LastFlush & { task: number };

const BYTES = 24;

/** The node's end of the sign: memory that a thread shares with its supervisor, or the file that a process inherits. */
export class FlushSign {
  readonly #file: number | undefined;
  readonly #instants: Float64Array;

  constructor(place: SharedArrayBuffer | number) {
    this.#file = typeof place === "number" ? place : undefined;
    this.#instants = new Float64Array(typeof place === "number" ? new ArrayBuffer(BYTES) : place);
    this.#note(2, ownTask());
  }

  began(at: Millis): void {
    this.#note(0, at);
  }

  ended(at: Millis): void {
    this.#note(1, at);
  }

  #note(index: number, at: Millis): void {
    this.#instants[index] = at;
    if (this.#file !== undefined) writeSync(this.#file, this.#instants, 0, BYTES, 0);
  }
}

/** The supervisor's end for a thread. */
export class SharedSignReader {
  readonly shared = new SharedArrayBuffer(BYTES);

  read(): Sign {
    return flushIn(new Float64Array(this.shared));
  }
}

/** In memory where the system has a folder for that: the sign must not wait for the disk that it is about. */
const MEMORY = "/dev/shm";

/** The supervisor's end for a process. The file loses its name at once, so that no crash leaves it behind. */
export class FlushSignReader {
  readonly file: number;
  #isOpen = true;

  constructor() {
    // In a container, that folder can be read-only.
    this.file = tryOr(undefined, () => namelessFile(MEMORY)) ?? namelessFile(temporaryFolder());
  }

  read(): Sign {
    const instants = new Float64Array(3);
    if (this.#isOpen) readSync(this.file, instants, 0, BYTES, 0);
    return flushIn(instants);
  }

  /** To be called when the node has ended. */
  close(): void {
    if (this.#isOpen) closeSync(this.file);
    this.#isOpen = false;
  }
}

/** A clean-up may have removed the folder itself. */
function temporaryFolder(): string {
  mkdirSync(tmpdir(), { recursive: true, mode: 0o700 });
  return tmpdir();
}

function namelessFile(folder: string): number {
  const path = join(folder, `ayes-${randomUUID()}`);
  const file = openSync(path, "wx+", 0o600);
  unlinkSync(path);
  return file;
}

function flushIn([beganAt = 0, endedAt = 0, task = 0]: Float64Array): Sign {
  return { beganAt, endedAt, task };
}

/** A shorter flush is not slow: it is no reason not to answer, and changes no time-out. */
const SLOW_MS = 50;
/** Time after a slow flush in which a node may still be busy with what has gathered meanwhile. */
const AFTERMATH_MS = 2000;

/** Why a node that does not answer is alive all the same: it flushes, or has just done so. */
export function excuseOf({ beganAt, endedAt }: LastFlush, now: Millis): string | undefined {
  const isFlushing = beganAt > endedAt;
  const tookMs = (isFlushing ? now : endedAt) - beganAt;
  if (tookMs < SLOW_MS || (!isFlushing && now - endedAt > AFTERMATH_MS)) return undefined;
  const seconds = (tookMs / 1000).toFixed(1);
  return isFlushing ? `it has been flushing to disk for ${seconds} s` : `its last flush to disk took ${seconds} s`;
}

/** A flush that outlasts the default deadline of a write may never end: the disk hangs, or the process was stopped in it. */
export const HUNG_MS = 5000;

export function isHung({ beganAt, endedAt }: LastFlush, now: Millis): boolean {
  return beganAt > endedAt && now - beganAt > HUNG_MS;
}

/**
 * Flushes between a promise and its outcome: the own one, that of the slowest other node and that of the coordinator,
 * each behind one that was under way. A round of acknowledgements takes less.
 */
const FLUSHES_OF_A_ROUND = 5;

/** How slow the disks are at the moment, the own one and those of other nodes. */
export class DiskLag {
  readonly #heard = new Map<Address, Millis>();
  readonly #ownMs: () => Millis;

  constructor(ownMs: () => Millis = () => 0) {
    this.#ownMs = ownMs;
  }

  /** Notes what an envelope reports about the disk of its source. */
  hear({ source, flushMs }: Envelope): void {
    if (flushMs !== undefined) this.#heard.set(source, flushMs);
    else if (this.#heard.size > 0) this.#heard.delete(source);
  }

  /** What a node has last reported about its flushes. It is 0 for a fast disk. */
  flushMsOf(node: Address): Millis {
    return this.#heard.get(node) ?? 0;
  }

  /** To be called when a node is down: its disk does not count any more. */
  forget(node: Address): void {
    this.#heard.delete(node);
  }

  /** Sends over `inner`, and reports the own disk with each envelope while it is slow. */
  reporting(inner: Transport): Transport {
    return {
      send: (envelope) => {
        const flushMs = this.#ownMs();
        inner.send(flushMs < SLOW_MS ? envelope : { ...envelope, flushMs: Math.round(flushMs) });
      },
      close: () => inner.close(),
    };
  }

  /** The longest flush of all nodes; 0 while all disks are fast. */
  get slowestMs(): Millis {
    const slowestMs = Math.max(this.#ownMs(), ...this.#heard.values());
    return slowestMs < SLOW_MS ? 0 : slowestMs;
  }

  /** How much longer a round of a protocol may take. */
  get lagMs(): Millis {
    return this.slowestMs * FLUSHES_OF_A_ROUND;
  }
}
