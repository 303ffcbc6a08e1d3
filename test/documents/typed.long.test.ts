/** Pages for operators, typed line by line into a shell: it prints what the page says. */

import { spawnSync } from "node:child_process";
import { realpathSync } from "node:fs";
import { freePorts } from "../contract/ports.js";
import { skipWithout } from "../requirements.js";
import { temporaryFolder } from "../storage/folder.js";
import { t } from "../tap.js";
import { commandsIn, isAsSaid, typeAll } from "./console.js";
import { textOf } from "./pages.js";

const missing = ["script", "curl"].filter((name) => spawnSync("sh", ["-c", `command -v ${name}`]).status !== 0);

// Elsewhere `script` takes other words.
const skip = process.platform === "linux" ? skipWithout(missing.join(" or "), missing.length === 0) : "needs Linux";

t.test("what was measured is another number each time, whole or not; all else is as the page says", async (t) => {
  for (const [said, printed] of [
    ["n1  up  0.36", "n1  up  24"],
    ["n1  up  0.36", "n1  up  24.10"],
    ["a flush takes 0.28 ms", "a flush takes 3 ms"],
    ["22 GiB are free", "2.5 GiB are free"],
  ] as const) {
    t.ok(isAsSaid([said], [printed]), printed);
  }
  for (const [said, printed] of [
    ["n1  up  0.36", "n1  up  -"],
    ["n1  up  0.36", "n1  down  0.36"],
    ["2 keys", "3 keys"],
  ] as const) {
    t.notOk(isAsSaid([said], [printed]), printed);
  }
});

t.test("running a server, backing it up and upgrading it", { skip }, async (t) => {
  const folder = realpathSync(temporaryFolder(t));
  const page = ["server", "backup", "upgrades"]
    .map((name) => textOf(`docs/operations/${name}.md`))
    .join("\n")
    .replaceAll("7411", String((await freePorts(1))[0]))
    .replaceAll("/srv/ayes", folder);
  const commands = commandsIn(page);
  t.ok(commands.length > 0);
  const printed = typeAll(folder, commands);
  for (const [index, { command, printed: said }] of commands.entries()) {
    if (isAsSaid(said, printed[index] ?? [])) t.pass(command);
    else t.same(printed[index], said, command);
  }
});
