/**
 * The transactions that a job must wait for. Their ids follow the trace context in the job's `traceparent`, each after a space. Every engine
 * and every export keeps that field, so they need no migration.
 */

type Traced = { traceparent?: string | undefined };

export function withTransaction(traceparent: string | undefined, txn: string | undefined): string | undefined {
  return txn === undefined ? traceparent : `${traceparent ?? "-"} ${txn}`;
}

export function transactionsOf({ traceparent }: Traced): string[] {
  return traceparent?.split(" ").slice(1) ?? [];
}
