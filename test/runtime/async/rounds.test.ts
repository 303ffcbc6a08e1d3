/** Work in the background: no wake-up is lost, and never do two rounds run at once. */

import { until } from "../../../cli/terminal/polling.js";
import { Rounds } from "../../../runtime/async/background-loop.js";
import { t } from "../../tap.js";

const HOUR_MS = 3_600_000;

t.test("a wake-up that comes while a round runs leads to another one", async (t) => {
  const ends: (() => void)[] = [];
  const rounds = new Rounds(() => new Promise((resolve) => ends.push(() => resolve(undefined))));
  rounds.wake(0);
  await until("the first round runs", () => ends.length === 1);
  for (let wakes = 0; wakes < 3; wakes += 1) rounds.wake(0);
  await new Promise((resolve) => setTimeout(resolve, 20));
  t.equal(ends.length, 1, "one at a time");
  ends[0]?.();
  await until("there is a second one", () => ends.length === 2);
  ends[1]?.();
  await new Promise((resolve) => setTimeout(resolve, 20));
  t.equal(ends.length, 2, "one for all three, and then it rests");
  await rounds.close();
});

t.test("the earliest wake-up counts, whoever wanted it", async (t) => {
  let count = 0;
  const rounds = new Rounds(async () => {
    count += 1;
    return count < 3 ? 0 : HOUR_MS;
  });
  rounds.wake(HOUR_MS);
  rounds.wake(0);
  rounds.wake(HOUR_MS);
  await until("it has wanted two more rounds itself", () => count === 3);
  rounds.wake(0);
  await until("a wake-up comes before what it waits for", () => count === 4);
  await rounds.close();
  rounds.wake(0);
  await new Promise((resolve) => setTimeout(resolve, 20));
  t.equal(count, 4, "it is closed");
});
