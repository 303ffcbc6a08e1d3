#!/usr/bin/env node
/** The entry of `ayes`: runs one command, and leaves with its exit code when all that it said has gone out. */

import { runCommand } from "./program.js";
import { EXIT } from "./terminal/exit.js";
import { endOnUnhandledSignals } from "./terminal/signals.js";

/** Commands that change nothing: what they could not say can be asked again. */
const READING =
  /^(get|scan|keys|read|readFile|ls|stat|outcome|status|top|locks|log|trace|watch|debug|verify|export|doctor|config|check|completion|help)$/;
const command = process.argv.slice(2).find((word) => !word.startsWith("-"));

/** Leaves when everything written has gone out: exiting cuts off what a pipe has not taken yet. */
function leave(code: number): void {
  let waiting = 2;
  const done = () => {
    waiting -= 1;
    // An error of the last write comes after that, and has an exit code of its own.
    if (waiting === 0) setImmediate(() => process.exit(code));
  };
  for (const stream of [process.stdout, process.stderr]) stream.write("", done);
}

// A server goes on when its log cannot be written any more: nobody reads it, or its disk is full.
process.stderr.on("error", () => undefined);
process.stdout.on("error", (error: NodeJS.ErrnoException) => {
  // A reader that has seen enough (`ayes keys | head`) is no error.
  if (error.code === "EPIPE") process.exit(EXIT.done);
  process.stderr.write(`error: cannot write to standard output: ${error.message}\n`);
  // Another command may have done its work: its outcome did not reach the reader.
  process.exit(READING.test(command ?? "help") ? EXIT.usage : EXIT.unknown);
});

endOnUnhandledSignals();
void runCommand(process.argv.slice(2)).then(leave);
