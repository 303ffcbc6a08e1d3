/** Runs statements of a command line, of files or of a pipe, all in one session. */

import { createReadStream } from "node:fs";
import { Connection, type Link } from "../statements/link.js";
import { shellPrinter } from "../statements/printer.js";
import { Runner } from "../statements/runner.js";
import { runLines } from "../statements/script.js";
import { Session } from "../statements/session.js";
import { Bodies } from "../statements/steps.js";
import { confirm, isInteractive } from "../terminal/confirm.js";
import { connect } from "../terminal/engine.js";
import { EXIT } from "../terminal/exit.js";
import type { RemoteFlags } from "../terminal/options.js";
import { isUrl, placeOf } from "../terminal/place.js";
import { cannotRead, fileReader } from "../terminal/values.js";

export type ScriptFlags = RemoteFlags & { execute?: string[]; file?: string[]; continue?: boolean };

/** Texts run before files. `-` is the standard input. */
export type Sources = { texts: readonly string[]; files: readonly string[] };

/** The first failure ends it, unless `--continue` is given. Returns the exit code. */
export async function runSources(link: Link, { texts, files }: Sources, flags: ScriptFlags): Promise<number> {
  const printer = shellPrinter(flags);
  const stdinTaken = texts.includes("-") || files.includes("-");
  const stdin = stdinTaken ? undefined : process.stdin;
  const session = new Session(link, fileReader(stdin), new Bodies(stdin), confirm);
  const runner = new Runner(session, printer, { isInteractive: isInteractive(), confirm: stdin && confirm });
  const keepGoing = flags.continue === true;
  const isOneStatement = files.length === 0 && /^(?!-$)[^;\n]*$/.test(texts.join(";"));
  if (!isOneStatement) process.stdout.prependListener("error", failIfUnread);
  let worst: number = EXIT.done;
  if (texts.length > 0)
    worst = await runLines(linesOf(texts), runner, printer, { keepGoing, hasSequel: files.length > 0 });
  for (const [index, file] of files.entries()) {
    if (worst !== EXIT.done && !keepGoing) break;
    const name = file === "-" ? "stdin" : file;
    const running = runLines(file === "-" ? process.stdin : createReadStream(file), runner, printer, {
      name,
      keepGoing,
      hasSequel: index < files.length - 1,
    });
    worst = Math.max(worst, await running.catch((error: unknown) => cannotRead(file, error)));
  }
  return worst;
}

/** A closed pipe ends every command. For a script that is no success, because its later statements do not run. */
function failIfUnread({ code }: NodeJS.ErrnoException): void {
  if (code !== "EPIPE") return;
  process.stderr.write(
    "error: the reader of the output has gone, so the script was stopped. Check what it has written\n",
  );
  process.exit(EXIT.unknown);
}

async function* linesOf(texts: readonly string[]): AsyncIterable<string | Uint8Array> {
  for (const text of texts) {
    if (text === "-") yield* process.stdin;
    else yield `${text}\n`;
  }
}

/** Takes the URL of the cluster off the words of a command, if the first one is a URL. */
export function cutUrl(words: readonly string[], { url }: RemoteFlags): [string | undefined, readonly string[]] {
  const [first, ...rest] = words;
  return isUrl(first) ? [first, rest] : [url, words];
}

/** Connects when the first statement needs it, and lets go at the end. */
export async function withLink(url: string | undefined, use: (link: Link) => Promise<number>): Promise<number> {
  const place = placeOf(url);
  const link = new Connection(() => connect(place), place);
  try {
    return await use(link);
  } finally {
    await link.close();
  }
}
