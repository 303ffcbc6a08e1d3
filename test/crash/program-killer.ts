/** Kills `program.ts` in the middle of its load. */

import type { Result } from "../../runtime/api/operations.js";
import { runChild } from "./kill-loop.js";
import type { History } from "./load.js";

const PROGRAM = new URL("./program.js", import.meta.url);

/** Kills the process after this many commits. Resolves with the last outcome that it reported for each transaction. */
export async function killAfterCommits(commits: number, args: string[], env: NodeJS.ProcessEnv = {}): Promise<History> {
  const killWhen = (results: readonly Result[]) =>
    results.filter(({ outcome }) => outcome === "committed").length >= commits;
  const { lines } = await runChild(PROGRAM, args, { env, killWhen });
  return new Map(lines.map((result) => [result.txn, result]));
}
