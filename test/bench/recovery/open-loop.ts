/** Sends requests at a fixed rate, whether or not the earlier ones have been answered. */

import { setTimeout as sleep } from "node:timers/promises";

/** Sends the request with this number. It resolves with its attempts, and rejects if it has failed. */
export type Request = (number: number) => Promise<number>;
export type Span = { from: number; to: number };
export type Sent = { dueAt: number; endedAt?: number; attempts?: number; error?: string };

const TICK_MS = 2;

export class OpenLoop {
  readonly sent: Sent[] = [];
  perSecond: number;
  readonly #request: Request;
  readonly #timer = setInterval(() => this.#tick(), TICK_MS);
  #dueAt = performance.now();

  constructor(request: Request, perSecond: number) {
    this.#request = request;
    this.perSecond = perSecond;
  }

  /** The requests that were due in a span. Those of a frozen client are sent late, and all at once. */
  dueIn({ from, to }: Span): Sent[] {
    return this.sent.filter(({ dueAt }) => dueAt >= from && dueAt < to);
  }

  successesPerSecondIn({ from, to }: Span): number {
    const ended = this.sent.filter(({ endedAt = 0, attempts }) => attempts && endedAt >= from && endedAt < to);
    return (1000 * ended.length) / (to - from);
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #tick(): void {
    for (const now = performance.now(); this.#dueAt <= now; this.#dueAt += 1000 / this.perSecond) {
      const sent: Sent = { dueAt: this.#dueAt };
      this.#request(this.sent.push(sent)).then(
        (attempts) => Object.assign(sent, { endedAt: performance.now(), attempts }),
        (error) => Object.assign(sent, { endedAt: performance.now(), error: String(error.code ?? error.message) }),
      );
    }
  }
}

export async function spanOf(work: () => Promise<unknown>): Promise<Span> {
  const from = performance.now();
  await work();
  return { from, to: performance.now() };
}

export function spanOfMs(ms: number): Promise<Span> {
  return spanOf(() => sleep(ms));
}

/** The successes per second of callers that each wait for their answer. Such a closed loop cannot overload its target. */
export async function maximumOf(request: Request, callers: number, forMs: number): Promise<number> {
  const until = performance.now() + forMs;
  let [number, successes] = [0, 0];
  const caller = async () => {
    while (performance.now() < until) {
      number += 1;
      const isSuccess = await request(number).catch(() => false);
      if (isSuccess && performance.now() < until) successes += 1;
    }
  };
  await Promise.all(Array.from({ length: callers }, caller));
  return (1000 * successes) / forMs;
}
