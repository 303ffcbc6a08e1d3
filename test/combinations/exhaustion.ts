/** Exhausts a pool as a busy application does: by holding its connections in transactions that Ayes knows nothing of. */

import { setTimeout as sleep } from "node:timers/promises";
import type { Client } from "./client.js";

/** Resolves when the application holds `count` connections. `freed` resolves when it has returned them, `forMs` later. */
export async function holdConnections(
  client: Client,
  count: number,
  forMs: number,
): Promise<{ freed: Promise<unknown> }> {
  let free = (_when: Promise<void>) => {};
  const freeing = new Promise<void>((resolve) => {
    free = resolve;
  });
  const holders: PromiseLike<unknown>[] = [];
  while (holders.length < count) {
    await new Promise<void>((taken, failed) => {
      const hold = () => {
        taken();
        return freeing;
      };
      holders.push(client.occupy(hold).then(undefined, failed));
    });
  }
  free(sleep(forMs));
  return { freed: Promise.all(holders) };
}
