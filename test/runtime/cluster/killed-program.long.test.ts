/** A program that is killed under load: its nodes end in silence, and the folder can be opened again. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { open } from "../../fixture.js";
import { temporaryFolder } from "../../storage/folder.js";
import { t } from "../../tap.js";

const CLIENT = new URL("../../../runtime/client.js", import.meta.url).href;
/** Tracing has its nodes tell much: some of it is on its way when nobody hears it any more. */
const PROGRAM = `const { open } = await import(${JSON.stringify(CLIENT)});
  const cluster = await open({ data: process.argv[1], hosts: "processes", trace: true });
  const write = async () => { for (;;) await cluster.put("k" + Math.random(), "x".repeat(1000)); };
  for (let client = 0; client < 64; client += 1) void write();
  await cluster.put("written", true);
  setTimeout(() => process.kill(process.pid, "SIGKILL"), 500);`;

t.test("its nodes complain of nothing", async (t) => {
  const data = join(temporaryFolder(t), "data");
  for (const round of [1, 2, 3]) {
    const child = spawn(process.execPath, ["--input-type=module", "-e", PROGRAM, data], {
      env: {},
      stdio: ["ignore", "ignore", "pipe"],
    });
    const said = text(child.stderr);
    t.same(await once(child, "exit"), [null, "SIGKILL"]);
    // The pipe ends when the last node has.
    t.equal(await said, "", `round ${round}`);
  }
  const cluster = await open({ data });
  t.match(await cluster.get("written"), { value: true });
  await cluster.close();
});
