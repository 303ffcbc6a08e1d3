/** Refuses a line that may do other than was meant, unless a person confirms it. */

import type { Confirm } from "../terminal/confirm.js";
import { Problem } from "../terminal/problem.js";
import { harmless } from "../terminal/view.js";
import type { Statement } from "./statement.js";

export const READS: readonly string[] = ["get", "read", "scan"] satisfies Statement["kind"][];

/** Without `confirm`, nobody can be asked. A deletion by prefix asks when it runs, because it counts its keys first. */
export async function refusalOf(statements: readonly Statement[], confirm?: Confirm): Promise<Problem | undefined> {
  for (const statement of statements) {
    const { kind, ambiguity, question } = statement;
    if (kind === "deletePrefix" && !statement.sure && !confirm)
      return new Problem("nothing was run, because nobody can confirm `del --prefix` or `del --all` here. Add --yes");
    if (ambiguity === undefined || READS.includes(kind)) continue;
    if (question === undefined || !(await confirm?.(harmless(question))))
      return new Problem(`nothing was run, because ${ambiguity}`);
  }
  return undefined;
}
