/** A flag of V8 applies to the whole process, so a library must leave the flags to the application. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { syncBuiltinESMExports } from "node:module";
import v8 from "node:v8";
import { MAIN } from "../../cli/ayes.js";
import { open } from "../../fixture.js";
import { temporaryFolder } from "../../storage/folder.js";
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

t.test("a server limits the growth of its heaps", async (t) => {
  const spy = "import v8 from 'node:v8'; v8.setFlagsFromString = console.log;";
  const words = [MAIN, "up", "--data", temporaryFolder(t), "--replicas", "1", "--port", "0", "--quiet"];
  const server = spawn(process.execPath, ["--import", `data:text/javascript,${spy}`, ...words]);
  const [first] = await once(server.stdout, "data");
  server.kill();
  await once(server, "exit");
  t.match(String(first), /^--heap-growing-percent=\d+$/m);
});
