/**
 * Schedules: each waits among the jobs of its queue until its time. Who finds it then sends its job, and has the schedule wait for its
 * next time, in one transaction: so one copy of a program does it, once, also for times that have passed while none ran.
 */

import { Cron } from "croner";
import type { Value } from "../api/api.js";
import { AyesError, asAyesError } from "../api/errors.js";
import { hiddenKey } from "../api/hidden-keys.js";
import type { ScheduleOptions } from "../api/jobs-api.js";
import { describe } from "../api/json-shape.js";
import type { Store } from "../api/store-api.js";
import { requireObject } from "../api/validation.js";
import { encodeValue } from "../api/value-text.js";
import { type Keys, type Waiting, write } from "./moves.js";
import { checkQueue } from "./requests.js";
import { type JobRow, SCHEDULE, waitingKey } from "./rows.js";

type Plan = { pattern: string; timeZone: string; dueAt: number };

/** Sets the schedule of a queue, and returns its next time. One that is there already keeps its time, which may have passed. */
export async function schedule(t: Keys, queue: unknown, pattern: unknown, options: unknown = {}): Promise<Date> {
  const name = checkQueue(queue);
  const record = requireObject(options, "the options", ["timeZone", "data"]);
  const { timeZone = "UTC", data = null } = record as ScheduleOptions<Value>;
  const dueAt = nextTime(pattern, timeZone);
  encodeValue(data, "the data of a schedule");
  const earlier = (await t.get<Plan>(planKey(name))).value;
  t.put(dataKeyOf(name), data);
  if (earlier?.pattern === pattern && earlier?.timeZone === timeZone) return new Date(earlier.dueAt);
  if (dueAt === undefined) throw new AyesError("invalid", `the schedule ${describe(pattern)} has no next time`);
  if (earlier) t.del(placeOf(name, earlier.dueAt));
  wait(t, name, { pattern: String(pattern), timeZone, dueAt });
  return new Date(dueAt);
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
    const [plan, data] = await t.read([planKey(queue), dataKeyOf(queue)]);
    const { pattern, timeZone, dueAt } = (plan?.value ?? {}) as Partial<Plan>;
    // Another program was first, or the schedule has changed.
    if (pattern === undefined || timeZone === undefined || dueAt !== found.row.dueAt) return;
    const row = { attempt: 0, sentAt: Date.now() };
    const id = new Date(dueAt ?? 0).toISOString();
    await write(t, [{ queue, id, isNamed: true, data: data?.value ?? null, group: undefined, row }]);
    const next = nextTime(pattern, timeZone);
    if (next === undefined) await unschedule(t, queue);
    else wait(t, queue, { pattern, timeZone, dueAt: next });
  });
  if (ended.outcome !== "committed") throw new AyesError(ended.why.code, ended.why.detail);
}

function wait(t: Keys, queue: string, plan: Plan): void {
  const { dueAt } = plan;
  t.put<Plan>(planKey(queue), plan);
  t.put<JobRow>(placeOf(queue, dueAt), { attempt: 0, sentAt: dueAt, dueAt });
}

/** Undefined when there is none: a pattern can name a year, or be one date. */
function nextTime(pattern: unknown, timeZone: string): number | undefined {
  if (typeof pattern !== "string") throw new AyesError("invalid", `a schedule is a text, not ${describe(pattern)}`);
  try {
    return new Cron(pattern, { timezone: timeZone }).nextRun()?.getTime();
  } catch (error) {
    throw new AyesError(
      "invalid",
      `no schedule can be made of ${describe(pattern)} in ${describe(timeZone)}: ${asAyesError(error).message}`,
    );
  }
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
