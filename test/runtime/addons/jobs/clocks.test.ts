/** Schedules and delayed jobs, with processes whose clocks, time zones or releases differ. */

import { until } from "../../../../cli/terminal/polling.js";
import { jobsOf } from "../../../../runtime/addons/jobs/inspection.js";
import { SCHEDULE, waitingKey } from "../../../../runtime/addons/jobs/keys/layout.js";
import { schedule } from "../../../../runtime/addons/jobs/schedule.js";
import { checkSchedule } from "../../../../runtime/addons/jobs/validation.js";
import type { ReturningStore } from "../../../../runtime/client.js";
import { hiddenKey } from "../../../../runtime/encoding/hidden-keys.js";
import { t } from "../../../tap.js";
import { everywhere, type Tried } from "./shops.js";

const DAY_MS = 24 * 60 * 60 * 1000;
const EVERY_SECOND = "* * * * * *";
const YEARLY = "0 0 1 1 *";

process.env.TZ = "Asia/Tokyo";

/** Runs a synchronous function as a process whose clock is off by `offsetMs` would. */
function withClock<T>(offsetMs: number, run: () => T): T {
  const { now } = Date;
  Date.now = () => now() + offsetMs;
  try {
    return run();
  } finally {
    Date.now = now;
  }
}

/** `schedule` reads the clock before its first `await`. */
function scheduleWithClock(shop: ReturningStore, offsetMs: number, queue: string, pattern: string): Promise<unknown> {
  return shop.transaction((t) => withClock(offsetMs, () => schedule(t, checkSchedule(queue, pattern))));
}

/** Writes a schedule as earlier releases store it. */
function storePlan(shop: ReturningStore, queue: string, timeZone: string, dueAt: number): Promise<unknown> {
  const row = { attempt: 0, sentAt: dueAt, dueAt };
  return shop.transaction((t) => {
    t.put(hiddenKey(["schedule", queue]), { pattern: YEARLY, timeZone, dueAt });
    t.put(waitingKey(queue, SCHEDULE, row), row);
  });
}

async function pollIds(shop: ReturningStore, queue: string): Promise<string[]> {
  const ids: string[] = [];
  await shop.queue(queue).drain(({ id }) => void ids.push(id));
  return ids;
}

async function nextTimeOf(shop: ReturningStore, queue: string): Promise<string> {
  const plan = (await jobsOf(shop, queue, 10)).find(({ state }) => state === "scheduled");
  return new Date(plan?.dueAt ?? 0).toISOString();
}

const NEXT_NEW_YEAR = `${new Date().getUTCFullYear() + 1}-01-01T00:00:00.000Z`;
const PAST = "2020-01-01T00:00:00.000Z";

const ids: Tried = async (t, [shop]) => {
  const longest = "q".repeat(64);
  for (const queue of ["sales", longest]) await storePlan(shop, queue, "UTC", Date.parse(PAST));
  const [sales = ""] = await pollIds(shop, "sales");
  const [other = ""] = await pollIds(shop, longest);
  t.not(sales, other, "two schedules with the same time have different ids");
  t.ok(other.length <= 128);
  t.equal(new Date(other).toISOString(), PAST, "the id still parses as its time");
};

const zones: Tried = async (t, [shop]) => {
  for (const timeZone of ["", null]) {
    await shop.schedule("zoned", YEARLY, { timeZone: timeZone as string });
    t.equal(await nextTimeOf(shop, "zoned"), NEXT_NEW_YEAR, `${JSON.stringify(timeZone)} means UTC`);
  }
  await t.rejects(shop.schedule("zoned", YEARLY, { timeZone: 9 as never }), { code: "invalid", message: /timeZone/ });
  await storePlan(shop, "stored", "", Date.parse(PAST));
  await pollIds(shop, "stored");
  t.equal(await nextTimeOf(shop, "stored"), NEXT_NEW_YEAR, "so does an empty zone that is already stored");
};

const clockAhead: Tried = async (t, [shop]) => {
  await scheduleWithClock(shop, 800 * DAY_MS, "reset", YEARLY);
  await shop.schedule("reset", YEARLY);
  t.equal(await nextTimeOf(shop, "reset"), NEXT_NEW_YEAR, "schedule() replaces the time");

  await scheduleWithClock(shop, DAY_MS, "ticks", EVERY_SECOND);
  const sentAt = performance.now();
  const delayedAt = Date.now() + DAY_MS;
  const row = { attempt: 0, sentAt: delayedAt, delayedAt, dueAt: delayedAt + 500, data: "delayed" };
  // A job table takes its times from the database, so only a job that is a key can have a wrong one.
  if (t.fullname.includes("PostgreSQL")) await shop.send("ticks", "delayed", { delayMs: 500 });
  else await shop.put(waitingKey("ticks", "delayed", row), row);
  await shop.send("ticks", "tomorrow", { at: Date.now() + DAY_MS });
  const seen = new Map<unknown, number[]>();
  const worker = shop.work("ticks", ({ data }) => seen.set(data, [...(seen.get(data) ?? []), performance.now()]));
  await until("a worker continues the schedule", () => (seen.get(null)?.length ?? 0) >= 2 && seen.has("delayed"));
  await worker.close();
  t.ok((seen.get("delayed")?.[0] ?? 0) - sentAt >= 500, "a delayed job runs after its delay");
  t.notOk(seen.has("tomorrow"), "a time that the application has given is kept");
};

const clockBehind: Tried = async (t, [shop]) => {
  await shop.schedule("bills", YEARLY);
  await scheduleWithClock(shop, -800 * DAY_MS, "bills", YEARLY);
  t.same(await pollIds(shop, "bills"), [], "no job is sent for a time long past");
  t.equal(await nextTimeOf(shop, "bills"), NEXT_NEW_YEAR);
};

everywhere(t, "stored times", async (t, programs) => {
  await t.test("ids of scheduled jobs", (t) => ids(t, programs));
  await t.test("empty time zones", (t) => zones(t, programs));
  await t.test("a clock that was ahead", (t) => clockAhead(t, programs));
  await t.test("a clock that was behind", (t) => clockBehind(t, programs));
});
