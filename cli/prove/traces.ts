/** Makes traces, which can be played, of what an instrument has seen. */

import type { JournalLine } from "../../runtime/api/cluster/journal.js";
import type { Life, Trace } from "../../runtime/api/cluster/tracing.js";
import { cutLine, splitByTransaction } from "../../runtime/nodes/instrumentation/trace-filter.js";

const AFTERMATH_MS = 100;

export type Seen = { lines: JournalLine[]; lives: Life[] };

/** One for each transaction, in the order in which they began. */
export function tracesIn({ lines, lives }: Seen, nodes: readonly string[]): Trace[] {
  const stepsOf = new Map<string, JournalLine[]>();
  for (const [txn, part] of lines.flatMap((line) => [...splitByTransaction(line)])) {
    stepsOf.getOrInsert(txn, []).push(cutLine(part));
  }
  return [...stepsOf].map(([txn, steps]): Trace => {
    const [begins, ends] = [steps[0]?.at ?? 0, steps.at(-1)?.at ?? 0];
    // A crash right after the last turn may be why it was the last.
    const own = lives.filter(({ at }) => begins <= at && at <= ends + AFTERMATH_MS);
    return { txn, source: "journal", nodes, steps, lives: own };
  });
}
