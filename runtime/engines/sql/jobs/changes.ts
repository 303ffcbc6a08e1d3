/** Turns the changes of a transaction function into statements for its commit. */

import { AyesError } from "../../../api/errors.js";
import { hiddenKey } from "../../../encoding/hidden-keys.js";
import { type JobChange, LEASE_LOST, type NewJob } from "../../../jobs/job-store.js";
import type { Script } from "../../../participants/database/jobs/script.js";
import { keyIn } from "../../../participants/database/key-tables.js";
import { cancelStatement, completing, leaseOf } from "./endings.js";
import { adoptStatements, insertStatements } from "./inserts.js";
import { amongKeys, keysHolding } from "./key-jobs.js";
import { columns, type Sql, update, withNumbers } from "./sql.js";

/** The keys to lock before the inserts draw their numbers. Then the numbers within a group follow the order of the commits. */
export function groupLocksOf(changes: readonly JobChange[]): string[] {
  return changes.flatMap((change) =>
    change.kind === "send" && change.job.group !== undefined
      ? [hiddenKey(["group", change.job.queue, change.job.group])]
      : [],
  );
}

/** Reads what the changes depend on, and returns the statements that write them. Most commits need no read. */
export function* statementsFor(sql: Sql, changes: readonly JobChange[], hasKeyIds: () => boolean): Script<string[]> {
  const named = changes.flatMap((change) =>
    change.kind === "send" && change.job.isNamed && !change.job.replace ? [change.job] : [],
  );
  const duplicates = named.length > 0 && hasKeyIds() ? yield* heldByKeys(sql, named) : undefined;
  const adopted = changes.flatMap((change) => (change.kind === "adopt" ? [change.job] : []));
  const statements = yield* adoptStatements(sql, adopted);
  const sent: NewJob[] = [];
  for (const [index, change] of changes.entries()) {
    if (change.kind === "send" && !duplicates?.has(change.job)) sent.push(change.job);
    if (change.kind === "send" || change.kind === "adopt") continue;
    statements.push(...insertStatements(sql, sent.splice(0)));
    if (change.kind === "cancel") statements.push(cancelStatement(sql, change.queue, change.id, change.keepMs));
    else statements.push(yield* completion(sql, change, changes.slice(0, index)));
  }
  return [...statements, ...insertStatements(sql, sent)];
}

function* heldByKeys(sql: Sql, jobs: readonly NewJob[]): Script<Set<NewJob>> {
  const rows = yield [`select ${columns(sql.hex("encoded"))} ${amongKeys(sql, jobs.flatMap(keysHolding))}`];
  const found = new Set(rows.map(([hex]) => keyIn(hex)));
  return new Set(jobs.filter((job) => keysHolding(job).some((key) => found.has(key))));
}

/** The lock on the row keeps the lease until the commit. It is taken before the vote, so a refusal is never an unknown outcome. */
function* completion(
  sql: Sql,
  { job, result, keepMs }: JobChange & { kind: "complete" },
  earlier: readonly JobChange[],
): Script<string> {
  const { number, lease } = leaseOf(job);
  const isCancelled = earlier.some(
    (change) => change.kind === "cancel" && change.queue === job.queue && change.id === job.id,
  );
  const rows = yield [
    `select 1 as one ${withNumbers(sql, [number])} and lease = ${lease} and state = 'running' ${sql.forUpdate}`,
  ];
  if (rows.length === 0 || isCancelled) throw new AyesError("declined", LEASE_LOST);
  return update(sql, [number], completing(sql, result, keepMs));
}
