/** Runs a script while it arrives, piece by piece. */

import { TIMED_OUT, within } from "../../runtime/async/deadline.js";
import { EXIT } from "../terminal/exit.js";
import { Problem } from "../terminal/problem.js";
import { pieces } from "./parsing/pieces.js";
import type { Printer } from "./printer.js";
import type { Runner } from "./runner.js";

export type ScriptOptions = {
  /** The name in errors: `orders.txt:3`. Without one they show the statement alone. */
  name?: string;
  keepGoing: boolean;
  /** Whether another script follows, which a failure skips too. */
  hasSequel?: boolean;
};

/** The writer of a pipe may wait for our exit, so the look at its next line must not block. */
const NEXT_LINE_MS = 200;
const SKIPPED = "(skipped the rest of the input. To keep going after a failure, add --continue)";

/** Returns the exit code of the first failure or, with `keepGoing`, the worst one. */
export async function runLines(
  source: AsyncIterable<Uint8Array | string>,
  runner: Runner,
  printer: Printer,
  { name, keepGoing, hasSequel = false }: ScriptOptions,
): Promise<number> {
  let worst: number = EXIT.done;
  let place: string | undefined;
  const typed = (text: string) => ({ text, ...(place !== undefined && { place }) });
  const input = pieces(source)[Symbol.asyncIterator]();
  for (let next = await input.next(); !next.done; next = await input.next()) {
    const { line, text, problem, statements } = next.value;
    place = name === undefined ? undefined : `${name}:${line}`;
    const { code, quit } = problem
      ? runner.refuse(problem, typed(text))
      : await runner.runAll(statements, keepGoing, place);
    worst = Math.max(worst, code);
    if (quit) break;
    if (code === EXIT.done || keepGoing) continue;
    if (!printer.view.json && (hasSequel || (await hasMore(input)))) printer.say(SKIPPED);
    return worst;
  }
  if (runner.session.pending === undefined) return worst;
  // With --continue, the next file must neither commit this transaction nor run the rest of it as single writes.
  runner.session.skip(false);
  const message = "the input ended inside an open transaction, which was rolled back. End it with `commit`";
  printer.fail(new Problem(message), typed(""));
  return Math.max(worst, EXIT.usage);
}

async function hasMore(input: AsyncIterator<unknown>): Promise<boolean> {
  const next = await within(NEXT_LINE_MS, input.next()).catch(() => undefined);
  return next === TIMED_OUT || next?.done !== true;
}
