/** How long each frame of the first page stands: until its caption can have been read, or until a person steps. */

import { signal } from "@preact/signals";
import type { Caption } from "../../../diagram/captions.js";
import { recall, remember } from "../../parts/remembered.js";
import { isStill } from "../../player/playing.js";

export const SPEEDS: readonly number[] = [0.5, 1, 2, 4, 8];

const MOVE_MS = 1100;
/** People read about 240 words a minute. */
const WORD_MS = 250;
/** Between two checks while nothing moves. */
const REST_MS = 50;

export class Pace {
  readonly isPaused = signal(false);
  readonly speed = signal(SPEEDS.find((speed) => String(speed) === recall("speed")) ?? 1);
  #step: 1 | -1 | undefined;
  #isClosed = false;

  setSpeed(speed: number): void {
    this.speed.value = speed;
    remember("speed", String(speed));
  }

  toggle(): void {
    this.isPaused.value = !this.isPaused.value;
  }

  step(by: 1 | -1): void {
    this.isPaused.value = true;
    this.#step = by;
  }

  close(): void {
    this.#isClosed = true;
  }

  /** Calls `move` with shares up to 1, and resolves with the direction of the next frame. A pause lets the movement end. */
  async show({ says, means }: Caption, move: (share: number) => void): Promise<1 | -1> {
    const readingMs = Math.max(MOVE_MS, `${says} ${means}`.trim().split(/\s+/).length * WORD_MS);
    let [shownMs, share] = [0, -1];
    this.#step = undefined;
    while (this.#step === undefined && !this.#isClosed && (this.isPaused.value || shownMs < readingMs)) {
      const next = isStill() ? 1 : Math.min(1, shownMs / MOVE_MS);
      if (next > share) move(next);
      share = next;
      const before = performance.now();
      await new Promise((resolve) => (share < 1 ? requestAnimationFrame(resolve) : setTimeout(resolve, REST_MS)));
      shownMs += (performance.now() - before) * this.speed.value;
    }
    return this.#step ?? 1;
  }
}
