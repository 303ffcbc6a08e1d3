/** `ayes exec`: runs statements of the command line on a running cluster. */

import type { Command } from "../terminal/command.js";
import { collect, EXIT_CODES, remote, script } from "../terminal/options.js";
import { Problem } from "../terminal/problem.js";
import type { ScriptFlags } from "./scripts.js";

export function addExec(program: Command): void {
  script(remote(program.command("exec")))
    .summary("run statements on a running cluster")
    .description("The statements are the same as at the prompt. `ayes exec help` lists them.")
    .usage("[URL] STATEMENTS... [options]")
    .argument("[words...]", "the statements, separated by semicolons")
    .option("-e, --execute <statements>", "statements to run (repeatable)", collect)
    .examples("ayes exec 'put a 1; get a'", "ayes exec -e 'put a 1' -e 'get a' --json")
    .exitCodes(EXIT_CODES)
    .runs(runTexts);
}

/** Each line is understood as a whole before any of it runs. */
export async function runTexts(words: readonly string[], flags: ScriptFlags): Promise<number> {
  const { cutUrl, runSources, withLink } = await import("./scripts.js");
  const [url, given] = cutUrl(words, flags);
  const texts = [...given, ...(flags.execute ?? [])];
  if (texts.length === 0) throw new Problem("no statements to run. For example: ayes exec 'put a 1; get a'");
  return withLink(url, (link) => runSources(link, { texts, files: [] }, flags));
}
