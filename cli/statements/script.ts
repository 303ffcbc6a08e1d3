/** Runs a script while it arrives, piece by piece. */

import { EXIT } from "../terminal/exit.js";
import { Problem } from "../terminal/problem.js";
import { pieces } from "./parsing/pieces.js";
import type { Printer } from "./printer.js";
import type { Runner } from "./runner.js";

export type ScriptOptions = {
  /** The name in errors: `orders.txt:3`. Without one they show the statement alone. */
  name?: string;
  keepGoing: boolean;
};

/** Returns the exit code of the first failure or, with `keepGoing`, the worst one. */
export async function runLines(
  source: AsyncIterable<Uint8Array | string>,
  runner: Runner,
  printer: Printer,
  { name, keepGoing }: ScriptOptions,
): Promise<number> {
  let worst: number = EXIT.done;
  let place: string | undefined;
  const typed = (text: string) => ({ text, ...(place !== undefined && { place }) });
  for await (const { line, text, problem, statements } of pieces(source)) {
    place = name === undefined ? undefined : `${name}:${line}`;
    const { code, quit } = problem
      ? runner.refuse(problem, typed(text))
      : await runner.runAll(statements, keepGoing, place);
    worst = Math.max(worst, code);
    if (quit || (code !== EXIT.done && !keepGoing)) return worst;
  }
  if (runner.session.pending === undefined) return worst;
  const message = "the input ended inside an open transaction, which was rolled back. End it with `commit`";
  printer.fail(new Problem(message), typed(""));
  return Math.max(worst, EXIT.usage);
}
