/** `ayes run --clients N` runs files of statements concurrently. Each client has its own connection. */

import { once } from "node:events";
import { SingleFlight } from "../../runtime/async/single-flight.js";
import { answerFacts, answerText, summaryText } from "../statements/answers.js";
import { type Answer, deal, type Mistake, openStream, runClient, type Stream } from "../statements/client.js";
import { jsonLine } from "../statements/json.js";
import { Connection } from "../statements/link.js";
import { type Printer, shellPrinter } from "../statements/printer.js";
import { Tally } from "../statements/tally.js";
import { connect } from "../terminal/engine.js";
import { EXIT } from "../terminal/exit.js";
import type { RemoteFlags } from "../terminal/options.js";
import { showTask } from "../terminal/progress.js";
import { Stopper } from "../terminal/signals.js";

type ClientFlags = RemoteFlags & { clients: number; summary?: boolean };

/** Nothing runs unless all files are understood and the cluster answers. Returns the worst exit code of all answers. */
export async function runClients(place: string, files: readonly string[], flags: ClientFlags): Promise<number> {
  const printer = shellPrinter(flags);
  const mistakes: Mistake[] = [];
  const streams: Stream[] = [];
  for (const file of files) streams.push(await openStream(file, mistakes, printer));
  for (const { problem, ...typed } of mistakes) printer.fail(problem, typed);
  if (mistakes.length > 0) return EXIT.usage;
  const links = Array.from({ length: flags.clients }, () => new Connection(() => connect(place), place));
  try {
    await links[0]?.cluster();
    return await run(links, streams, flags, printer);
  } finally {
    await Promise.all(links.map((link) => link.close()));
  }
}

const drained = new SingleFlight<unknown>();

/** Writes to the standard output. A slow reader holds the clients up, so that memory does not fill. */
async function write(text: string): Promise<void> {
  if (!process.stdout.write(text)) await drained.run(() => once(process.stdout, "drain"));
}

async function run(
  links: readonly Connection[],
  streams: readonly Stream[],
  flags: ClientFlags,
  { view }: Printer,
): Promise<number> {
  const hands = deal(streams, links.length);
  const of = hands.flat().reduce((sum, { size }) => sum + size, 0);
  const tally = new Tally();
  const stop = new Stopper();
  const report = async (answer: Answer) => {
    tally.count(answer);
    if (flags.summary) return;
    const line = view.json ? jsonLine(answerFacts(answer)) : answerText(view, answer);
    await write(`${line}\n`);
  };
  const isInTheWay = process.stdout.isTTY && !flags.summary;
  const look = async () => ({ what: "statements", done: tally.statements, of });
  const hide = isInTheWay || flags.quiet ? () => undefined : showTask(look, "statements");
  const start = performance.now();
  try {
    await Promise.all(
      links.map((link, index) => {
        const client = { number: index + 1, link, takeAnswer: report, stop: stop.signal };
        return runClient(client, hands[index] ?? []);
      }),
    );
  } finally {
    hide();
    stop.forget();
  }
  const summary = tally.summary(links.length, streams.length, of, performance.now() - start);
  process.stdout.write(`${view.json ? jsonLine({ summary }) : summaryText(view, summary)}\n`);
  return stop.code || tally.worst;
}
