/** The time axis of a job's timeline. */

import { timeAxisOf } from "../../../cli/diagram/time-axis.js";
import { t } from "../../tap.js";

const DAY = 86_400_000;

function percentsOf(times: readonly number[]): number[] {
  const { shareAt } = timeAxisOf(times);
  return times.map((at) => Math.round(100 * shareAt(at)));
}

t.test("similar intervals keep their proportions", async (t) => {
  t.same(percentsOf([0, 10_000, 40_000, 100_000]), [0, 10, 40, 100]);
  t.same(percentsOf([5, 5]), [0, 0]);
  t.same(timeAxisOf([0, DAY]).folds, [], "there is nothing to make room for");
});

t.test("long waits are folded, and the steps around them keep their proportions", async (t) => {
  t.same(percentsOf([0, 300, 300 + DAY, 400 + DAY]), [0, 60, 80, 100]);
  t.same(percentsOf([0, 200, 60_200, 60_400, 60_400 + DAY]), [0, 40, 50, 90, 100]);
  t.same(timeAxisOf([0, 300, 300 + DAY]).folds, [{ from: 300, to: 300 + DAY }]);
});
