/** Deadlines: the caller gets the result of the work or a timeout, and no timer is left behind. */

import { Deadline, ServiceTime, TIMED_OUT, within, withinOrThrow } from "../../../runtime/async/deadline.js";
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

t.test("work may wait until a tenth of its time is left, or twice as much as it takes", async (t) => {
  let now = 0;
  const clock = { now: () => now };
  const [short, long] = [new Deadline(1000, clock), new Deadline(HOUR_MS, clock)];
  now = 200;
  t.same([short.leftMs, short.patienceMs(), short.patienceMs(150)], [800, 700, 500]);
  t.equal(short.patienceMs(HOUR_MS), 300, "it may always wait for half of its time");
  t.equal(long.leftMs - long.patienceMs(), 500, "a long deadline loses only half a second");
});

t.test("one slow request does not change the service time, and two do", async (t) => {
  const service = new ServiceTime();
  const after = (tookMs: number) => {
    service.note(tookMs);
    return service.ms;
  };
  t.same([5, 5, 3000, 5, 200, 300].map(after), [0, 5, 5, 5, 5, 200]);
});

t.test("repeated waits add one reaction to a promise that hangs, and the last waits get its result", async (t) => {
  for (const end of ["resolve", "reject"] as const) {
    const work = deferred<string>();
    const reactions = t.capture(work.promise, "then", work.promise.then);
    for (let round = 0; round < 20; round += 1) await within(0, work.promise);
    t.equal(reactions().length, 1);
    const wait = (): Promise<unknown> => within(HOUR_MS, work.promise).catch((error: unknown) => error);
    const waits = [wait(), wait()];
    work[end](end);
    t.same([...(await Promise.all(waits)), await wait()], [end, end, end]);
  }
});
