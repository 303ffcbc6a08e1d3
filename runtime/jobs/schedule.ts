/**
 * Schedules: each waits among the jobs of its queue until its time. Who finds it then sends its job, and has the schedule wait for its
 * next time, in one transaction: so one copy of a program does it, once, also for times that have passed while none ran.
 */

import { Cron } from "croner";
import { AyesError } from "../api/errors.js";
import type { Value } from "../api/operations.js";
import type { Store } from "../api/store.js";
import { hiddenKey } from "../encoding/hidden-keys.js";
import { describe } from "../support/json-shape.js";
import { messageOf } from "../support/thrown-values.js";
import { type JobRow, SCHEDULE, waitingKey } from "./keys/layout.js";
import { type Keys, noteId, type Waiting, write } from "./transitions.js";
import { checkQueue, type ScheduleRequest } from "./validation.js";

/** `replaces` is the later time that was stored before `schedule` moved it forward to `dueAt`. */
type Plan = { pattern: string; timeZone: string; dueAt: number; replaces?: number };

/** How long the id of a job prevents a second job for the same time. */
const DEDUPLICATION_MS = 24 * 60 * 60 * 1000;

/**
 * Sets the schedule of a queue, and returns its next time. One that is there already keeps its time, which may have passed. A stored
 * time beyond the pattern's next time was computed by a clock that is ahead of this one, and is replaced.
 */
export async function schedule(t: Keys, { queue, pattern, timeZone, data }: ScheduleRequest): Promise<Date> {
  const dueAt = nextTime(pattern, timeZone);
  const earlier = (await t.get<Plan>(planKey(queue))).value;
  t.put(dataKeyOf(queue), data);
  const kept = earlier?.pattern === pattern && earlier.timeZone === timeZone ? earlier.dueAt : undefined;
  if (kept !== undefined && kept <= (dueAt ?? kept)) return new Date(kept);
  if (dueAt === undefined)
    throw new AyesError("invalid", `the cron pattern ${describe(pattern)} matches no future time`);
  if (earlier) t.del(placeOf(queue, earlier.dueAt));
  wait(t, queue, { pattern, timeZone, dueAt, ...(kept !== undefined && { replaces: kept }) });
  return new Date(dueAt);
}

/**
 * Returns the milliseconds until the second next time of a queue's schedule. If the stored time has not changed by then, no process
 * is left whose clock agrees with it. One time would not be enough: a worker with a slow clock would overrule all others.
 */
export async function longestWait(store: Pick<Store, "read">, queue: string): Promise<number> {
  const [stored] = await store.read([planKey(queue)]);
  const plan = stored?.value as Plan | undefined;
  const first = plan && nextTime(plan.pattern, plan.timeZone);
  const second = plan && first !== undefined ? nextTime(plan.pattern, plan.timeZone, first) : undefined;
  return second === undefined ? Number.POSITIVE_INFINITY : second - Date.now();
}

/** Ends the schedule of a queue. Jobs that it has sent stay. False if there was none. */
export async function unschedule(t: Keys, queue: unknown): Promise<boolean> {
  const name = checkQueue(queue);
  const plan = (await t.get<Plan>(planKey(name))).value;
  if (!plan) return false;
  for (const key of [planKey(name), dataKeyOf(name), placeOf(name, plan.dueAt)]) t.del(key);
  return true;
}

/** Sends the job of a schedule that is due. After its last time a schedule ends. */
export async function begin(store: Pick<Store, "transaction">, queue: string, found: Waiting): Promise<void> {
  const ended = await store.transaction(async (t) => {
    t.del(found.key);
    const [stored, data] = await t.read([planKey(queue), dataKeyOf(queue)]);
    const plan = stored?.value as Plan | undefined;
    // Otherwise another process was first, or the schedule has changed.
    if (plan !== undefined && plan.dueAt === found.row.dueAt) await advance(t, queue, plan, data?.value ?? null);
  });
  if (ended.outcome !== "committed") throw new AyesError(ended.why.code, ended.why.detail);
}

async function advance(
  t: Keys,
  queue: string,
  { pattern, timeZone, dueAt, replaces }: Plan,
  data: Value,
): Promise<void> {
  const now = Date.now();
  const next = nextTime(pattern, timeZone, now);
  // The clock that moved the time forward was the wrong one: it was far behind, and the job of that time was sent long ago.
  if (replaces !== undefined && now - dueAt > DEDUPLICATION_MS) {
    return wait(t, queue, { pattern, timeZone, dueAt: Math.min(replaces, next ?? replaces) });
  }
  // A stored time in the future has been overruled by `longestWait`, so the job is that of the latest time that was missed.
  const time = dueAt <= now ? dueAt : cronOf(pattern, timeZone).previousRuns(1, new Date(now))[0]?.getTime();
  if (time !== undefined) await send(t, queue, time, data);
  if (next === undefined) await unschedule(t, queue);
  else wait(t, queue, { pattern, timeZone, dueAt: next });
}

/** The id names the queue because receivers use it as an idempotency key. Its form is one that `new Date(job.id)` can parse. */
async function send(t: Keys, queue: string, time: number, data: Value): Promise<void> {
  const iso = new Date(time).toISOString();
  const job = { queue, data, group: undefined, row: { attempt: 0, sentAt: Date.now() } };
  // Earlier releases use the bare time as the id. Deduplicating by it keeps one job for each time during a rolling deploy.
  if (!(await noteId(t, { ...job, id: iso, isNamed: true }))) return;
  await write(t, [{ ...job, id: `${iso.replace("T", " ")} (${queue})`, isNamed: true }]);
}

function wait(t: Keys, queue: string, plan: Plan): void {
  const { dueAt } = plan;
  t.put<Plan>(planKey(queue), plan);
  t.put<JobRow>(placeOf(queue, dueAt), { attempt: 0, sentAt: dueAt, dueAt });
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
  return new Cron(pattern, { timezone: timeZone || "UTC" });
}

function planKey(queue: string): string {
  return hiddenKey(["schedule", queue]);
}

function dataKeyOf(queue: string): string {
  return hiddenKey(["schedule-data", queue]);
}

function placeOf(queue: string, dueAt: number): string {
  return waitingKey(queue, SCHEDULE, { attempt: 0, sentAt: dueAt, dueAt });
}
