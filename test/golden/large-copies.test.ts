/** A conversation whose values are too large for a file. */

import { t } from "../tap.js";
import { play } from "./script.js";

t.test("writes continue while a replica gets several pages of the changes that it has missed", async (t) => {
  const missed = [1, 2, 3, 4].map((n) => `begin t${n} put a ${"x".repeat(600_000)}`);
  const untilChanges = ["join", "offer", "want", "rows", "want", "offer", "want"].map((kind) => `deliver ${kind}`);
  const commands = ["protocol 3pc", "up-set n1 n2", "deliver", "ask-at n1", "crash n2", ...missed, "restart n2"];
  const script = [...commands, ...untilChanges, "begin t5 put b 1", "deliver", "members n2"];
  const heard = play(script.map((command) => `> ${command}\n`).join("")).replaceAll(/x{100,}/g, "");
  t.match(heard, /> past .*\n> begin t5 put b 1\n.*outcome t5 committed/);
  t.match(heard, /> members n2\n +n1 n2, n1 leads/);
});
