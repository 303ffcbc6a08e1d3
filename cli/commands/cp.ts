/** `ayes cp`: copies files between this computer and a cluster, or within the cluster. */

import type { CopyOptions } from "../statements/families/files/copy.js";
import { type Copied, Transfer } from "../statements/families/files/transfer.js";
import { jsonLine } from "../statements/json.js";
import { parseWords } from "../statements/parsing/parse.js";
import { shellPrinter } from "../statements/printer.js";
import { exitCode } from "../statements/reply.js";
import { bytesText, counted } from "../terminal/amounts.js";
import type { Command } from "../terminal/command.js";
import { connect } from "../terminal/engine.js";
import { EXIT } from "../terminal/exit.js";
import { isPipe } from "../terminal/input.js";
import { EXIT_CODES, type RemoteFlags, remote } from "../terminal/options.js";
import { placeOf } from "../terminal/place.js";
import { leftText, showBar } from "../terminal/progress.js";
import { Stopper } from "../terminal/signals.js";
import { harmless } from "../terminal/view.js";

const ABOUT = [
  "Copies one file, or the contents of a folder with -r. Files that are already identical are not transferred.",
  "A copy into the cluster is one transaction: readers see either the whole old folder or the whole new one, even " +
    "if the copy is killed.",
  "A copy to this computer reads a consistent snapshot. All files are downloaded and verified against their " +
    "digests before the first one is moved into place.",
  "File permissions and modification times are preserved, except that a local file keeps its own permissions when " +
    "it is replaced. A time before 1970 becomes 1 January 1970. Empty folders and folder permissions are not preserved. " +
    "The .ayes folder inside an attached folder is never copied or deleted.",
  "In a folder, symbolic links, pipes, sockets and devices are skipped and reported. With --delete, a skipped " +
    "path keeps its counterpart and everything below it.",
].join("\n\n");

export function addCp(program: Command): void {
  remote(program.command("cp"))
    .summary("copy files to, from or within a cluster")
    .description(ABOUT)
    .usage("SOURCE TARGET [options]")
    .argument("<source>", "a file, or a folder with -r. Write ayes:PATH for a path in the cluster")
    .argument("<target>", "the destination. If it ends with a slash, the file keeps its name")
    .option("-r, --recursive", "copy the contents of a folder, in one transaction")
    .option("--delete", "with -r: delete files in the target that are not in the source")
    .option("--in-parts", "with -r: use several transactions if there are too many files for one")
    .option("--type <type>", "content type (default: derived from each file's extension)")
    .examples(
      "ayes cp -r --delete site/ ayes:site/",
      "ayes cp -r ayes:site/ backup/",
      "ayes cp invoice.pdf ayes:invoices/7.pdf",
      "ayes cp ayes:invoices/7.pdf .",
    )
    .exitCodes(EXIT_CODES)
    .runs(cp);
}

/** Ctrl-C ends it before anything has changed, or after everything has. */
async function cp(source: string, target: string, flags: RemoteFlags & CopyOptions): Promise<number> {
  if (isPipe(source) && /^ayes:.*[^/]$/s.test(target) && !(flags.recursive || flags.delete || flags.inParts)) {
    const type = flags.type === undefined ? [] : [`--type=${flags.type}`];
    return (await import("./run-statement.js")).runStatement(
      parseWords(["write", target, `--file=${source}`, ...type]),
      flags,
    );
  }
  const { copy, endsOf } = await import("../statements/families/files/copy.js");
  const ends = endsOf(source, target, flags);
  const stop = new Stopper();
  const cluster = await connect(placeOf(flags.url));
  const transfer = new Transfer(stop.signal);
  const hide = flags.quiet || flags.json ? () => undefined : showTransfer(transfer);
  const start = performance.now();
  try {
    const copied = await copy(cluster, ends, flags, transfer).finally(hide);
    return show(copied, performance.now() - start, flags);
  } catch (error) {
    if (!(error instanceof Error) || error.name !== "AbortError") throw error;
    const { changed } = transfer;
    const state =
      changed === 0 ? "nothing was changed" : `${counted(changed, "file")} copied, the others are unchanged`;
    process.stderr.write(`stopped: ${state}\n`);
    return stop.code;
  } finally {
    stop.forget();
    await cluster.close();
  }
}

function show(copied: Copied, tookMs: number, flags: RemoteFlags & CopyOptions): number {
  const printer = shellPrinter(flags);
  const { ending, skipped } = copied;
  if (printer.view.json) {
    process.stdout.write(`${jsonLine(copiedFacts(copied, tookMs))}\n`);
  } else {
    for (const { path, why } of skipped) printer.say(harmless(`skipped: ${path}: ${why}`));
    if (ending) printer.show({ kind: "result", result: ending });
    printer.say(copiedText(copied, tookMs));
  }
  return ending ? exitCode({ kind: "result", result: ending }) : EXIT.done;
}

/** The rate of fewer bytes says nothing. */
const RATED_BYTES = 1024 * 1024;

function copiedText({ ending, written, same, deleted, bytes }: Copied, tookMs: number): string {
  const isDone = ending === undefined || ending.outcome === "committed";
  const seconds = tookMs / 1000;
  const rate = bytes >= RATED_BYTES && isDone ? `, ${bytesText(bytes / Math.max(seconds, 0.001))}/s` : "";
  const size = bytes > 0 ? ` (${bytesText(bytes)})` : "";
  const parts = [
    `${counted(written, "file")}${size} ${isDone ? "copied" : "not copied"}`,
    same > 0 && `${same} already identical`,
    deleted > 0 && `${deleted} ${isDone ? "deleted" : "not deleted"}`,
  ].filter(Boolean);
  return `${parts.join(", ")}; ${seconds.toFixed(seconds < 10 ? 2 : 1)} s${rate}`;
}

/** Scripts rely on these names. */
function copiedFacts({ ending, ...counts }: Copied, tookMs: number): object {
  return { ...(ending ?? { outcome: "copied" }), ...counts, ms: Math.round(tookMs) };
}

/** The rate is that of the last so many looks. */
const WINDOW = 15;

/** Shows how many bytes have moved, how fast, and how long it still takes, until the returned function is called. */
function showTransfer(transfer: Transfer): () => void {
  let samples: (readonly [at: number, done: number])[] = [];
  return showBar("{bar} {percentage} %  {moved} of {all}  {rate}/s  {left}  {what}", () => {
    const { what, done, of } = transfer;
    const now = performance.now();
    const [, before = 0] = samples.at(-1) ?? [];
    // Another part of the work begins at nothing.
    if (done < before) samples = [];
    samples = [...samples, [now, done] as const].slice(-WINDOW);
    const [[at, earlier] = [now, done]] = samples;
    const rate = now > at ? ((done - earlier) / (now - at)) * 1000 : 0;
    const left = rate > 0 ? leftText(Math.max(0, of - done) / rate) : "";
    return { done, of: Math.max(1, of), what, moved: bytesText(done), all: bytesText(of), rate: bytesText(rate), left };
  });
}
