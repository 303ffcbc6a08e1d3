/** Listings on a terminal with colours: the header is dimmed, and the data cannot send escape sequences. */

import { execFile, spawnSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { serve } from "../../../cli/commands/serving.js";
import { open } from "../../../cli/terminal/engine.js";
import { onTerminal, userIn } from "../../documents/console.js";
import { skipWithout } from "../../requirements.js";
import { temporaryFolder } from "../../storage/folder.js";
import { t } from "../../tap.js";

const RED = "\u001b[31m";
const skip = skipWithout("script", spawnSync("script", ["--version"]).status === 0);

t.test("ayes jobs and ayes folder list", { skip }, async (t) => {
  const folder = temporaryFolder(t);
  const cluster = await open({ temporary: true, replicas: 1 });
  const serving = await serve(cluster, { port: 0, chaos: false });
  t.teardown(async () => {
    await serving.close();
    await cluster.close();
  });
  await cluster.send("mails", 1);
  mkdirSync(join(folder, `site${RED}`));
  await cluster.folders.attach("site", join(folder, `site${RED}`));
  const env = { ...userIn(folder), NO_COLOR: "", TERM: "xterm", AYES_URL: serving.url };
  for (const [command, header] of [
    ["jobs", "QUEUE"],
    ["jobs list mails", "ID"],
    ["folder list", "NAME"],
  ]) {
    writeFileSync(join(folder, "typed"), `stty cols 200; ayes ${command}`);
    const [program = "", ...words] = onTerminal("typed");
    const { stdout } = await promisify(execFile)(program, words, { cwd: folder, env });
    t.ok(stdout.startsWith(`\u001b[2m${header}\u001b[22m`), `${command}: ${JSON.stringify(stdout)}`);
    t.notOk(stdout.includes(RED), "the name of the folder is escaped");
  }
});
