/** Queries on the hidden keys of jobs. Older releases and roles without the job tables store jobs there, and every release its schedules. */

import { prefixRange } from "../../../actors/data/key-order.js";
import type { KeyPart } from "../../api/composite-keys.js";
import { LIMITS } from "../../api/limits.js";
import { hiddenKey } from "../../encoding/hidden-keys.js";
import type { Sql } from "../../participants/database/jobs/sql.js";
import type { NewJob } from "../job-store.js";
import { dataKey, sentKey } from "../keys/layout.js";

const STATES = ["waiting", "running", "failed", "line"] as const;
/** In hexadecimal digits: the end of a number, followed by the start of a text. */
const NUMBER_THEN_TEXT = "2173";

/** Selects a row if any key deduplicates an id. */
export function hasKeyIds(sql: Sql): string {
  const found = ["sent", "data"].map((kind) => `${firstKey(sql, boundsOf(sql, [kind]), isLive(sql))} is not null`);
  return `select 1 as one from (select 1 as one) o where ${found.join(" or ")}`;
}

/** The keys whose existence makes a job a duplicate. */
export function keysHolding({ queue, id }: NewJob): string[] {
  return [sentKey(queue, id), dataKey(queue, id)];
}

/** The FROM and WHERE clauses for those of the keys that exist. */
export function amongKeys(sql: Sql, keys: readonly string[]): string {
  return `from ${sql.keys} where encoded in (${keys.map((key) => literalOf(sql, key)).join(", ")}) and ${isLive(sql)}`;
}

/** The literals that `keyProbes` needs for a queue. */
export function keyLiteralsOf(sql: Sql, queue: string): string[] {
  const ranges = [["waiting", queue, "schedule"], ...STATES.map((state) => [state, queue])];
  return [literalOf(sql, hiddenKey(["schedule", queue])), ...ranges.flatMap((parts) => boundsOf(sql, parts))];
}

/** The first expression is not null if the queue has jobs as keys. The others change with its schedules. */
export function keyProbes(sql: Sql, [plan, start = "", end = "", ...bounds]: readonly string[]): string[] {
  const digits = sql.hex("encoded");
  // The placeholder of the schedule without a name waits among the delayed jobs, with an empty id after its time.
  const hasId = `(${digits} not like '%${NUMBER_THEN_TEXT}00' or ${digits} like '%${NUMBER_THEN_TEXT}%${NUMBER_THEN_TEXT}00')`;
  const isJob = `(encoded < ${start} or encoded >= ${end}) and ${hasId}`;
  const jobs = STATES.map((state, index) =>
    firstKey(sql, bounds.slice(2 * index), state === "waiting" ? isJob : undefined),
  );
  const named = `select version from ${sql.keys} where encoded >= ${start} and encoded < ${end} order by encoded limit ${LIMITS.pageEntries}`;
  return [
    `coalesce(${jobs.join(", ")})`,
    `(select ${sql.storedText("version")} from ${sql.keys} where encoded = ${plan})`,
    ...["count(*)", "max(version)"].map((summary) => `(select ${summary} from (${named}) n)`),
  ];
}

/** The literals that `hasKeysOfGroup` needs. */
export function groupLiteralsOf(sql: Sql, queue: string, group: string): string[] {
  return boundsOf(sql, ["line", queue, group]);
}

/** The expression is 1 if the group has unfinished jobs as keys, and 0 otherwise. */
export function hasKeysOfGroup(sql: Sql, bounds: readonly string[]): string {
  return `case when ${firstKey(sql, bounds)} is null then 0 else 1 end`;
}

/** The order makes the database use the index, whatever its statistics say. */
function firstKey(sql: Sql, [start, end]: readonly string[], condition?: string): string {
  const where = `encoded >= ${start} and encoded < ${end}${condition ? ` and ${condition}` : ""}`;
  return `(select ${sql.hex("encoded")} from ${sql.keys} where ${where} order by encoded limit 1)`;
}

function isLive(sql: Sql): string {
  return `(expires is null or expires > ${sql.now})`;
}

function boundsOf(sql: Sql, parts: readonly KeyPart[]): string[] {
  const { start = "", end = "" } = prefixRange(hiddenKey(parts));
  return [literalOf(sql, start), literalOf(sql, end)];
}

function literalOf(sql: Sql, key: string): string {
  return sql.bytes(Buffer.from(key));
}
