/** Exports the rows of the job table as the hidden keys of the key store. Every engine can import those, and a database then moves them into its table. */

import { newId } from "../../../encoding/ids.js";
import { q, type Term } from "../../../participants/sql-branch/fragment.js";
import type { Ask } from "../../../participants/sql-branch/key-branch.js";
import { OWNER, REPLACED, TURN } from "../../databases/jobs/layout.js";
import { runScript } from "../../databases/jobs/script.js";
import { columns, type Sql } from "../../databases/jobs/sql.js";
import { keyIn } from "../../databases/key-tables.js";
import type { JobRecord } from "../job-store.js";
import { dataKey, groupKey, sentKey } from "../keys/layout.js";
import { finishedEntries, type JobEntry, sentEntry, unfinishedEntries } from "../keys/transfer.js";
import { amongKeys } from "./key-jobs.js";
import { type ScannedPage, scanning } from "./reading/inspection.js";

/** The jobs of a group are ordered by `turn`, and then by their number. */
const PASSES = [q`turn = ${TURN.head}`, q`turn = ${TURN.adopted}`, q`(turn is null or turn = ${TURN.sent})`];

/** `last` is the last sequence number. `first` is the row of the first job, unless the group begins among the keys. */
type Group = { last: number; first: JobEntry | undefined };

/** `ask` must see the snapshot from which the keys were exported. */
export async function* jobEntries(sql: Sql, ask: Ask): AsyncGenerator<JobEntry> {
  const groups = new Map<string, Group>();
  const [[now] = []] = await ask([q`select ${columns(sql.now)}`]);
  for (const condition of PASSES) {
    for (let after: number | undefined = 0; after !== undefined;) {
      const page: ScannedPage = await runScript(scanning(sql, after, condition), ask);
      const keys = await storedKeys(sql, ask, page.jobs);
      for (const { job, reserved } of page.jobs) yield* entriesOf(job, reserved, { keys, groups, now: Number(now) });
      after = page.last;
    }
  }
  // A worker that runs during an import finds a group only when all its jobs are there.
  for (const [key, { last, first }] of groups) yield* [{ key, value: last }, ...(first ? [first] : [])];
}

type Context = { keys: ReadonlyMap<string, unknown>; groups: Map<string, Group>; now: number };

/** The keys that these jobs would collide with, because jobs that are not migrated yet have them. Only groups come with their value. */
async function storedKeys(sql: Sql, ask: Ask, jobs: ScannedPage["jobs"]): Promise<Map<string, unknown>> {
  const ids = jobs.flatMap(({ job: { queue, id } }) => [sentKey(queue, id), dataKey(queue, id)]);
  const groups = jobs.flatMap(({ job: { queue, group } }) => (group === undefined ? [] : groupKey(queue, group)));
  const select = (keys: readonly string[], value: Term) =>
    keys.length === 0 ? [] : ask([q`select ${columns(sql.hex("encoded"), value)} ${amongKeys(sql, keys)}`]);
  const rows = [...(await select(ids, 1)), ...(await select(groups, sql.storedText("value")))];
  return new Map(rows.map(([hex, value]) => [keyIn(hex), value]));
}

function* entriesOf(job: JobRecord, reserved: number | undefined, context: Context): Generator<JobEntry> {
  const { queue, id, state, keptUntil = 0, deduplicatesUntil = 0 } = job;
  const { keys, now } = context;
  if (deduplicatesUntil > now && !keys.has(sentKey(queue, id))) yield sentEntry(queue, id, deduplicatesUntil);
  if (state === "done" || state === "cancelled") {
    if (keptUntil > now) yield* finishedEntries(job, reserved === OWNER);
    return;
  }
  // A job that has a replacement is never run again.
  if (reserved === REPLACED) return;
  // Two unfinished jobs can have one id after a migration from keys. Keys cannot hold both under that id.
  const hasOwnId = reserved === OWNER && !keys.has(dataKey(queue, id));
  yield* unfinished(hasOwnId ? job : { ...job, id: newId() }, context);
}

function unfinished(job: JobRecord, { keys, groups }: Context): JobEntry[] {
  if (job.group === undefined) {
    const { own, others } = unfinishedEntries(job, undefined);
    return [...others, own];
  }
  const key = groupKey(job.queue, job.group);
  const group = groups.get(key) ?? { last: Number(keys.get(key) ?? 0), first: undefined };
  const { own, others } = unfinishedEntries(job, group.last + 1);
  groups.set(key, { last: group.last + 1, first: group.last === 0 ? own : group.first });
  return others;
}
