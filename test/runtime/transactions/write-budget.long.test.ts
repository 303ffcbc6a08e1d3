/** The writes that wait in a process take at most a quarter of its heap. */

import { runChild } from "../../crash/kill-loop.js";
import { t } from "../../tap.js";

const PROGRAM = new URL("./write-budget-program.js", import.meta.url);

t.test("writes beyond the budget are refused, and the process lives", async (t) => {
  const env = { NODE_OPTIONS: "--max-old-space-size=160 --max-semi-space-size=4" };
  const { code, lines } = await runChild<{ kind: string; committed: number; stored: number }>(PROGRAM, [], { env });
  t.same([code, lines.length], [0, 8]);
  for (const line of lines) {
    // An earlier call with the same id may have committed.
    const ends = line.kind === "named" ? ["committed", "unknown overloaded"] : ["aborted overloaded", "committed"];
    t.match(line, { ends, stored: line.committed, later: true }, line.kind);
  }
});
