/** A program may end by `process.exit` with its cluster open: it ends, by its own code, and leaves no harm behind. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { PATIENCE_MS } from "../../../cli/terminal/polling.js";
import { open } from "../../fixture.js";
import { rounds } from "../../sample.js";
import { temporaryFolder } from "../../storage/folder.js";
import { t } from "../../tap.js";

const LEAVER = fileURLToPath(new URL("./leaver.js", import.meta.url));
/** Without the guard, about every second round would hang. Seven rounds miss that in fewer than one of a hundred runs. */
const ROUNDS = rounds(7, 20);

t.test("it ends in the middle of its writes", async (t) => {
  const folder = temporaryFolder(t);
  const { NODE_OPTIONS: _, ...env } = process.env;
  for (let round = 0; round < ROUNDS; round += 1) {
    const child = spawn(process.execPath, [LEAVER, join(folder, "data")], {
      env,
      timeout: PATIENCE_MS,
      killSignal: "SIGKILL",
      stdio: ["ignore", "pipe", "inherit"],
    });
    t.teardown(() => child.kill("SIGKILL"));
    const [said, [code]] = await Promise.all([text(child.stdout), once(child, "exit")]);
    t.equal(code, 7, "the program exits by itself");
    t.match(said, /^\/.*ayes-/);
    t.notOk(existsSync(said.trim()), "a temporary cluster is gone with its program");
  }
  await using cluster = await open({ data: join(folder, "data") });
  t.equal((await cluster.get("before")).value, 1, "what was acknowledged is there");
  t.equal((await cluster.verify()).whole, true);
});
