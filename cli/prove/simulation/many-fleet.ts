/** Runs many seeds in a piscina worker for each processor, with a bar. */

import { availableParallelism } from "node:os";
import { Piscina } from "piscina";
import { childEnvironment, childFlags } from "../../../runtime/support/child-programs.js";
import { programOf } from "../../../runtime/support/entry-files.js";
import { leftText, showBar } from "../../terminal/progress.js";
import { add, noTotals, type Seeds, type Totals } from "./many-worker.js";

/** Small enough that the bar moves and that a stop comes soon. */
const SEEDS_AT_ONCE = 25;

/** Runs all seeds, or those that were done when `stopped` began to say so. */
export async function runSwarm({ first, count, ...kind }: Seeds, stopped: () => boolean): Promise<Totals> {
  const workers = Math.min(availableParallelism(), Math.ceil(count / SEEDS_AT_ONCE));
  const pool = new Piscina({
    filename: programOf(new URL("./many-worker.js", import.meta.url)).href,
    name: "runSeeds",
    minThreads: workers,
    maxThreads: workers,
    // The default would stop a worker's event loop while it waits for its next task.
    atomics: "disabled",
    execArgv: childFlags(),
    env: childEnvironment(),
  });
  const totals = noTotals();
  const format = "{bar} {value}/{total} runs  {turns} turns  {violations} violations  {left}";
  const begunAt = performance.now();
  const hide = showBar(format, () => ({
    done: totals.runs,
    of: count,
    turns: totals.turns,
    violations: totals.violations.length,
    left: leftText((((performance.now() - begunAt) / 1000) * (count - totals.runs)) / totals.runs),
  }));
  let next = first;
  const work = async () => {
    while (next < first + count && !stopped()) {
      const share: Seeds = { first: next, count: Math.min(SEEDS_AT_ONCE, first + count - next), ...kind };
      next += share.count;
      add(totals, await pool.run(share));
    }
  };
  try {
    await Promise.all(Array.from({ length: workers }, work));
  } finally {
    hide();
    await pool.destroy();
  }
  totals.violations.sort((left, right) => left.seed - right.seed);
  return totals;
}
