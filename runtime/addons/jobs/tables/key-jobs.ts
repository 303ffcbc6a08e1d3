/** Queries on the hidden keys of jobs. They hold the schedules, and the jobs that `migrations/keys-to-table.ts` has not moved yet. */

import { prefixRange } from "../../../../actors/data/key-order.js";
import type { KeyPart } from "../../../api/composite-keys.js";
import { LIMITS } from "../../../api/limits.js";
import { hiddenKey } from "../../../encoding/hidden-keys.js";
import { type Fragment, listOf, q, type Term } from "../../../participants/sql-branch/fragment.js";
import type { Cell } from "../../databases/jobs/dialect.js";
import type { Script } from "../../databases/jobs/script.js";
import type { Sql } from "../../databases/jobs/sql.js";
import { columns } from "../../databases/jobs/sql.js";
import { keyIn } from "../../databases/key-tables.js";
import type { JobChange, NewJob } from "../job-store.js";
import { dataKey, indexKey, runningKey, sentKey } from "../keys/layout.js";
import { JOB_STATES } from "../validation.js";

/** In hexadecimal digits: the end of a number, followed by the start of a text. */
const NUMBER_THEN_TEXT = q`2173`;

/** Selects a row if any key deduplicates an id, or belongs to a job that is running or delayed. */
export function hasKeyIds(sql: Sql): Fragment {
  const found = ["sent", "data", "running", "job"].map(
    (kind) => q`${firstKey(sql, boundsOf([kind]).map(sql.value), isLive(sql))} is not null`,
  );
  return q`select 1 as one from (select 1 as one) o where ${listOf(found, " or ")}`;
}

/** The jobs that are duplicates because of a key. It sets their `isDuplicate`. `mayExist` is asked only if an id deduplicates. */
export function* heldByKeys(sql: Sql, jobs: readonly NewJob[], mayExist: () => boolean): Script<Set<NewJob>> {
  const named = jobs.filter(({ isNamed, replace }) => isNamed && !replace);
  for (const job of named) job.isDuplicate = false;
  if (named.length === 0 || !mayExist()) return new Set();
  const rows = yield [q`select ${columns(sql.hex("encoded"))} ${amongKeys(sql, named.flatMap(keysHolding))}`];
  const found = new Set(rows.map(([hex]) => keyIn(hex)));
  for (const job of named) job.isDuplicate = keysHolding(job).some((key) => found.has(key));
  return new Set(named.filter(({ isDuplicate }) => isDuplicate));
}

/** Returns the statements that free the ids of cancelled jobs which have been moved from keys, and have left their `sentKey` behind. */
export function* freeingIds(sql: Sql, jobs: readonly Pick<NewJob, "queue" | "id">[]): Script<Fragment[]> {
  if (jobs.length === 0) return [];
  const rows = yield [
    q`select ${columns(sql.hex("encoded"))} ${amongKeys(
      sql,
      jobs.map(({ queue, id }) => sentKey(queue, id)),
    )}`,
  ];
  return rows.length > 0
    ? [
        q`delete ${amongKeys(
          sql,
          rows.map(([hex]) => keyIn(hex)),
        )}`,
      ]
    : [];
}

/** The keys whose existence makes a job a duplicate. */
function keysHolding({ queue, id }: NewJob): string[] {
  return [sentKey(queue, id), dataKey(queue, id)];
}

/** Whether a change of the table would miss the job. A running job needs no wake-up, because its worker looks for events before it suspends. */
export function* wouldMiss(sql: Sql, { kind, queue, id }: JobChange & { kind: "cancel" | "wake" }): Script<boolean> {
  const keys = [runningKey, dataKey, indexKey].map((keyOf) => keyOf(queue, id));
  const rows = yield [q`select ${columns(sql.hex("encoded"))} ${amongKeys(sql, keys)}`];
  return rows.length > 0 && (kind === "cancel" || !rows.some(([hex]) => keyIn(hex) === keys[0]));
}

/** The FROM and WHERE clauses for those of the keys that exist. */
export function amongKeys(sql: Sql, keys: readonly string[]): Fragment {
  return q`from ${sql.keys} where encoded ${sql.among(keys.map((key) => Buffer.from(key)))} and ${isLive(sql)}`;
}

/** The values that `keyProbes` needs for a queue. */
export function keyBoundsOf(queue: string): Cell[] {
  const ranges = [["waiting", queue, "schedule"], ...JOB_STATES.map((state) => [state, queue])];
  return [Buffer.from(hiddenKey(["schedule", queue])), ...ranges.flatMap((parts) => boundsOf(parts))];
}

/** The first expression is not null if the queue has jobs as keys. The others change with its schedules. */
export function keyProbes(sql: Sql, [plan = null, start = null, end = null, ...bounds]: readonly Term[]): Fragment[] {
  const digits = sql.hex("encoded");
  // The placeholder of the schedule without a name waits among the delayed jobs, with an empty id after its time.
  const hasId = q`(${digits} not like '%${NUMBER_THEN_TEXT}00' or ${digits} like '%${NUMBER_THEN_TEXT}%${NUMBER_THEN_TEXT}00')`;
  const isJob = q`(encoded < ${start} or encoded >= ${end}) and ${hasId}`;
  const jobs = JOB_STATES.map((state, index) =>
    firstKey(sql, bounds.slice(2 * index), state === "waiting" ? isJob : isLive(sql)),
  );
  const named = q`select version from ${sql.keys} where encoded >= ${start} and encoded < ${end} order by encoded limit ${LIMITS.pageEntries}`;
  return [
    q`coalesce(${listOf(jobs)})`,
    q`(select ${sql.storedText("version")} from ${sql.keys} where encoded = ${plan})`,
    ...[q`count(*)`, q`max(version)`].map((summary) => q`(select ${summary} from (${named}) n)`),
  ];
}

/** The values that `hasKeysOfGroup` needs. */
export function groupBoundsOf(queue: string, group: string): Cell[] {
  return boundsOf(["line", queue, group]);
}

/** The expression is 1 if the group has unfinished jobs as keys, and 0 otherwise. */
export function hasKeysOfGroup(sql: Sql, bounds: readonly Term[]): Fragment {
  return q`case when ${firstKey(sql, bounds)} is null then 0 else 1 end`;
}

/** The order makes the database use the index, whatever its statistics say. */
function firstKey(sql: Sql, [start = null, end = null]: readonly Term[], condition?: Fragment): Fragment {
  const where = q`encoded >= ${start} and encoded < ${end}${condition ? q` and ${condition}` : q``}`;
  return q`(select ${sql.hex("encoded")} from ${sql.keys} where ${where} order by encoded limit 1)`;
}

function isLive(sql: Sql): Fragment {
  return q`(expires is null or expires > ${sql.now})`;
}

function boundsOf(parts: readonly KeyPart[]): Cell[] {
  const { start = "", end = "" } = prefixRange(hiddenKey(parts));
  return [Buffer.from(start), Buffer.from(end)];
}
