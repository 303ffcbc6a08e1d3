/** The log behind `rateLimit`, compared with the exact times of the claims. */

import { ClaimLog } from "../../../../../runtime/addons/jobs/tables/rate-limit.js";
import { t } from "../../../../tap.js";

t.test("no window has more claims than the limit, little of the limit is lost, and the log stays small", async (t) => {
  const limit = { max: 500, perMs: 10_000 };
  const times: number[] = [];
  let text: string | undefined;
  let longest = 0;
  const start = 1_700_000_000_000;
  for (let now = start; now < start + 5 * limit.perMs; now += 21) {
    // Another worker has a shorter window, and must not trim the log.
    const own = now % 2 === 0 ? limit : { max: 1, perMs: 10 };
    const log = new ClaimLog(text, own, now);
    if (log.room > 0 !== (log.waitMs === 0)) throw new Error(`room and waitMs disagree at ${now}`);
    const claims = own === limit ? Math.min(5, log.room) : 0;
    for (let count = 0; count < claims; count += 1) times.push(now);
    text = log.add(claims);
    longest = Math.max(longest, text.length);
  }
  t.ok(times.slice(limit.max).every((at, index) => at - (times[index] ?? 0) > limit.perMs));
  t.ok(times.length >= 0.95 * 5 * limit.max, `${times.length} claims`);
  t.ok(longest < 10_000, `${longest} characters`);
});
