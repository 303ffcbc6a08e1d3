/** The time of the day jumps: what is waited for goes on, and what is kept or shown goes by the new time. */

import { poll, until } from "../../../cli/terminal/polling.js";
import { dateBy, PausableClock, SystemClock } from "../../../runtime/nodes/clock.js";
import { open } from "../../fixture.js";
import { type Test, t } from "../../tap.js";

const HOUR = 60 * 60 * 1000;

/** Sets the time of the day of this program, as a person would set that of the machine. */
function stepBy(t: Test, byMs: number): void {
  const { now } = Date;
  Date.now = () => now() + byMs;
  t.teardown(() => {
    Date.now = now;
  });
}

t.test("the clock for deadlines only runs forward", async (t) => {
  const clock = new PausableClock(new SystemClock());
  const before = clock.now();
  t.equal(clock.stepMs, 0);
  for (const byMs of [24 * HOUR, -HOUR]) {
    await t.test(`a step by ${byMs} ms`, async (t) => {
      stepBy(t, byMs);
      const passedMs = clock.now() - before;
      t.ok(passedMs >= 0 && passedMs < HOUR / 2);
      const [earliest, date, latest] = [Date.now(), dateBy(clock), Date.now()];
      t.ok(date > earliest - 1000 && date < latest + 1000);
    });
  }
});

for (const [name, byMs] of Object.entries({ "a day forward": 24 * HOUR, "an hour back": -HOUR })) {
  t.test(`a cluster whose clock is set ${name}`, async (t) => {
    const cluster = await open({ temporary: true, replicas: 1, aborts: "throw" });
    t.teardown(() => cluster.close());
    await cluster.put("before", 1, { ttlMs: 2 * HOUR });
    stepBy(t, byMs);
    await cluster.put("session", "ann", { ttlMs: 2 * HOUR });
    t.equal((await cluster.get("session")).value, "ann");
    const isOver = async () => (await cluster.get("before")).value === undefined;
    if (byMs > 0) await until("what was to end by now has ended", isOver);
    else t.notOk(await isOver());
    await cluster.transaction(async (tx) => tx.put("sum", (await tx.get<number>("sum")).value ?? 1));
    // The removal of the expired key is a transaction too, and can be under way.
    const { inDoubt } = await poll(cluster.status, (status) => status.inDoubt.length === 0);
    t.same(inDoubt, []);
  });
}
