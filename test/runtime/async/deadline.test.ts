/** Deadlines: the caller gets the result of the work or a timeout, and no timer is left behind. */

import { TIMED_OUT, within, withinOrThrow } from "../../../runtime/async/deadline.js";
import { deferred } from "../../../runtime/async/deferred.js";
import { t } from "../../tap.js";

const HOUR_MS = 3_600_000;
const never = new Promise<never>(() => undefined);

/** The timers that keep the process alive. */
function timers(): number {
  return process.getActiveResourcesInfo().filter((kind) => kind === "Timeout").length;
}

t.test("work that ends in time gives its value or its error, and clears the timer", async (t) => {
  const before = timers();
  t.equal(await within(HOUR_MS, Promise.resolve(7)), 7);
  t.equal(await withinOrThrow(HOUR_MS, Promise.resolve(7), () => new Error("late")), 7);
  t.equal(await within(HOUR_MS, Promise.reject("failed")).catch((error: unknown) => error), "failed");
  t.equal(timers(), before);
});

t.test("work that does not end times out, also when the deadline has passed already", async (t) => {
  t.equal(await within(1, never), TIMED_OUT);
  t.equal(await within(-5, never), TIMED_OUT);
  await t.rejects(
    withinOrThrow(1, never, () => new Error("late")),
    { message: "late" },
  );
});

t.test("only a wait without `ref: false` keeps the process alive", async (t) => {
  const work = deferred();
  const before = timers();
  const background = within(HOUR_MS, work.promise, { ref: false });
  t.equal(timers(), before);
  const foreground = within(HOUR_MS, work.promise);
  t.equal(timers(), before + 1);
  work.resolve();
  await Promise.all([background, foreground]);
});
