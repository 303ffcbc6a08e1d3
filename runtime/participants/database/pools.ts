/** How pools tell that somebody waits for a connection: `pg`, Knex, `mariadb`, `mysql2`. */

type Counting = {
  readonly waitingCount?: number;
  numPendingAcquires?(): number;
  taskQueueSize?(): number;
  readonly _connectionQueue?: { readonly length: number };
};

export function isWaitedFor(pool: unknown): boolean {
  const counting = (pool ?? {}) as Counting;
  const { waitingCount, _connectionQueue: queue } = counting;
  const waiting = waitingCount ?? counting.numPendingAcquires?.() ?? counting.taskQueueSize?.() ?? queue?.length;
  return waiting !== undefined && waiting > 0;
}
