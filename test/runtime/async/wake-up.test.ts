/** Sleeps that end early. A lost wake-up would leave these tests waiting for an hour. */

import { setImmediate as nextTurn } from "node:timers/promises";
import { Bell, sleepUnlessAborted, Waiters } from "../../../runtime/async/wake-up.js";
import { t } from "../../tap.js";

const HOUR_MS = 3_600_000;

function isPending(promise: Promise<unknown>): Promise<boolean> {
  return Promise.race([promise.then(() => false), nextTurn(true)]);
}

t.test("a wake-up ends all current waits, and no later one", async (t) => {
  const waiters = new Waiters();
  waiters.wakeAll();
  const waits = [waiters.wait(), waiters.wait(HOUR_MS)];
  t.ok(await isPending(Promise.race(waits)));
  await waiters.wait(1);
  t.equal(waiters.size, 2, "a wait that timed out is forgotten");
  waiters.wakeAll();
  await Promise.all(waits);
  t.equal(waiters.size, 0);
});

t.test("rings while the loop is awake count for one sleep", async (t) => {
  const bell = new Bell();
  bell.ring();
  bell.ring();
  await bell.wait(HOUR_MS);
  const second = bell.wait(HOUR_MS);
  t.ok(await isPending(second));
  bell.ring();
  await second;
});

t.test("an abort ends a sleep without an error, also if it came first", async (t) => {
  const stop = new AbortController();
  const sleeping = sleepUnlessAborted(HOUR_MS, stop.signal);
  t.ok(await isPending(sleeping));
  stop.abort();
  await sleeping;
  await sleepUnlessAborted(HOUR_MS, stop.signal);
});
