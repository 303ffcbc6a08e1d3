/** An initialization runs once, and runs again after a failure or a reset. */

import { Lazy } from "../../../runtime/async/lazy.js";
import { t } from "../../tap.js";

t.test("a result is shared, and a failure is not kept", async (t) => {
  let runs = 0;
  const lazy = new Lazy(async () => {
    runs += 1;
    if (runs === 1) throw new Error("unavailable");
    return runs;
  });
  t.equal(lazy.current, undefined, "nothing runs before the first use");
  await t.rejects(lazy.get(), { message: "unavailable" });
  t.equal(lazy.current, undefined);
  t.same(await Promise.all([lazy.get(), lazy.get(), lazy.current]), [2, 2, 2]);
  t.equal(await lazy.get(), 2);
  lazy.reset();
  t.equal(await lazy.get(), 3);
});
