/** The shop of the page on files, as it stands there, killed again and again: orders and invoices always agree. */

import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { runChild } from "../../../crash/kill-loop.js";
import { rounds } from "../../../sample.js";
import { t } from "../../../tap.js";

const ROOT = new URL("../../../../../", import.meta.url).pathname;
const KILLS = rounds(3, 10);

t.test("killed between any two steps, it is right every time", async (t) => {
  const program = install(t.testdir());
  let sold = 0;
  for (let kill = 0; kill < KILLS; kill += 1) {
    const { lines } = await runChild<string>(pathToFileURL(program), [], {
      cwd: join(program, ".."),
      parse: String,
      killWhen: (lines) => lines.length === 3,
      killDelay: () => sleep(Math.random() * 150),
    });
    const [found = "", ...sales] = lines;
    const [, orders, invoices] = /^(\d+) orders, (\d+) invoices: right$/.exec(found) ?? [];
    t.equal(orders, invoices, found);
    t.ok(Number(orders) >= sold, "what was sold stays sold");
    sold = Number(orders) + sales.length;
  }
});

/** The program in a folder where it finds the package. */
function install(folder: string): string {
  const text = readFileSync(join(ROOT, "docs", "guides", "files.md"), "utf8");
  const [, code = ""] = /```js\n(.*?)```/s.exec(text) ?? [];
  mkdirSync(join(folder, "node_modules"));
  symlinkSync(ROOT, join(folder, "node_modules", "ayes"));
  const program = join(folder, "shop.mjs");
  writeFileSync(program, code);
  return program;
}
