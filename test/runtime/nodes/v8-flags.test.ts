/** A flag of V8 applies to the whole process, so a library must leave the flags to the application. */

import { syncBuiltinESMExports } from "node:module";
import v8 from "node:v8";
import { open } from "../../fixture.js";
import { t } from "../../tap.js";

t.test("starting nodes in threads sets no flag", async (t) => {
  const { setFlagsFromString } = v8;
  const flags: string[] = [];
  v8.setFlagsFromString = (flag) => void flags.push(flag);
  syncBuiltinESMExports();
  t.teardown(() => {
    v8.setFlagsFromString = setFlagsFromString;
    syncBuiltinESMExports();
  });
  await using cluster = await open({ temporary: true, replicas: 1 });
  t.match(await cluster.put("a", 1), { outcome: "committed" });
  t.same(flags, []);
});
