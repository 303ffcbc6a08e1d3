/** Deadlines for what must happen. A missed deadline is a violation of liveness. */

import { setTimeout as sleep } from "node:timers/promises";

const TICK_MS = 100;
export const POLL_MS = 500;

export class Overdue extends Error {
  readonly tokens: string[];

  constructor(what: string, tokens: string[] = []) {
    super(what);
    this.tokens = tokens;
  }
}

/** Counts ticks instead of reading a clock, so that the time during which the machine stands still does not count. */
export function within<T>(ms: number, work: Promise<T>, overdue: () => Overdue): Promise<T> {
  return new Promise((resolve, reject) => {
    let leftMs = ms;
    const timer = setInterval(() => {
      leftMs -= TICK_MS;
      if (leftMs > 0) return;
      clearInterval(timer);
      reject(overdue());
    }, TICK_MS);
    work.finally(() => clearInterval(timer)).then(resolve, reject);
  });
}

/** Calls `attempt` until it resolves. After `ms`, it rejects with `what` and the latest error. */
export async function eventually<T>(what: string, ms: number, attempt: () => Promise<T>): Promise<T> {
  let latest: Error = new Error("no answer");
  let isOver = false;
  const repeat = async (): Promise<T> => {
    while (!isOver) {
      try {
        return await attempt();
      } catch (error) {
        latest = error as Error;
      }
      await sleep(POLL_MS);
    }
    throw latest;
  };
  return within(ms, repeat(), () => {
    isOver = true;
    return new Overdue(
      `${what} within ${ms / 1000} s: ${latest.message}`,
      latest instanceof Overdue ? latest.tokens : [],
    );
  });
}
