/** How long each frame of the first page stands. A replay is quick, unless a person has asked to read it. */

import { signal } from "@preact/signals";
import type { Caption } from "../../../diagram/captions.js";
import { recall, remember } from "../../parts/remembered.js";
import { isStill } from "../../player/playing.js";

export const SPEEDS: readonly number[] = [0.5, 1, 2, 4, 8];

const MOVE_MS = 1100;
/** The length of a whole replay that nobody has asked for. */
const QUICK_MS = 4000;
/** People read about 240 words a minute. */
const WORD_MS = 250;
/** Between two checks while nothing moves. */
const REST_MS = 50;

type Move = (place: number, share: number) => void;

export class Pace {
  readonly isPaused = signal(false);
  readonly isReading = signal(false);
  readonly speed = signal(SPEEDS.find((speed) => String(speed) === recall("speed")) ?? 1);
  #step: 1 | -1 | undefined;

  setSpeed(speed: number): void {
    this.speed.value = speed;
    remember("speed", String(speed));
  }

  toggle(): void {
    this.isPaused.value = !this.isPaused.value;
    this.isReading.value = true;
  }

  step(by: 1 | -1): void {
    this.isPaused.value = this.isReading.value = true;
    this.#step = by;
  }

  reset(): void {
    this.isPaused.value = this.isReading.value = false;
  }

  /** Calls `move` with each frame and with shares up to 1. A pause lets the movement end. A slow browser skips frames. */
  async play(captions: readonly Caption[], signal: AbortSignal, move: Move): Promise<void> {
    const quickMs = Math.min(MOVE_MS, QUICK_MS / captions.length);
    let [place, shownMs, share] = [0, 0, -1];
    this.#step = undefined;
    for (let caption = captions[0]; caption && !signal.aborted; caption = captions[place]) {
      const [frameMs, lateMs] = this.isReading.value ? [readingMs(caption), 0] : [quickMs, shownMs - quickMs];
      const isDue = !this.isPaused.value && shownMs >= frameMs;
      if (this.#step ?? isDue) {
        [place, shownMs, share] = [Math.max(0, place + (this.#step ?? 1)), lateMs, -1];
        this.#step = undefined;
        continue;
      }
      const next = isStill() ? 1 : Math.min(1, shownMs / Math.min(MOVE_MS, frameMs));
      if (next > share) move(place, next);
      share = Math.max(share, next);
      const before = performance.now();
      await new Promise((resolve) => (share < 1 ? requestAnimationFrame(resolve) : setTimeout(resolve, REST_MS)));
      shownMs += (performance.now() - before) * this.speed.value;
    }
  }
}

function readingMs({ says, means }: Caption): number {
  return Math.max(MOVE_MS, `${says} ${means}`.trim().split(/\s+/).length * WORD_MS);
}
