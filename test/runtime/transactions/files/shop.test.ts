/** The example of the page on files, killed again and again: orders and invoices always agree. */

import { setTimeout as sleep } from "node:timers/promises";
import { runChild } from "../../../crash/kill-loop.js";
import { rounds } from "../../../sample.js";
import { t } from "../../../tap.js";

const PROGRAM = new URL("../../../examples/invoices.js", import.meta.url);
const KILLS = rounds(3, 10);

t.test("killed between any two steps, it is right every time", async (t) => {
  const cwd = t.testdir();
  let sold = 0;
  for (let kill = 0; kill < KILLS; kill += 1) {
    const { lines } = await runChild<string>(PROGRAM, [], {
      cwd,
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
