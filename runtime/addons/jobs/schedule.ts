/**
 * Sets, removes and fires schedules. One transaction sends the job of a time and stores the next time, so exactly one process sends it,
 * also for a time that has passed while no worker was running.
 */

import { createHash } from "node:crypto";
import { Cron } from "croner";
import { AyesError } from "../../api/errors.js";
import { DEDUPLICATION_MS, LIMITS } from "../../api/limits.js";
import type { Value } from "../../api/operations.js";
import type { ReturningStore, StoreTransaction } from "../../api/store.js";
import { withoutTags } from "../../encoding/payloads.js";
import { describe } from "../../support/json-shape.js";
import { messageOf } from "../../support/thrown-values.js";
import {
  type Plan,
  placeholderKey,
  planKey,
  type StoredSchedule,
  scheduleDataKey,
  scheduleOptionsKey,
} from "./schedule-keys.js";
import type { ScheduledOptions, ScheduleName, ScheduleRequest } from "./validation.js";

type ScheduledJob = { data: Value; options: ScheduledOptions };

/**
 * Sets a schedule, and returns its next time. A schedule that is there already keeps its time, which may have passed. A stored time
 * beyond the pattern's next time was computed by a clock that is ahead of this one, and is replaced.
 */
export async function schedule(t: StoreTransaction, request: ScheduleRequest): Promise<Date> {
  const { pattern, timeZone, data, sending } = request;
  const dueAt = nextTime(pattern, timeZone);
  const [stored, options] = await t.read([planKey(request), scheduleOptionsKey(request)]);
  const earlier = stored?.value as Plan | undefined;
  t.put(scheduleDataKey(request), data);
  if (Object.keys(sending).length > 0) t.put<ScheduledOptions>(scheduleOptionsKey(request), sending);
  else if (options?.value) t.del(scheduleOptionsKey(request));
  const kept = earlier?.pattern === pattern && earlier.timeZone === timeZone ? earlier.dueAt : undefined;
  if (kept !== undefined && kept <= (dueAt ?? kept)) return new Date(kept);
  if (dueAt === undefined)
    throw new AyesError("invalid", `the cron pattern ${describe(pattern)} matches no future time`);
  if (earlier) t.del(placeholderKey(request, earlier.dueAt));
  storePlan(t, request, { pattern, timeZone, dueAt, ...(kept !== undefined && { replaces: kept }) });
  return new Date(dueAt);
}

/**
 * Returns the milliseconds until the second next time of a schedule. If the stored time has not changed by then, no process is left
 * whose clock agrees with it. One time would not be enough: a worker with a slow clock would overrule all others.
 */
export function longestWait({ pattern, timeZone }: Plan): number {
  const first = nextTime(pattern, timeZone);
  const second = first === undefined ? undefined : nextTime(pattern, timeZone, first);
  return second === undefined ? Number.POSITIVE_INFINITY : second - Date.now();
}

/** Removes a schedule, and resolves with whether there was one. Jobs that it has sent stay. */
export async function unschedule(t: StoreTransaction, which: ScheduleName): Promise<boolean> {
  const plan = (await t.get<Plan>(planKey(which))).value;
  if (!plan) return false;
  for (const key of [
    planKey(which),
    scheduleDataKey(which),
    scheduleOptionsKey(which),
    placeholderKey(which, plan.dueAt),
  ])
    t.del(key);
  return true;
}

/** Sends the job of a schedule that is due. After its last time a schedule ends. */
export async function fire(keys: Pick<ReturningStore, "transaction">, found: StoredSchedule): Promise<void> {
  const ended = await keys.transaction(async (t) => {
    const [stored, data, options] = await t.read([planKey(found), scheduleDataKey(found), scheduleOptionsKey(found)]);
    // Another process was first, or the schedule has changed.
    if (stored?.version !== found.version) return;
    t.del(placeholderKey(found, found.plan.dueAt));
    await advance(t, found, { data: data?.value ?? null, options: (options?.value ?? {}) as ScheduledOptions });
  });
  if (ended.outcome !== "committed") throw new AyesError(ended.why.code, ended.why.detail);
}

async function advance(t: StoreTransaction, found: StoredSchedule, job: ScheduledJob): Promise<void> {
  const { pattern, timeZone, dueAt, replaces } = found.plan;
  const now = Date.now();
  const next = nextTime(pattern, timeZone, now);
  // The clock that moved the time forward was the wrong one: it was far behind, and the job of that time was sent long ago.
  if (replaces !== undefined && now - dueAt > DEDUPLICATION_MS) {
    return storePlan(t, found, { pattern, timeZone, dueAt: Math.min(replaces, next ?? replaces) });
  }
  // A stored time in the future has been overruled by `longestWait`, so the job is that of the latest time that was missed.
  const time = dueAt <= now ? dueAt : cronOf(pattern, timeZone).previousRuns(1, new Date(now))[0]?.getTime();
  if (time !== undefined)
    t.send(found.queue, withoutTags(job.data) as Value, {
      ...job.options,
      id: idOf(found, new Date(time).toISOString()),
    });
  if (next === undefined) await unschedule(t, found);
  else storePlan(t, found, { pattern, timeZone, dueAt: next });
}

/** The id names the schedule because receivers use it as an idempotency key. Its form is one that `new Date(job.id)` can parse. */
function idOf({ queue, name }: ScheduleName, time: string): string {
  const idWith = (suffix: string): string => `${time.replace("T", " ")} (${queue}${suffix})`;
  if (name === undefined) return idWith("");
  const id = idWith(`/${name}`);
  return id.length <= LIMITS.idCharacters
    ? id
    : idWith(`#${createHash("sha256").update(name).digest("hex").slice(0, 32)}`);
}

function storePlan(t: StoreTransaction, which: ScheduleName, plan: Plan): void {
  const { dueAt } = plan;
  t.put<Plan>(planKey(which), plan);
  t.put(placeholderKey(which, dueAt), { attempt: 0, sentAt: dueAt, dueAt });
}

/** Undefined when there is none: a pattern can name a year, or be one date. */
function nextTime(pattern: string, timeZone: string, after: number = Date.now()): number | undefined {
  try {
    return cronOf(pattern, timeZone).nextRun(new Date(after))?.getTime();
  } catch (error) {
    throw new AyesError(
      "invalid",
      `cannot schedule the cron pattern ${describe(pattern)} in time zone ${describe(timeZone)}: ${messageOf(error)}`,
    );
  }
}

function cronOf(pattern: string, timeZone: string): Cron {
  // Earlier releases stored an empty zone, which the library would take for the zone of this machine.
  // `sloppyRanges` accepts a step with a start, such as 5/15, as other cron parsers do.
  // With `no-wildcard`, each time of a list or a range runs once when the clocks change, as in Vixie cron.
  return new Cron(pattern, { timezone: timeZone || "UTC", sloppyRanges: true, fixedTimeRule: "no-wildcard" });
}
