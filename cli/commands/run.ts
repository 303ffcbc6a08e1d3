/** `ayes run`: runs files of statements on a running cluster, by one client or by several at once. */

import type { Command } from "../terminal/command.js";
import { clients, collect, EXIT_CODES, remote, script } from "../terminal/options.js";
import { placeOf } from "../terminal/place.js";
import { Problem } from "../terminal/problem.js";
import type { ScriptFlags } from "./scripts.js";

type RunFlags = ScriptFlags & { clients?: number; summary?: boolean };

const ABOUT = [
  "Runs the files in order. A line can also be write(FILE, some text), read(FILE) or delete(FILE), or the same " +
    "with the names writeFile, readFile and deleteFile. A #, -- or // before or after a statement begins a comment.",
  "With --clients, several clients run concurrently. Each client has its own connection and runs one statement at " +
    "a time. Files are assigned round-robin: with fewer clients than files, a client runs several files in order, " +
    "and with more clients than files, the files are reused. All files are parsed before anything runs. Each result " +
    "shows the client, FILE:LINE, the outcome and the transaction id. A summary follows at the end, even after " +
    "Ctrl-C.",
].join("\n\n");

export function addRun(program: Command): void {
  script(remote(program.command("run")))
    .summary("run statements from files")
    .description(ABOUT)
    .usage("[URL] FILE... [options]")
    .argument("[words...]", "the files to run (- for standard input)")
    .option("-f, --file <file>", "a file to run (repeatable)", collect)
    .option("--clients <n>", "run this many concurrent clients, which keep going after a failure", clients)
    .option("--summary", "with --clients: print only the summary")
    .examples(
      "ayes run orders.txt",
      "generate | ayes run - --continue",
      "ayes run --clients 4 ann.txt bob.txt",
      "ayes run --clients 2 ann.txt bob.txt --json",
    )
    .exitCodes(EXIT_CODES)
    .runs(runFiles);
}

async function runFiles(words: readonly string[], flags: RunFlags): Promise<number> {
  const { cutUrl, runSources, withLink } = await import("./scripts.js");
  const [url, named] = cutUrl(words, flags);
  const files = [...named, ...(flags.file ?? [])];
  if (files.length === 0)
    throw new Problem("no file to run. Pass a file, as in `ayes run orders.txt`, or - for standard input");
  const { clients } = flags;
  if (clients !== undefined) {
    const { runClients } = await import("./clients.js");
    return runClients(placeOf(url), files, { ...flags, clients });
  }
  if (flags.summary) throw new Problem("--summary requires --clients");
  return withLink(url, (link) => runSources(link, { texts: [], files }, flags));
}
