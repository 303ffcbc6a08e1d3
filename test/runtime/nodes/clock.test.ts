/** The system clock has one alarm, which can be postponed, brought forward and cancelled. */

import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../cli/terminal/polling.js";
import { SystemClock } from "../../../runtime/nodes/clock.js";
import { t } from "../../tap.js";

const HOUR = 60 * 60 * 1000;

/** The delays of alarms that are set one after the other, and the indexes of the alarms that ring. */
const CASES: readonly [name: string, delays: (number | undefined)[], expected: number[]][] = [
  ["postponed a little", [1, 10, 20], [2]],
  ["postponed by an hour", [1, HOUR], []],
  ["brought forward", [HOUR, 1], [1]],
  ["postponed, and then brought forward", [1, HOUR, 20], [2]],
  ["cancelled", [1, 10, undefined], []],
  ["cancelled, and then set again", [1, undefined, 20], [2]],
];

for (const [name, delays, expected] of CASES) {
  t.test(`an alarm that is ${name}`, async (t) => {
    const clock = new SystemClock();
    t.teardown(() => clock.alarm(undefined, () => undefined));
    const rung: number[] = [];
    for (const [index, ms] of delays.entries()) clock.alarm(ms && clock.now() + ms, () => rung.push(index));
    await until("the alarm rings", async () => rung.length >= expected.length);
    await sleep(50);
    t.same(rung, expected);
  });
}
