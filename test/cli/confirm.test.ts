/** A question at the terminal counts Ctrl-C and Ctrl-D as a no. */

import { spawnSync } from "node:child_process";
import { t } from "../tap.js";

const SOURCE = `import { confirm } from ${JSON.stringify(new URL("../../cli/terminal/confirm.js", import.meta.url).href)};
process.stdin.isTTY = process.stderr.isTTY = true;
process.stdout.write(String(await confirm("Delete?")));`;

t.test("only a yes confirms", async (t) => {
  for (const [input, stdout] of Object.entries({ "y\r": "true", "\x03": "false", "\x04": "false" })) {
    const child = spawnSync(process.execPath, ["--input-type=module", "-e", SOURCE], { input, encoding: "utf8" });
    t.match(child, { status: 0, stdout }, JSON.stringify(input));
  }
});
