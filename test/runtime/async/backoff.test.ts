/** Exponential backoff. */

import { backoffMs } from "../../../runtime/async/backoff.js";
import { t } from "../../tap.js";

t.test("the delay doubles up to the maximum, and stays there after any number of failures", async (t) => {
  const delays = [1, 2, 3, 4, 5, 5000].map((failures) => backoffMs({ firstMs: 50, maxMs: 500 }, failures));
  t.same(delays, [50, 100, 200, 400, 500, 500]);
});
