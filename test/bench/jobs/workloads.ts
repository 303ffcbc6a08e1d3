/** The workloads on which job queues are compared. Each has queues of its own, which are named after it. */

import { randomBytes } from "node:crypto";

export type Workload = {
  name: string;
  /** The jobs of one turn. */
  backlog: number;
  /** For each queue in each process. */
  concurrency: number;
  queues?: number;
  groups?: number;
  globalConcurrency?: number;
  bytes?: number;
  hasIds?: boolean;
  /** Each job inserts a row in the commit that completes it. */
  writesRow?: boolean;
  keepMs?: number;
};

export type BenchJob = { queue: string; data: object; id?: string; group?: string };

export const EMPTY: Workload = { name: "empty", backlog: 30_000, concurrency: 32 };
export const WORKLOADS = {
  empty: EMPTY,
  unkept: { ...EMPTY, name: "unkept", keepMs: 0 },
  rows: { name: "rows", backlog: 4000, concurrency: 8, writesRow: true },
  groups: { name: "groups", backlog: 8000, concurrency: 32, groups: 1000 },
  limited: { name: "limited", backlog: 8000, concurrency: 32, globalConcurrency: 48 },
  large: { name: "large", backlog: 6000, concurrency: 32, bytes: 20_000 },
  queues: { ...EMPTY, name: "queues", concurrency: 4, queues: 30 },
  bulk: { name: "bulk", backlog: 20_000, concurrency: 0 },
  ids: { name: "ids", backlog: 20_000, concurrency: 0, hasIds: true },
} satisfies Record<string, Workload>;

const BULK = 500;
let sent = 0;

export function queuesOf({ name, queues = 1 }: Workload): string[] {
  return Array.from({ length: queues }, (_, index) => `${name}-${index}`);
}

/** Passes the backlog to `send` in bulks, each of which belongs to one queue. */
export async function inBulks(workload: Workload, send: (jobs: BenchJob[], queue: string) => Promise<unknown>) {
  const { backlog, queues = 1, groups, bytes, hasIds } = workload;
  const jobOf = (queue: string, order: number): BenchJob => ({
    queue,
    data: bytes ? { order, text: randomBytes(0.75 * bytes).toString("base64") } : { order },
    ...(hasIds && { id: `order-${order}` }),
    ...(groups && { group: `customer-${order % groups}` }),
  });
  for (const [index, queue] of queuesOf(workload).entries()) {
    for (let left = Math.floor((backlog + index) / queues); left > 0; left -= BULK) {
      await send(
        Array.from({ length: Math.min(BULK, left) }, () => jobOf(queue, sent++)),
        queue,
      );
    }
  }
}
