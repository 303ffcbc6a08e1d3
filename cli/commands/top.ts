/** `ayes top`: what a cluster does, second by second, until Ctrl-C. */

import type { NodeStatus, Status } from "../../runtime/api/cluster/status.js";
import { doubtText, headline, reasons, shown, stateText } from "../statements/families/status.js";
import { jsonLine } from "../statements/json.js";
import { Connection } from "../statements/link.js";
import { type Printer, shellPrinter } from "../statements/printer.js";
import { between, type Sample, type Second } from "../statements/rates.js";
import { bytesText } from "../terminal/amounts.js";
import type { Command } from "../terminal/command.js";
import { connect } from "../terminal/engine.js";
import { EXIT } from "../terminal/exit.js";
import { total } from "../terminal/measurements.js";
import { count, positive, type RemoteFlags, remote } from "../terminal/options.js";
import { placeOf } from "../terminal/place.js";
import { Stopper } from "../terminal/signals.js";
import { table } from "../terminal/table.js";
import { fileReader } from "../terminal/values.js";
import { paint, type View } from "../terminal/view.js";

type TopFlags = RemoteFlags & { interval: number; count?: number };

/** Moves to the corner, and clears the rest of each line and of the screen: nothing flickers. */
const [HOME, CLEAR_LINE, CLEAR_BELOW] = ["\u001b[H", "\u001b[K", "\u001b[J"];

export function addTop(program: Command): void {
  remote(program.command("top"))
    .summary("show live throughput, latency and node statistics")
    .description(
      "Shows the nodes, transactions per second, latency, abort reasons, flushes and messages per transaction, " +
        "and in-doubt transactions, until you press Ctrl-C. On a terminal, the display updates in place. " +
        "In a pipe, it prints a header and then one tab-separated line per update.",
    )
    .argument("[url]", "URL of the cluster")
    .option("--interval <s>", "seconds between updates", positive, 1)
    .option("--count <n>", "stop after this many updates (default: never)", count)
    .examples("ayes top", "ayes top --interval 5", "ayes top --json --count 1 | jq .p99")
    .runs(top);
}

/** Shows until Ctrl-C, or as often as it was asked to; a cluster that goes away is waited for. */
async function top(url: string | undefined, flags: TopFlags): Promise<number> {
  const place = placeOf(url ?? flags.url);
  const link = new Connection(() => connect(place));
  const { Session } = await import("../statements/session.js");
  const session = new Session(link, fileReader(undefined));
  const screen = new Screen(flags);
  const stop = new Stopper();
  try {
    for (let shows = 0; !stop.asked && shows < (flags.count ?? Number.POSITIVE_INFINITY);) {
      const reply = await session.run({ kind: "status" });
      if (reply.kind === "status") shows += Number(screen.show(reply.status));
      else if (reply.kind === "failed") {
        screen.printer.fail(reply.error);
        if (screen.isFresh) return EXIT.unreachable;
      }
      const isLast = shows === flags.count;
      if (!isLast) await stop.pause(flags.interval * 1000);
    }
    return EXIT.done;
  } finally {
    stop.forget();
    await link.close();
  }
}

class Screen {
  readonly printer: Printer;
  #last: Sample | undefined;

  constructor(flags: TopFlags) {
    this.printer = shellPrinter(flags);
  }

  /** Whether nothing was seen of the cluster yet. */
  get isFresh(): boolean {
    return this.#last === undefined;
  }

  /** False the first time, when there is nothing to compare with. */
  show(status: Status): boolean {
    const { view } = this.printer;
    // Counts of another cluster, which answers there now, say nothing about this one.
    const earlier = this.#last?.status.cluster === status.cluster ? this.#last : undefined;
    this.#last = { at: Date.now(), status };
    const second = earlier && between(earlier, this.#last);
    if (view.terminal && !view.json) {
      const lines = topText(view, status, second).split("\n").slice(0, rowsOf());
      process.stdout.write(`${HOME}${lines.map((line) => `${line}${CLEAR_LINE}\n`).join("")}${CLEAR_BELOW}`);
    } else if (!second) {
      if (!view.json && !view.quiet) process.stdout.write(`${topHeader()}\n`);
    } else {
      const { nodes, inDoubt } = status;
      const line = view.json ? jsonLine({ ...second, inDoubt, nodes }) : topLine(status, second);
      process.stdout.write(`${line}\n`);
    }
    return second !== undefined;
  }
}

/** One line less than the screen has, so that it never scrolls. */
function rowsOf(): number {
  return Math.max(5, (process.stdout.rows || 1000) - 1);
}

const NODE_HEADER = [
  "node",
  "role",
  "state",
  "epoch",
  "restarts",
  "mailbox",
  "locks",
  "readers",
  "keys",
  "log",
  "size",
  "flush ms",
];
const LINE_HEADER = [
  "time",
  "committed/s",
  "aborted/s",
  "unknown/s",
  "p50 ms",
  "p95 ms",
  "p99 ms",
  "flushes/txn",
  "messages/txn",
  "up",
  "in doubt",
  "oldest ms",
  "aborts",
];

/** Draws the screen for a person: rates, nodes and transactions in doubt. Rates need a `second`. */
export function topText(view: View, status: Status, second: Second | undefined): string {
  const nodes = table(
    view,
    NODE_HEADER,
    status.nodes.map((node) => nodeRow(view, node)),
  );
  const load = second ? loadLines(view, second) : ["measuring..."];
  const doubts = doubtText(view, status.inDoubt);
  return [headline(view, status), "", ...load, "", nodes, ...reasons(view, status.nodes), "", doubts].join("\n");
}

/** The names of the fields of `topLine`. */
export function topHeader(): string {
  return LINE_HEADER.join("\t");
}

/** Writes one line of tab-separated fields for a program. */
export function topLine(status: Status, second: Second): string {
  const { committed, unknown, p50, p95, p99, flushesEach, messagesEach, inDoubt } = second;
  const up = status.nodes.filter(({ state }) => state === "up").length;
  const oldest = Math.max(0, ...status.inDoubt.map(({ ageMs }) => ageMs));
  return [
    new Date(second.at).toISOString(),
    ...[committed, total(second.aborted), unknown].map((rate) => rate.toFixed(1)),
    ...[p50, p95, p99, flushesEach, messagesEach].map((amount) => amountText(amount)),
    `${up}/${status.nodes.length}`,
    String(inDoubt),
    String(oldest),
    reasonsOf(second).join(" ") || "-",
  ].join("\t");
}

function loadLines(view: View, second: Second): string[] {
  const { committed, unknown, p50, p95, p99, flushesEach, messagesEach } = second;
  const aborted = total(second.aborted);
  const rates = [
    `${paint(view, "green", committed.toFixed(0))} committed/s`,
    `${paint(view, aborted > 0 ? "red" : "dim", aborted.toFixed(0))} aborted/s`,
    `${paint(view, unknown > 0 ? "yellow" : "dim", unknown.toFixed(0))} unknown/s`,
  ];
  const times = [`p50 ${amountText(p50)}`, `p95 ${amountText(p95)}`, `p99 ${amountText(p99)} ms`];
  const costs = [`${amountText(flushesEach)} flushes`, `${amountText(messagesEach)} messages per transaction`];
  const aborts = reasonsOf(second);
  return [
    rates.join("   "),
    `${times.join("   ")}      ${costs.join("   ")}`,
    ...(aborts.length > 0 ? [`aborts/s  ${aborts.join("   ")}`] : []),
  ];
}

function nodeRow(view: View, { id, role, state, epoch, restarts, details }: NodeStatus): string[] {
  const { mailbox, locks, readers, keys, logRecords, bytes } = details ?? {};
  const counts = [mailbox, locks, readers, keys, logRecords].map(shown);
  const size = bytes === undefined ? "-" : bytesText(bytes);
  return [id, role, stateText(view, state), shown(epoch), String(restarts), ...counts, size, shown(details?.flushMs)];
}

/** Names the reasons of aborts, the most frequent first. */
function reasonsOf({ aborted }: Second): string[] {
  return Object.entries(aborted)
    .filter(([, rate]) => rate > 0)
    .sort(([, left], [, right]) => right - left)
    .map(([code, rate]) => `${code} ${rate.toFixed(1)}`);
}

function amountText(amount: number | null): string {
  if (amount === null) return "-";
  return amount < 10 ? amount.toFixed(2) : amount.toFixed(0);
}
