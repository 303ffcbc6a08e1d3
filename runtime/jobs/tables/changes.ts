/** Turns the changes of a transaction function into statements for its commit. */

import { AyesError } from "../../api/errors.js";
import { hiddenKey } from "../../encoding/hidden-keys.js";
import { OWNER, STAGE } from "../../participants/database/jobs/layout.js";
import type { Script } from "../../participants/database/jobs/script.js";
import { assign, columns, type Sql, withIds } from "../../participants/database/jobs/sql.js";
import { keyIn } from "../../participants/database/key-tables.js";
import { type ClaimedJob, type JobChange, LEASE_LOST, type NewJob, needsLease } from "../job-store.js";
import { cancelStatement, IS_CANCELLABLE, underLease } from "./endings.js";
import { amongKeys, keysHolding } from "./key-jobs.js";
import { adoptStatements, insertStatements } from "./sending/inserts.js";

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
    if (needsLease(change)) statements.push(...(yield* fenced(sql, change, changes.slice(0, index))));
    else statements.push(yield* byId(sql, change));
  }
  return [...statements, ...insertStatements(sql, sent)];
}

function* heldByKeys(sql: Sql, jobs: readonly NewJob[]): Script<Set<NewJob>> {
  const rows = yield [`select ${columns(sql.hex("encoded"))} ${amongKeys(sql, jobs.flatMap(keysHolding))}`];
  const found = new Set(rows.map(([hex]) => keyIn(hex)));
  return new Set(jobs.filter((job) => keysHolding(job).some((key) => found.has(key))));
}

/** The lock on the row keeps the lease until the commit. It is taken before the vote, so a refusal is never an unknown outcome. */
function* fenced(
  sql: Sql,
  change: Extract<JobChange, { job: ClaimedJob }>,
  earlier: readonly JobChange[],
): Script<string[]> {
  const { job } = change;
  const isCancelled = earlier.some((one) => one.kind === "cancel" && one.queue === job.queue && one.id === job.id);
  const statements = yield* underLease(sql, job, change.kind === "hold" ? undefined : change);
  if (!statements || isCancelled) throw new AyesError("declined", LEASE_LOST);
  return statements;
}

/** It locks the rows before the commit locks any key, as a step does. The opposite order could deadlock with that step. */
function* byId(sql: Sql, change: JobChange & { kind: "cancel" | "wake" }): Script<string> {
  const { kind, queue, id, onChange } = change;
  const isDelayed = `reserved = ${OWNER} and state = 'waiting' and due_at > ${sql.now}`;
  const found = yield [
    `select ${columns(`case when ${isDelayed} then 1 else 0 end`)} ${withIds(sql, queue, [id])} and ${IS_CANCELLABLE} ${sql.forUpdate}`,
  ];
  if (found.some(([delayed]) => kind === "cancel" || Number(delayed) === 1)) onChange?.();
  if (change.kind === "cancel") return cancelStatement(sql, queue, id, change.keepMs);
  const due = assign({
    sort_at: `case when stage = ${STAGE.pending} then ${sql.now} else sort_at end`,
    due_at: sql.now,
  });
  return `update ${sql.jobs} ${sql.using("id")} set ${due} where id = ${sql.text(id)} and queue = '${queue}' and ${isDelayed}`;
}
